//! The released form of a controller, and its driver.

use std::sync::Arc;

use balsa_client::ObjectKey;
use jiff::Timestamp;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::act::Actor;
use super::convert_all;
use super::world::action::Action;
use super::world::{Change, World};
use crate::reconcile::driver as new;

#[derive(Clone, Copy)]
pub struct Controller {
    pub name: &'static str,
    pub workers: usize,
    pub keys: fn(&World, &Change) -> Vec<ObjectKey>,
    pub plan: fn(&World, &ObjectKey, Timestamp) -> Vec<Action>,
}

/// This leaks two pointers, once for each controller that is started.
impl From<Controller> for new::Controller {
    fn from(Controller { name, workers, keys, plan }: Controller) -> Self {
        let keys: Box<new::KeysFn> = Box::new(move |world, change| {
            Change::of(change.clone()).map(|change| keys(&world.into(), &change)).unwrap_or_default()
        });
        let plan: Box<new::PlanFn> =
            Box::new(move |world, key, now| convert_all(plan(&world.into(), key, now)));
        Self { name, workers, keys: Box::leak(keys), plan: Box::leak(plan) }
    }
}

pub struct Driver(new::Driver);

impl Driver {
    pub fn new(world: Arc<World>, controllers: Vec<Controller>) -> Self {
        Self(new::Driver::new(world.successor(), convert_all(controllers)))
    }

    pub async fn dispatch(&self, mut changes: mpsc::Receiver<Change>) {
        while let Some(change) = changes.recv().await {
            self.0.take_in(&change.into());
        }
    }

    pub async fn work(&self, actor: Actor, shutdown: CancellationToken) {
        self.0.work(actor.0, shutdown).await;
    }
}
