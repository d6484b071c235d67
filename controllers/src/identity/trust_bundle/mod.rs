//! kube-apiserver-serving-clustertrustbundle-publisher: publishes `--root-ca-file` as a ClusterTrustBundle (KEP-3257).
//!
//! The name ends in a hash of the content. Older bundles of the signer are deleted only when the current one exists.

use aws_lc_rs::digest::{SHA256, digest};
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, meta_of, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::certificates::v1beta1::{ClusterTrustBundle, ClusterTrustBundleSpec};

pub const CONTROLLER: Controller = Controller {
    name: "kube-apiserver-serving-clustertrustbundle-publisher-controller",
    workers: 1,
    keys: &keys,
    plan: &plan,
};

const SIGNER: &str = "kubernetes.io/kube-apiserver-serving";
const NAME_HASH_BYTES: usize = 12;

/// Every cluster has `kube-system`, so its first appearance starts the work when no bundle exists yet.
fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let matters = match change {
        Change::ClusterTrustBundle(_) => true,
        Change::Namespace(delta) => name_of(&delta.latest().metadata) == "kube-system",
        _ => false,
    };
    if matters { vec![ObjectKey::new("", SIGNER)] } else { Vec::new() }
}

fn plan(world: &World, _: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let is_served = world.trust_bundles.is_whole();
    let Some(pem) = world.settings.root_ca_pem.as_ref().filter(|pem| is_served && !pem.is_empty()) else {
        return Vec::new();
    };
    let key = ObjectKey::new("", bundle_name(pem));
    let spec = ClusterTrustBundleSpec { signer_name: Some(SIGNER.to_owned()), trust_bundle: pem.clone() };
    match world.trust_bundles.find(&key) {
        None => vec![Action::create(ClusterTrustBundle { metadata: meta_of(&key), spec })],
        Some(found) if found.spec != spec => {
            vec![Action::update(ClusterTrustBundle { metadata: found.metadata.clone(), spec })]
        }
        Some(_) => {
            let mut older = world.trust_bundles.list();
            older.retain(|other| {
                other.spec.signer_name == spec.signer_name && name_of(&other.metadata) != key.name
            });
            older.iter().filter(|old| !is_deleting(&old.metadata)).map(|old| Action::delete(&**old)).collect()
        }
    }
}

fn bundle_name(pem: &str) -> String {
    let hash = digest(&SHA256, pem.as_bytes());
    let hex: Vec<_> = hash.as_ref()[..NAME_HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}:{}", SIGNER.replace('/', ":"), hex.concat())
}
