//! The released actor.

use std::sync::Arc;

use balsa_client::{Client, ClientConfig};

use super::convert_all;
use super::world::World;
use super::world::action::Action;
use crate::reconcile::act as new;
pub use crate::reconcile::act::{ActError, Outcome};
use crate::recorder::Recorder;

#[derive(Clone)]
pub struct Actor(pub(super) new::Actor);

impl Actor {
    pub fn new(client: Client, world: Arc<World>, recorder: Recorder) -> Self {
        Self(new::Actor::new(client, world.successor(), recorder))
    }

    pub fn with_accounts(self, config: ClientConfig) -> Self {
        Self(self.0.with_accounts(config))
    }

    pub fn of(&self, controller: &'static str) -> Self {
        Self(self.0.of(controller))
    }

    pub async fn act(&self, actions: Vec<Action>) -> Result<Outcome, ActError> {
        self.0.act(convert_all(actions)).await
    }
}

pub mod step {
    use std::collections::VecDeque;

    use super::new::step::Step as Successor;
    use super::{Action, convert_all};

    pub enum Step {
        One(Box<Action>),
        SlowStart(Vec<Action>),
        Parallel(Vec<Vec<Action>>),
    }

    impl Step {
        pub fn take(plan: &mut VecDeque<Action>) -> Option<Self> {
            let mut converted = convert_all(plan.drain(..)).into();
            let step = Successor::take(&mut converted);
            *plan = convert_all(converted).into();
            Some(match step? {
                Successor::One(action) => Self::One(Box::new((*action).into())),
                Successor::SlowStart(creates) => Self::SlowStart(convert_all(creates)),
                Successor::Parallel(lanes) => Self::Parallel(lanes.into_iter().map(convert_all).collect()),
            })
        }
    }
}
