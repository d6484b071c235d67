//! Reads and writes API objects for the kubelet.
//!
//! In: the component client. Out: [`Change`]s of what this node must run, cached reads of what pods refer to, and the
//! few writes of a node. The trait has a fake in tests, so that pods can be run without a control plane.
//!
//! Contract: reads of ConfigMaps and Secrets are served from a watch of that one object, which starts at the first
//! read and ends when no pod refers to it; a change of it is told as [`Change::Reference`]. When the API server is
//! away, reads answer what was last seen, and nothing is ever reported as gone because of it: before the first
//! answer, the `try_` reads fail with [`Unsynced`].

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::{
    Client, DeleteOptions, Error, Event as Seen, ListOptions, ObjectKey, ObjectRef, Patch, Reflector,
    Resource, Scope, Store, SubresourceRef,
};
use balsa_machinery::field_selector;
use balsa_network::proxy::Packed;
use k8s_openapi::api::authentication::v1::TokenRequest;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, UserInfo};
use k8s_openapi::api::authorization::v1::{SubjectAccessReview, SubjectAccessReviewSpec};
use k8s_openapi::api::certificates::v1::{ClusterTrustBundle, PodCertificateRequest};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    ConfigMap, Event, Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::node::v1::RuntimeClass;
use k8s_openapi::api::resource::v1::{ResourceClaim, ResourceSlice};
use k8s_openapi::api::storage::v1::{CSIDriver, CSINode, VolumeAttachment};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::limits;
pub use crate::pod::references::References;
use crate::pod::status::{PASSING_CONDITIONS, TERMINATION_BY_KUBELET, is_own_condition};

pub(crate) const USER_AGENT: &str = concat!("kubelet/balsa-", env!("CARGO_PKG_VERSION"));

/// What changed for this node.
#[derive(Debug, Clone)]
pub enum Change {
    Pod(Arc<Pod>),
    PodGone(Arc<Pod>),
    /// Every pod of this node has been told.
    PodsSynced,
    /// A ConfigMap or Secret that was read. The empty key stands for trust bundles and certificate requests.
    Reference(ObjectKey),
}

/// The API server has not answered yet, so it is not known whether the object exists.
#[derive(Debug, Clone, thiserror::Error)]
#[error("failed to sync {kind} cache: no answer from the API server in {} s", limits::REFERENCE_SYNC.as_secs())]
pub struct Unsynced {
    pub(crate) kind: &'static str,
    pub(crate) name: String,
}

/// What a node asks of its control plane. The defaults are the answers of a node that has none.
#[async_trait]
pub trait ApiLink: Send + Sync + 'static {
    /// The whole status, with null for what it has not; conditions of others stay as they are. `uid` guards against a namesake.
    async fn write_pod_status(&self, _key: &ObjectKey, _uid: &str, _status: Value) -> Result<Pod, Error> {
        nobody()
    }
    /// The last step of a pod's life: grace period zero.
    async fn delete_pod(&self, _key: &ObjectKey, _uid: &str) -> Result<(), Error> {
        nobody()
    }
    /// Mirror pods of static pods.
    async fn create_pod(&self, _pod: &Pod) -> Result<Pod, Error> {
        nobody()
    }

    /// `None`: there is no such object (or no answer for [`limits::REFERENCE_SYNC`]).
    async fn config_map(&self, _key: &ObjectKey) -> Option<Arc<ConfigMap>> {
        None
    }
    async fn secret(&self, _key: &ObjectKey) -> Option<Arc<Secret>> {
        None
    }
    /// `None` only if the API server says that there is no such object.
    async fn try_config_map(&self, key: &ObjectKey) -> Result<Option<Arc<ConfigMap>>, Unsynced> {
        Ok(self.config_map(key).await)
    }
    async fn try_secret(&self, key: &ObjectKey) -> Result<Option<Arc<Secret>>, Unsynced> {
        Ok(self.secret(key).await)
    }
    /// Ends the watches of everything else.
    fn retain(&self, _references: &References) {}
    /// Services of the namespace, and of `default` for the API server's own.
    async fn services(&self, _namespace: &str) -> Vec<Arc<Service>> {
        Vec::new()
    }
    /// The same, but fails until the API server has sent the whole list once.
    async fn try_services(&self, namespace: &str) -> Result<Vec<Arc<Service>>, Unsynced> {
        Ok(self.services(namespace).await)
    }
    async fn service_account(&self, _key: &ObjectKey) -> Result<ServiceAccount, Error> {
        nobody()
    }
    async fn service_account_token(
        &self,
        _account: &ObjectKey,
        _request: &TokenRequest,
    ) -> Result<TokenRequest, Error> {
        nobody()
    }

    /// All of the cluster. The watch starts at the first call.
    async fn trust_bundles(&self) -> Result<Vec<Arc<ClusterTrustBundle>>, Unsynced> {
        Err(Unsynced { kind: "clustertrustbundle", name: String::new() })
    }
    async fn request_certificate(
        &self,
        _request: &PodCertificateRequest,
    ) -> Result<PodCertificateRequest, Error> {
        nobody()
    }
    /// As last seen. The watch of this node's requests starts at the first call.
    fn certificate_request(&self, _key: &ObjectKey) -> Option<Arc<PodCertificateRequest>> {
        None
    }
    async fn runtime_class(&self, _name: &str) -> Result<RuntimeClass, Error> {
        nobody()
    }

    async fn claim(&self, _key: &ObjectKey) -> Result<PersistentVolumeClaim, Error> {
        nobody()
    }
    async fn patch_claim_status(
        &self,
        _key: &ObjectKey,
        _patch: Value,
    ) -> Result<PersistentVolumeClaim, Error> {
        nobody()
    }
    async fn persistent_volume(&self, _name: &str) -> Result<PersistentVolume, Error> {
        nobody()
    }
    /// Reads it once, without a watch.
    async fn read_secret(&self, _key: &ObjectKey) -> Result<Secret, Error> {
        nobody()
    }
    async fn volume_attachment(&self, _name: &str) -> Result<VolumeAttachment, Error> {
        nobody()
    }
    async fn csi_driver(&self, _name: &str) -> Result<CSIDriver, Error> {
        nobody()
    }
    async fn csi_node(&self, _name: &str) -> Result<CSINode, Error> {
        nobody()
    }
    /// Creates an object without a resourceVersion, and updates one with it.
    async fn write_csi_node(&self, _object: &CSINode) -> Result<CSINode, Error> {
        nobody()
    }

    async fn resource_claim(&self, _key: &ObjectKey) -> Result<ResourceClaim, Error> {
        nobody()
    }
    async fn resource_slices(&self, _node: &str) -> Result<Vec<ResourceSlice>, Error> {
        nobody()
    }
    async fn delete_resource_slice(&self, _name: &str) -> Result<(), Error> {
        nobody()
    }

    async fn create_event(&self, _event: &Event) -> Result<(), Error> {
        Ok(())
    }
    async fn patch_event(&self, _key: &ObjectKey, _patch: Value) -> Result<(), Error> {
        Ok(())
    }

    async fn node(&self, _name: &str) -> Result<Node, Error> {
        nobody()
    }
    /// As last seen; followed from then on.
    async fn followed_node(&self, _name: &str) -> Option<Arc<Node>> {
        None
    }
    /// Changes of that Node; closed if the link cannot tell them.
    fn node_changes(&self) -> tokio::sync::watch::Receiver<()> {
        tokio::sync::watch::channel(()).1
    }
    async fn create_node(&self, _node: &Node) -> Result<Node, Error> {
        nobody()
    }
    async fn patch_node(&self, _name: &str, _patch: Value) -> Result<Node, Error> {
        nobody()
    }
    async fn patch_node_status(&self, _name: &str, _patch: Value) -> Result<Node, Error> {
        nobody()
    }
    async fn lease(&self, _key: &ObjectKey) -> Result<Lease, Error> {
        nobody()
    }
    async fn create_lease(&self, _lease: &Lease) -> Result<Lease, Error> {
        nobody()
    }
    async fn update_lease(&self, _lease: &Lease) -> Result<Lease, Error> {
        nobody()
    }

    async fn is_allowed(&self, _review: SubjectAccessReviewSpec) -> Result<bool, Error> {
        Ok(false)
    }
    /// Whose token it is; None if it is nobody's.
    async fn review_token(&self, _token: &str) -> Result<Option<UserInfo>, Error> {
        Ok(None)
    }
}

fn nobody<T>() -> Result<T, Error> {
    Err(Error::Config("this node runs without a control plane".to_owned()))
}

/// The link of a node without a control plane: nothing to read, nobody to tell.
pub struct Offline;

impl ApiLink for Offline {}

/// The link over the component client.
pub struct Link {
    client: Client,
    services: Store<Packed<Service>>,
    config_maps: Following<ConfigMap>,
    secrets: Following<Secret>,
    nodes: Following<Node>,
    trust_bundles: Following<ClusterTrustBundle>,
    certificate_requests: Following<PodCertificateRequest>,
}

/// The reflectors behind a link; runs until shutdown.
pub struct LinkTasks {
    pods: Reflector<Pod>,
    services: Reflector<Packed<Service>>,
    changes: mpsc::Sender<Change>,
}

/// A link for `node_name`, its tasks, and the stream of changes.
pub fn connect(client: Client, node_name: &str) -> (Link, LinkTasks, mpsc::Receiver<Change>) {
    let (changes, feed) = mpsc::channel(limits::WORKER_INBOX);
    let mine = Scope { field_selector: format!("spec.nodeName={node_name}"), ..Default::default() };
    // A decoded list has room for four containers, and a clone has no spare room.
    let pods = Reflector::<Pod>::new(client.clone(), mine.clone()).trim(|pod| *pod = pod.clone());
    let mut services = Reflector::digesting(client.clone(), Scope::default(), Packed::service)
        .index("namespace", |service| vec![service.namespace().to_owned()]);
    let link = Link {
        services: services.store(),
        config_maps: Following::new(client.clone(), changes.clone()),
        secrets: Following::new(client.clone(), changes.clone()),
        nodes: Following::new(client.clone(), changes.clone()),
        trust_bundles: Following {
            scope: Some(Scope::default()),
            ..Following::new(client.clone(), changes.clone())
        },
        certificate_requests: Following {
            scope: Some(mine),
            ..Following::new(client.clone(), changes.clone())
        },
        client,
    };
    (link, LinkTasks { pods, services, changes }, feed)
}

impl LinkTasks {
    /// For a node that does not watch Services.
    pub(crate) fn into_pods(self) -> Reflector<Pod> {
        self.pods
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut events = self.pods.subscribe();
        let forward = async {
            while let Some(event) = events.recv().await {
                let change = match event {
                    Seen::Applied { new, .. } => Change::Pod(new),
                    Seen::Deleted(pod) => Change::PodGone(pod),
                    Seen::Synced(_) => Change::PodsSynced,
                    Seen::Restarted => continue,
                };
                if self.changes.send(change).await.is_err() {
                    return;
                }
            }
        };
        let forward = shutdown.run_until_cancelled(forward);
        tokio::join!(self.pods.run(shutdown.clone()), self.services.run(shutdown.clone()), forward);
    }
}

/// Watches of single objects by name, which is all that a node may watch of Secrets and needs of Nodes.
struct Following<K> {
    client: Client,
    /// If set, this is watched instead, under the empty key.
    scope: Option<Scope>,
    changes: mpsc::Sender<Change>,
    news: tokio::sync::watch::Sender<()>,
    followed: Mutex<HashMap<ObjectKey, Followed<K>>>,
}

struct Followed<K> {
    store: Store<K>,
    stop: CancellationToken,
}

impl<K> Drop for Followed<K> {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl<K: Resource> Following<K> {
    fn new(client: Client, changes: mpsc::Sender<Change>) -> Self {
        Self { client, scope: None, changes, news: Default::default(), followed: Mutex::default() }
    }

    async fn get(&self, key: &ObjectKey, kind: &'static str) -> Result<Option<Arc<K>>, Unsynced> {
        Ok(self.synced(key, kind).await?.get(key))
    }

    async fn synced(&self, key: &ObjectKey, kind: &'static str) -> Result<Store<K>, Unsynced> {
        let store = self.store(key);
        tokio::time::timeout(limits::REFERENCE_SYNC, store.wait_synced()).await.ok();
        // The wait also ends when the watch is stopped.
        store.is_synced().then_some(store).ok_or_else(|| Unsynced { kind, name: key.name.clone() })
    }

    fn store(&self, key: &ObjectKey) -> Store<K> {
        let mut followed = self.followed.lock();
        followed.entry(key.clone()).or_insert_with(|| self.follow(key)).store.clone()
    }

    fn follow(&self, key: &ObjectKey) -> Followed<K> {
        let scope = Scope {
            namespace: key.namespace.clone(),
            field_selector: format!("metadata.name={}", field_selector::escape(&key.name)),
            ..Default::default()
        };
        let mut reflector = Reflector::<K>::new(self.client.clone(), self.scope.clone().unwrap_or(scope));
        let store = reflector.store();
        let mut events = reflector.subscribe();
        let stop = CancellationToken::new();
        balsa_base::task::spawn(reflector.run(stop.clone()));
        let (changes, key, news) = (self.changes.clone(), key.clone(), self.news.clone());
        let tell = async move {
            while events.recv().await.is_some() {
                news.send_replace(());
                if changes.send(Change::Reference(key.clone())).await.is_err() {
                    return;
                }
            }
        };
        balsa_base::task::spawn(stop.clone().run_until_cancelled_owned(tell));
        Followed { store, stop }
    }

    fn retain(&self, keys: &HashSet<ObjectKey>) {
        self.followed.lock().retain(|key, _| keys.contains(key));
    }
}

/// Conditions are merged by their type, so that one that another writes at the same time is not lost. All else is replaced.
fn status_patch(uid: &str, mut status: Value) -> Value {
    for addresses in ["podIPs", "hostIPs"] {
        if let Some(list) = status.get_mut(addresses).and_then(Value::as_array_mut) {
            list.insert(0, json!({ "$patch": "replace" }));
        }
    }
    if let Some(conditions) = status.get_mut("conditions").and_then(Value::as_array_mut) {
        conditions.retain(|condition| {
            condition["type"].as_str().is_some_and(is_own_condition)
                || condition["reason"] == TERMINATION_BY_KUBELET
        });
        for condition in conditions.iter_mut().filter_map(Value::as_object_mut) {
            for field in ["reason", "message"] {
                condition.entry(field).or_insert(Value::Null);
            }
        }
    }
    json!({ "metadata": { "uid": uid }, "status": status })
}

/// A Node's addresses merge by their type, which would put both addresses of a dual-stack node into one entry.
fn replacing_addresses(mut patch: Value) -> Value {
    if let Some(Value::Array(list)) = patch.pointer_mut("/status/addresses") {
        list.insert(0, json!({ "$patch": "replace" }));
    }
    patch
}

/// Adds a directive for each passing condition that the server has and the patch has not. False: there is none.
fn delete_passed_conditions(patch: &mut Value, written: &Pod) -> bool {
    let Some(ours) = patch["status"]["conditions"].as_array_mut() else { return false };
    let before = ours.len();
    for kind in written
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten())
        .map(|it| it.type_.as_str())
    {
        if PASSING_CONDITIONS.contains(&kind) && ours.iter().all(|own| own["type"] != kind) {
            ours.push(json!({ "type": kind, "$patch": "delete" }));
        }
    }
    ours.len() > before
}

fn status_of(key: &ObjectKey) -> ObjectRef {
    ObjectRef::new(key.namespace.clone(), key.name.clone()).subresource("status")
}

// Here a default would be a call that never reaches the API server.
#[deny(clippy::missing_trait_methods)]
#[async_trait]
impl ApiLink for Link {
    async fn write_pod_status(&self, key: &ObjectKey, uid: &str, status: Value) -> Result<Pod, Error> {
        let mut patch = status_patch(uid, status);
        let written: Pod = self.client.patch(&status_of(key), &Patch::Strategic(patch.clone())).await?;
        if delete_passed_conditions(&mut patch, &written) {
            return self.client.patch(&status_of(key), &Patch::Strategic(patch)).await;
        }
        Ok(written)
    }

    async fn delete_pod(&self, key: &ObjectKey, uid: &str) -> Result<(), Error> {
        let options = DeleteOptions {
            grace_period_seconds: Some(0),
            preconditions: Some(Preconditions { uid: Some(uid.to_owned()), ..Default::default() }),
            ..Default::default()
        };
        self.client.delete::<Pod>(&key.namespace, &key.name, &options).await
    }

    async fn create_pod(&self, pod: &Pod) -> Result<Pod, Error> {
        self.client.create(pod).await
    }

    async fn config_map(&self, key: &ObjectKey) -> Option<Arc<ConfigMap>> {
        self.try_config_map(key).await.ok().flatten()
    }

    async fn try_config_map(&self, key: &ObjectKey) -> Result<Option<Arc<ConfigMap>>, Unsynced> {
        self.config_maps.get(key, "configmap").await
    }

    async fn secret(&self, key: &ObjectKey) -> Option<Arc<Secret>> {
        self.try_secret(key).await.ok().flatten()
    }

    async fn try_secret(&self, key: &ObjectKey) -> Result<Option<Arc<Secret>>, Unsynced> {
        self.secrets.get(key, "secret").await
    }

    fn retain(&self, references: &References) {
        self.config_maps.retain(&references.config_maps);
        self.secrets.retain(&references.secrets);
    }

    async fn services(&self, namespace: &str) -> Vec<Arc<Service>> {
        self.try_services(namespace).await.unwrap_or_default()
    }

    async fn try_services(&self, namespace: &str) -> Result<Vec<Arc<Service>>, Unsynced> {
        tokio::time::timeout(limits::REFERENCE_SYNC, self.services.wait_synced()).await.ok();
        if !self.services.is_synced() {
            return Err(Unsynced { kind: "service", name: "kubernetes".to_owned() });
        }
        let mut services = self.services.by_index("namespace", namespace);
        if namespace != "default" {
            services.extend(self.services.get(&ObjectKey::new("default", "kubernetes")));
        }
        Ok(services.iter().filter_map(|service| service.unpack()).collect())
    }

    async fn service_account(&self, key: &ObjectKey) -> Result<ServiceAccount, Error> {
        self.client.get(&key.namespace, &key.name).await
    }

    async fn service_account_token(
        &self,
        account: &ObjectKey,
        request: &TokenRequest,
    ) -> Result<TokenRequest, Error> {
        let target = SubresourceRef {
            version: "v1".to_owned(),
            resource: "serviceaccounts".to_owned(),
            namespace: account.namespace.clone(),
            name: account.name.clone(),
            subresource: "token".to_owned(),
            ..Default::default()
        };
        self.client.create_subresource(&target, request).await
    }

    async fn trust_bundles(&self) -> Result<Vec<Arc<ClusterTrustBundle>>, Unsynced> {
        Ok(self.trust_bundles.synced(&ObjectKey::default(), "clustertrustbundle").await?.list())
    }

    async fn request_certificate(
        &self,
        request: &PodCertificateRequest,
    ) -> Result<PodCertificateRequest, Error> {
        self.client.create(request).await
    }

    fn certificate_request(&self, key: &ObjectKey) -> Option<Arc<PodCertificateRequest>> {
        self.certificate_requests.store(&ObjectKey::default()).get(key)
    }

    async fn runtime_class(&self, name: &str) -> Result<RuntimeClass, Error> {
        self.client.get("", name).await
    }

    async fn claim(&self, key: &ObjectKey) -> Result<PersistentVolumeClaim, Error> {
        self.client.get(&key.namespace, &key.name).await
    }

    async fn patch_claim_status(
        &self,
        key: &ObjectKey,
        patch: Value,
    ) -> Result<PersistentVolumeClaim, Error> {
        self.client.patch(&status_of(key), &Patch::Merge(patch)).await
    }

    async fn persistent_volume(&self, name: &str) -> Result<PersistentVolume, Error> {
        self.client.get("", name).await
    }

    async fn read_secret(&self, key: &ObjectKey) -> Result<Secret, Error> {
        self.client.get(&key.namespace, &key.name).await
    }

    async fn volume_attachment(&self, name: &str) -> Result<VolumeAttachment, Error> {
        self.client.get("", name).await
    }

    async fn csi_driver(&self, name: &str) -> Result<CSIDriver, Error> {
        self.client.get("", name).await
    }

    async fn csi_node(&self, name: &str) -> Result<CSINode, Error> {
        self.client.get("", name).await
    }

    async fn write_csi_node(&self, object: &CSINode) -> Result<CSINode, Error> {
        match object.metadata.resource_version {
            Some(_) => self.client.update(object).await,
            None => self.client.create(object).await,
        }
    }

    async fn resource_claim(&self, key: &ObjectKey) -> Result<ResourceClaim, Error> {
        self.client.get(&key.namespace, &key.name).await
    }

    async fn resource_slices(&self, node: &str) -> Result<Vec<ResourceSlice>, Error> {
        let own = ListOptions { field_selector: format!("spec.nodeName={node}"), ..Default::default() };
        Ok(self.client.list("", &own).await?.items)
    }

    async fn delete_resource_slice(&self, name: &str) -> Result<(), Error> {
        self.client.delete::<ResourceSlice>("", name, &DeleteOptions::default()).await
    }

    async fn create_event(&self, event: &Event) -> Result<(), Error> {
        self.client.create(event).await.map(|_| ())
    }

    async fn patch_event(&self, key: &ObjectKey, patch: Value) -> Result<(), Error> {
        let target = ObjectRef::new(key.namespace.clone(), key.name.clone());
        self.client.patch::<Event>(&target, &Patch::Merge(patch)).await.map(|_| ())
    }

    async fn node(&self, name: &str) -> Result<Node, Error> {
        self.client.get("", name).await
    }

    async fn followed_node(&self, name: &str) -> Option<Arc<Node>> {
        self.nodes.get(&ObjectKey::new("", name), "node").await.ok().flatten()
    }

    fn node_changes(&self) -> tokio::sync::watch::Receiver<()> {
        self.nodes.news.subscribe()
    }

    async fn create_node(&self, node: &Node) -> Result<Node, Error> {
        self.client.create(node).await
    }

    async fn patch_node(&self, name: &str, patch: Value) -> Result<Node, Error> {
        self.client.patch(&ObjectRef::new("", name), &Patch::Merge(patch)).await
    }

    async fn patch_node_status(&self, name: &str, patch: Value) -> Result<Node, Error> {
        let patch = Patch::Strategic(replacing_addresses(patch));
        self.client.patch(&status_of(&ObjectKey::new("", name)), &patch).await
    }

    async fn lease(&self, key: &ObjectKey) -> Result<Lease, Error> {
        self.client.get(&key.namespace, &key.name).await
    }

    async fn create_lease(&self, lease: &Lease) -> Result<Lease, Error> {
        self.client.create(lease).await
    }

    async fn update_lease(&self, lease: &Lease) -> Result<Lease, Error> {
        self.client.update(lease).await
    }

    async fn is_allowed(&self, review: SubjectAccessReviewSpec) -> Result<bool, Error> {
        let review = SubjectAccessReview { spec: review, ..Default::default() };
        let target = review_of("authorization.k8s.io", "subjectaccessreviews");
        let answer: SubjectAccessReview = self.client.create_subresource(&target, &review).await?;
        Ok(answer.status.is_some_and(|status| status.allowed))
    }

    async fn review_token(&self, token: &str) -> Result<Option<UserInfo>, Error> {
        let spec = TokenReviewSpec { token: token.to_owned(), ..Default::default() };
        let review = TokenReview { spec, ..Default::default() };
        let target = review_of("authentication.k8s.io", "tokenreviews");
        let answer: TokenReview = self.client.create_subresource(&target, &review).await?;
        let status = answer.status.filter(|status| status.authenticated == Some(true));
        Ok(status.and_then(|status| status.user))
    }
}

fn review_of(group: &str, resource: &str) -> SubresourceRef {
    SubresourceRef {
        group: group.to_owned(),
        version: "v1".to_owned(),
        resource: resource.to_owned(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_replaces_what_is_ours_and_leaves_the_rest() {
        let status = json!({
            "podIPs": [{ "ip": "10.0.0.2" }], "hostIPs": null, "phase": "Running",
            "conditions": [{ "type": "Ready", "status": "True" }, { "type": "example.com/gate", "status": "False" }],
        });
        let expected = json!({ "metadata": { "uid": "u1" }, "status": {
            "podIPs": [{ "$patch": "replace" }, { "ip": "10.0.0.2" }], "hostIPs": null, "phase": "Running",
            "conditions": [{ "type": "Ready", "status": "True", "reason": null, "message": null }],
        } });
        assert_eq!(status_patch("u1", status), expected);
    }
}
