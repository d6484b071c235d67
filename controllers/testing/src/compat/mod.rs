//! Keeps the released fake cluster and server, which work with the released World.

pub mod cluster;

use std::sync::Arc;

use balsa_controller_runtime::act::Actor;
use balsa_controller_runtime::world::World;

use self::cluster::Cluster;
use crate::server::Server;

impl Server {
    pub fn actor(&self, world: Arc<World>) -> Actor {
        Actor::new(self.client(), world, self.recorder())
    }

    pub fn with<T>(&self, user: impl FnOnce(&mut Cluster) -> T) -> T {
        self.as_user(|inner| {
            let mut cluster = Cluster::around(inner.clone());
            let outcome = user(&mut cluster);
            cluster.change(|changed| std::mem::swap(inner, changed));
            outcome
        })
    }

    pub async fn until(&self, what: &str, wanted: impl Fn(&Cluster) -> bool) {
        self.wait_until(what, |inner| wanted(&Cluster::around(inner.clone()))).await;
    }
}
