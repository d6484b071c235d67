//! The released trait of questions.

use std::fmt;

use async_trait::async_trait;
use balsa_client::Error;
use jiff::Timestamp;

use super::World;
use super::action::Action;
use crate::compat::convert_all;
use crate::reconcile::world as new;
pub use crate::reconcile::world::ask::Outside;

pub type Answer = Result<Vec<Action>, Error>;

#[async_trait]
pub trait Question: fmt::Display + Send + Sync {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer;
}

/// Makes a question of either trait one of the other.
#[doc(hidden)]
pub struct Adapter<Q: ?Sized>(pub Box<Q>);

#[async_trait]
impl Question for Adapter<dyn new::ask::Question> {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        self.0.ask(outside, &world.into(), now).await.map(convert_all)
    }
}

#[async_trait]
impl new::ask::Question for Adapter<dyn Question> {
    async fn ask(
        self: Box<Self>,
        outside: &dyn Outside,
        world: &new::World,
        now: Timestamp,
    ) -> new::ask::Answer {
        self.0.ask(outside, &world.into(), now).await.map(convert_all)
    }
}

impl<Q: fmt::Display + ?Sized> fmt::Display for Adapter<Q> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(out)
    }
}

/// Stands for a borrowed question.
pub(super) struct Wording(pub String);

#[async_trait]
impl new::ask::Question for Wording {
    async fn ask(self: Box<Self>, _: &dyn Outside, _: &new::World, _: Timestamp) -> new::ask::Answer {
        unreachable!("a copy of an action is only borrowed, and asking consumes it")
    }
}

impl fmt::Display for Wording {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(out)
    }
}
