//! The released questions that several controllers share.

use std::fmt;

use async_trait::async_trait;
use jiff::Timestamp;

use super::convert_all;
use super::world::World;
use super::world::action::Action;
use super::world::ask::{Answer, Outside, Question};
use crate::reconcile::questions as new;
pub use crate::reconcile::questions::{OwnerExists, StillAlive};
use crate::reconcile::world::ask::Question as Successor;
use crate::target::Target;

macro_rules! conditional {
    ($($name:ident),*) => {$(
        pub struct $name {
            pub target: Target,
            pub then: Vec<Action>,
        }

        impl From<$name> for new::$name {
            fn from($name { target, then }: $name) -> Self {
                Self { target, then: convert_all(then) }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                new::$name { target: self.target.clone(), then: self.then.iter().map(Action::copy).collect() }.fmt(out)
            }
        }
    )*};
}

conditional!(IfGone, IfUnchanged);

macro_rules! ask_successor {
    ($($name:ident),*) => {$(
        #[async_trait]
        impl Question for $name {
            async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
                Successor::ask(Box::new(new::$name::from(*self)), outside, &world.into(), now).await.map(convert_all)
            }
        }
    )*};
}

ask_successor!(IfGone, IfUnchanged, OwnerExists, StillAlive);
