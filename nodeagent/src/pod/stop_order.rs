//! Orders the stop signals of a pod that ends: ordinary containers first, then sidecars from the last to the first.
//!
//! All stops begin together, so all preStop hooks run at once and the containers share one grace period (KEP-753).

use std::collections::HashMap;

use k8s_openapi::api::core::v1::Pod;
use tokio_util::sync::CancellationToken;

use super::facts;
use super::observed::Observed;
use super::plan::KillReason;

/// By container id. A token is cancelled when its container has stopped.
#[derive(Default)]
pub struct StopOrder(HashMap<String, CancellationToken>);

/// One container's place in the order.
#[derive(Default)]
pub struct Turn {
    earlier: Vec<CancellationToken>,
    own: CancellationToken,
}

impl StopOrder {
    pub(crate) fn turn(&mut self, pod: &Pod, observed: &Observed, id: &str, reason: &KillReason) -> Turn {
        self.0.retain(|id, _| observed.alive().any(|it| it.id == *id));
        let mut token = |id: &str| self.0.entry(id.to_owned()).or_default().clone();
        let sidecars = facts::init_containers(pod).iter().rev().filter(|it| facts::is_sidecar(it));
        let rank = |name: &str| sidecars.clone().position(|it| it.name == name);
        let own_rank = observed.alive().find(|it| it.id == id).and_then(|it| rank(&it.name));
        let earlier =
            observed.alive().filter(|it| *reason == KillReason::PodEnds && rank(&it.name) < own_rank);
        Turn { earlier: earlier.map(|it| token(&it.id)).collect(), own: token(id) }
    }
}

impl Turn {
    pub(crate) async fn wait(&self) {
        for earlier in &self.earlier {
            earlier.cancelled().await;
        }
    }

    pub(crate) fn pass_on(&self) {
        self.own.cancel();
    }
}
