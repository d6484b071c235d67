//! A pod that waits for a node: the whole object, and the footprint that it will have.

use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use k8s_openapi::api::core::v1::{Container, Pod, PodResourceClaimStatus, PodSpec, Toleration};

use super::Footprint;

#[derive(Debug)]
pub struct PodFacts {
    pub pod: Arc<Pod>,
    pub footprint: Arc<Footprint>,
}

impl PodFacts {
    pub fn spec(&self) -> &PodSpec {
        spec_of(&self.pod)
    }

    /// Init containers too.
    pub fn containers(&self) -> impl Iterator<Item = &Container> {
        self.spec().init_containers.iter().flatten().chain(&self.spec().containers)
    }

    pub fn tolerations(&self) -> &[Toleration] {
        self.spec().tolerations.as_deref().unwrap_or_default()
    }

    /// The resource claims that were made from the pod's templates so far.
    pub fn generated_claims(&self) -> &[PodResourceClaimStatus] {
        self.pod
            .status
            .as_ref()
            .and_then(|status| status.resource_claim_statuses.as_deref())
            .unwrap_or_default()
    }

    /// The nomination in the pod's status, which may lag behind the snapshot's.
    pub fn nominated_node(&self) -> Option<&str> {
        self.pod.status.as_ref()?.nominated_node_name.as_deref().filter(|name| !name.is_empty())
    }
}

impl Deref for PodFacts {
    type Target = Footprint;

    fn deref(&self) -> &Footprint {
        &self.footprint
    }
}

pub(super) fn spec_of(pod: &Pod) -> &PodSpec {
    static EMPTY: LazyLock<PodSpec> = LazyLock::new(PodSpec::default);
    pod.spec.as_ref().unwrap_or_else(|| &EMPTY)
}
