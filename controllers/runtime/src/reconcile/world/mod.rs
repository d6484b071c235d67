//! Holds the cached cluster state that plans read, and defines the actions that they return.
//!
//! One table per kind, fed by one reflector each ([`feed`]); the owner graph over all kinds ([`graph`]); and the
//! findings of live look-ups that a plan asked for ([`findings`]). Planners only read. A change of a table is also
//! sent as a [`Change`] to the driver, after the table has it: who looks again because of a change, sees it.
//!
//! [`settings`], [`provider`], [`action`] and [`ask`] are here because their types are mutually recursive with the World: its settings
//! hold the cloud provider, which reads the World and returns actions, whose questions read the World again.

pub mod action;
pub mod ask;
pub mod feed;
pub mod findings;
pub mod graph;
pub mod graph_feeds;
pub mod memory;
mod packed;
pub mod provider;
pub mod reads;
mod rows;
pub mod settings;
pub mod table;
pub(crate) mod table_feed;
pub(crate) mod trim;

use std::sync::Arc;

use balsa_client::{ObjectKey, Resource, ResourceType, Scope};
use k8s_openapi::api::admissionregistration::v1::ValidatingAdmissionPolicy;
use k8s_openapi::api::apiserverinternal::v1alpha1::StorageVersion;
use k8s_openapi::api::apps::v1::{ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet};
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use k8s_openapi::api::certificates::v1beta1::{ClusterTrustBundle, PodCertificateRequest};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    ConfigMap, Endpoints, Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod,
    ReplicationController, ResourceQuota, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::{IPAddress, ServiceCIDR};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::api::resource::v1::{DeviceClass, ResourceClaim, ResourceClaimTemplate, ResourceSlice};
use k8s_openapi::api::resource::v1alpha3::ResourcePoolStatusRequest;
use k8s_openapi::api::resource::v1beta2::DeviceTaintRule;
use k8s_openapi::api::scheduling::v1beta1::PodGroup;
use k8s_openapi::api::storage::v1::{
    CSIDriver, CSIStorageCapacity, StorageClass, VolumeAttachment, VolumeAttributesClass,
};
use k8s_openapi::api::storagemigration::v1beta1::StorageVersionMigration;
use tokio::sync::futures::Notified;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::names::{
    BOOTSTRAP_TOKEN_TYPE, JOB_TRACKING_FINALIZER, LEGACY_TOKEN_CONFIG_MAP, SERVICE_ACCOUNT_TOKEN_TYPE,
};
use crate::object::{controller_key, controller_of, is_deleting, namespace_of, uid_of};
use crate::reconcile::world::settings::Settings;
use crate::reconcile::world::table_feed::Sink;
use crate::service::claimant;
use crate::volume::{node_of_capacity, node_of_volume};
pub use findings::{Disruption, Findings, NamespaceContent, OwnerFinding, ScaleFinding};
pub use graph::{Graph, GraphChange};
pub use table::Table;
use table::{LABEL, label_pair, labels};

/// Index: the controlling owner as [`owned_by`] writes it; objects without one are under [`orphans_of`] their namespace.
pub const OWNER: &str = "owner";
/// Index: the node a pod is bound to; pods without one are under the empty string.
pub const NODE: &str = "node";
/// Index: `namespace/name` of each claim that a pod or a volume names; free volumes are under the empty string.
pub const CLAIM: &str = "claim";
/// Index: `namespace/name` of the job that counts a pod when it ends; the name is empty for pods that nobody controls.
pub const COUNTED: &str = "counted";
/// Index: pods that have ended and are not being deleted are under the empty string.
pub const ENDED: &str = "ended";
/// Index: nodes that are not Ready are under the empty string.
pub const UNREADY: &str = "unready";
/// Index: `namespace/name` of the service that an endpoint slice or a load balancer address belongs to.
pub const SERVICE: &str = "service";
/// Index: one [`label_pair`] that every pod behind the service has.
pub const SELECTS: &str = "selects";
/// Index: the volume that a claim or an attachment names; claims without one are under the empty string.
pub const VOLUME: &str = "volume";
/// Index: the uid of each pod that a resource claim is reserved for.
pub const CONSUMER: &str = "consumer";
/// Index: `driver/pool` of a resource slice, and of each device that is allocated to a resource claim.
pub const POOL: &str = "pool";
/// Index: `namespace/name` of a pod's PodGroup.
pub const POD_GROUP: &str = "pod group";
/// Index: the storage behind a volume, and behind each inline volume of a pod.
pub const DISK: &str = "disk";
/// Index: the ResourceClaims and their templates that a pod names, as `namespace/name`.
pub const DEVICE_CLAIM: &str = "device claim";

/// What one object was and is. Both missing never happens.
#[derive(Clone, Debug)]
pub struct Delta<K> {
    pub old: Option<Arc<K>>,
    pub new: Option<Arc<K>>,
}

impl<K> Delta<K> {
    /// The newest state known: of a deleted object, its last.
    pub fn latest(&self) -> &K {
        self.new.as_ref().or(self.old.as_ref()).expect("a delta has an old or a new state")
    }

    /// The states, old first.
    pub fn states(&self) -> impl Iterator<Item = &K> {
        self.old.iter().chain(self.new.iter()).map(|state| &**state)
    }
}

impl<K: Resource> Delta<K> {
    pub fn key(&self) -> ObjectKey {
        ObjectKey::of(self.latest())
    }

    /// The keys of the `O`s that controlled the object before and after the change.
    pub fn controllers<O: Resource>(&self) -> Vec<ObjectKey> {
        self.states().filter_map(|state| controller_key::<O>(state.metadata())).collect()
    }
}

/// Receives the changes from the feeds.
#[async_trait::async_trait]
pub trait Listener: Send + Sync + 'static {
    /// Returns false once nobody listens.
    async fn tell(&self, change: Change) -> bool;
}

#[async_trait::async_trait]
impl Listener for mpsc::Sender<Change> {
    async fn tell(&self, change: Change) -> bool {
        self.send(change).await.is_ok()
    }
}

/// A kind that has a table.
pub trait Tabled: Resource {
    fn table(world: &World) -> &Table<Self>;
    fn change(delta: Delta<Self>) -> Change;
    /// The disjoint parts of the kind that planners need; all of it unless said otherwise.
    fn scopes() -> Vec<Scope> {
        vec![Scope::default()]
    }
    /// Removes the fields that no plan reads, before the object enters its table.
    fn trim(&mut self) {
        trim::any(self);
    }
}

/// How far a kind's table has come, whatever the kind.
pub trait Progress: Send + Sync {
    fn seen_revision(&self) -> u64;
    /// Whether everything was told anew, by a list that began after `moment`.
    fn is_listed_since(&self, moment: Instant) -> bool;
    /// Whether the object is gone, replaced or on its way out.
    fn is_leaving(&self, key: &ObjectKey, uid: &str) -> bool;
    fn changes(&self) -> watch::Receiver<u64>;
    fn next_change(&self) -> Notified<'_>;
}

impl<K: Resource> Progress for Table<K> {
    fn seen_revision(&self) -> u64 {
        Table::seen_revision(self)
    }

    fn is_listed_since(&self, moment: Instant) -> bool {
        Table::is_listed_since(self, moment)
    }

    fn is_leaving(&self, key: &ObjectKey, uid: &str) -> bool {
        self.find(key).is_none_or(|row| uid_of(row.metadata()) != uid || is_deleting(row.metadata()))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        Table::changes(self)
    }

    fn next_change(&self) -> Notified<'_> {
        Table::next_change(self)
    }
}

/// One line per kind: variant of [`Change`], field of [`World`], type, indexes. A macro, since every line declares a
/// field, a variant and an impl, which no function can.
macro_rules! tables {
    ($($kind:ident $field:ident [$($index:ident: $function:ident),*] $(.$storage:ident())? $(trim $trim:ident)? $(scopes $scope:expr)?;)*) => {
        /// A clone shares the tables, the graph, the findings and the memory.
        #[derive(Clone)]
        pub struct World {
            pub settings: Settings,
            /// The wall clock. The simulator replaces it.
            pub clock: fn() -> jiff::Timestamp,
            pub graph: Graph,
            pub findings: Findings,
            pub memory: memory::Memory,
            $(pub $field: Table<$kind>,)*
        }

        impl World {
            pub fn new(settings: Settings) -> Self {
                Self {
                    settings,
                    clock: jiff::Timestamp::now,
                    graph: Graph::default(),
                    findings: Findings::default(),
                    memory: memory::Memory::default(),
                    $($field: Table::new(vec![$(($index, $function)),*])$(.$storage())?,)*
                }
            }

            /// Changes a table as its feed would, for a fake cluster. `None` if the kind has no table.
            pub fn show(&self, kind: &str, json: &[u8], removed: bool, now: jiff::Timestamp) -> Option<Change> {
                match kind {
                    $(stringify!($kind) => Some(show::<$kind>(self, json, removed, now)),)*
                    _ => None,
                }
            }

            /// The table of a kind by its name, if there is one that shows all its objects.
            pub fn progress(&self, group: &str, kind: &str) -> Option<&dyn Progress> {
                None
                    $(.or_else(|| progress::<$kind>(self, group, kind)))*
            }
        }

        impl feed::Feeds {

            /// Feeds the tables among `sources`, each once.
            pub fn tables_of(&mut self, sources: &[Source], served: &[ResourceType]) {
                $(if sources.contains(&Source::$kind) {
                    self.table_if_served(Sink::<$kind>::of(&self.world), served);
                })*
            }
        }

        /// A part of the World that has a feed of its own.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Source {
            Graph,
            $($kind,)*
        }

        impl Source {
            pub const ALL: &[Source] = &[Source::Graph, $(Source::$kind),*];

            pub fn kind(self) -> &'static str {
                match self {
                    Source::Graph => "Graph",
                    $(Source::$kind => <$kind as k8s_openapi::Resource>::KIND,)*
                }
            }
        }

        impl Change {
            pub fn source(&self) -> Source {
                match self {
                    Change::Graph(_) => Source::Graph,
                    $(Change::$kind(_) => Source::$kind,)*
                }
            }
        }

        /// A change of one object, for the functions that say who looks again.
        #[derive(Clone, Debug)]
        pub enum Change {
            Graph(GraphChange),
            $($kind(Delta<$kind>),)*
        }

        $(impl Tabled for $kind {
            fn table(world: &World) -> &Table<Self> {
                &world.$field
            }

            fn change(delta: Delta<Self>) -> Change {
                Change::$kind(delta)
            }

            $(fn trim(&mut self) {
                trim::$trim(self);
            })?

            $(fn scopes() -> Vec<Scope> {
                $scope.into()
            })?
        })*
    };
}

tables! {
    Pod pods [OWNER: owner, NODE: node, CLAIM: claims, COUNTED: counted, ENDED: ended, LABEL: labels,
        POD_GROUP: pod_group, DISK: inline_disks, DEVICE_CLAIM: device_claims].packed() trim pod;
    Node nodes [UNREADY: unready];
    Namespace namespaces [];
    Deployment deployments [];
    ReplicaSet replica_sets [OWNER: owner];
    ReplicationController replication_controllers [];
    DaemonSet daemon_sets [];
    StatefulSet stateful_sets [];
    ControllerRevision controller_revisions [OWNER: owner];
    Job jobs [OWNER: owner];
    CronJob cron_jobs [];
    Service services [SELECTS: selects];
    Endpoints endpoints [].packed();
    EndpointSlice endpoint_slices [SERVICE: service].packed();
    ServiceAccount service_accounts [];
    PersistentVolumeClaim volume_claims [VOLUME: claimed_volume];
    PersistentVolume volumes [CLAIM: reserving_claim, DISK: disk, NODE: node_of_volume];
    CSIStorageCapacity storage_capacities [NODE: node_of_capacity];
    StorageClass storage_classes [];
    CSIDriver csi_drivers [];
    VolumeAttachment attachments [NODE: attached_node, VOLUME: attached_volume];
    ResourceClaim resource_claims [OWNER: owner, CONSUMER: consumers, POOL: allocated_pools];
    ResourceClaimTemplate resource_claim_templates [];
    HorizontalPodAutoscaler autoscalers [];
    ServiceCIDR service_cidrs [];
    IPAddress ip_addresses [SERVICE: claimant];
    CertificateSigningRequest signing_requests [];
    VolumeAttributesClass attributes_classes [];
    ResourceQuota resource_quotas [];
    ClusterRole cluster_roles [];
    PodDisruptionBudget disruption_budgets [];
    PodGroup pod_groups [];
    ResourceSlice resource_slices [POOL: pool];
    DeviceTaintRule device_taint_rules [];
    ResourcePoolStatusRequest pool_status_requests [];
    ValidatingAdmissionPolicy admission_policies [];
    ClusterTrustBundle trust_bundles [];
    PodCertificateRequest pod_certificate_requests [];
    StorageVersion storage_versions [];
    StorageVersionMigration migrations [];
    Secret secrets [] scopes [SERVICE_ACCOUNT_TOKEN_TYPE, BOOTSTRAP_TOKEN_TYPE].map(typed);
    ConfigMap config_maps [] scopes ["kube-root-ca.crt", "cluster-info", LEGACY_TOKEN_CONFIG_MAP].map(named);
    Lease leases [] scopes [within("kube-node-lease"), apiserver_identities()];
    DeviceClass device_classes [];
}

fn progress<'a, K: Tabled>(world: &'a World, group: &str, kind: &str) -> Option<&'a dyn Progress> {
    if kind == K::KIND && group == K::GROUP && K::table(world).is_whole() {
        Some(K::table(world))
    } else {
        None
    }
}

fn show<K: Tabled>(world: &World, json: &[u8], removed: bool, now: jiff::Timestamp) -> Change {
    let served = format!("\"{}/{}\"", K::GROUP, crate::promoted::version::<K>());
    let json = String::from_utf8_lossy(json).replace(&served, &format!("{:?}", K::API_VERSION));
    let mut object: K = serde_json::from_slice(json.as_bytes()).expect("the caller gives a valid object");
    object.trim();
    let (table, object) = (K::table(world), Arc::new(object));
    table.mark_whole();
    K::change(if removed {
        table.remove(&object);
        Delta { old: Some(object), new: None }
    } else {
        Delta { old: table.apply(object.clone(), now), new: Some(object) }
    })
}

fn named(name: &str) -> Scope {
    Scope { field_selector: format!("metadata.name={name}"), ..Scope::default() }
}

fn typed(type_: &str) -> Scope {
    Scope { field_selector: format!("type={type_}"), ..Scope::default() }
}

fn within(namespace: &str) -> Scope {
    Scope { namespace: namespace.to_owned(), ..Scope::default() }
}

fn apiserver_identities() -> Scope {
    Scope {
        label_selector: "apiserver.kubernetes.io/identity=kube-apiserver".to_owned(),
        ..within("kube-system")
    }
}

fn owner<K: Resource>(object: &K) -> Vec<String> {
    let meta = object.metadata();
    let owner = controller_of(meta).map_or("", |owner| &owner.uid);
    vec![owned_by(namespace_of(meta), owner)]
}

/// Where [`OWNER`] keeps what an owner controls in its namespace. A reference from another namespace names nobody: its
/// author could otherwise add pods to a set that is not his.
pub fn owned_by(namespace: &str, uid: &str) -> String {
    format!("{namespace}/{uid}")
}

/// Where [`OWNER`] keeps the objects of a namespace that nobody controls.
pub fn orphans_of(namespace: &str) -> String {
    owned_by(namespace, "")
}

fn node(pod: &Pod) -> Vec<String> {
    vec![crate::pod::node_name(pod).to_owned()]
}

fn claims(pod: &Pod) -> Vec<String> {
    let namespace = namespace_of(&pod.metadata);
    let names = crate::pod::names_of_claims(pod);
    names.into_iter().map(|name| ObjectKey::new(namespace, name).to_string()).collect()
}

fn ended(pod: &Pod) -> Vec<String> {
    (crate::pod::is_terminated(pod) && !is_deleting(&pod.metadata)).then(String::new).into_iter().collect()
}

fn unready(node: &Node) -> Vec<String> {
    (!crate::node::is_ready(node)).then(String::new).into_iter().collect()
}

fn counted(pod: &Pod) -> Vec<String> {
    if !crate::object::has_finalizer(&pod.metadata, JOB_TRACKING_FINALIZER) {
        return Vec::new();
    }
    let namespace = namespace_of(&pod.metadata);
    match controller_of(&pod.metadata) {
        None => vec![format!("{namespace}/")],
        Some(owner) if owner.kind == "Job" => vec![format!("{namespace}/{}", owner.name)],
        Some(_) => Vec::new(),
    }
}

fn selects(service: &Service) -> Vec<String> {
    let first = service.spec.as_ref().and_then(|spec| spec.selector.as_ref()?.first_key_value());
    first.iter().map(|(name, value)| label_pair(namespace_of(&service.metadata), name, value)).collect()
}

fn service(slice: &EndpointSlice) -> Vec<String> {
    let name = crate::object::label(&slice.metadata, "kubernetes.io/service-name");
    name.map(|name| format!("{}/{name}", namespace_of(&slice.metadata))).into_iter().collect()
}

fn claimed_volume(claim: &PersistentVolumeClaim) -> Vec<String> {
    vec![crate::volume::volume_name(claim).to_owned()]
}

fn reserving_claim(volume: &PersistentVolume) -> Vec<String> {
    vec![crate::volume::reservation(volume).map(|(key, _)| key.to_string()).unwrap_or_default()]
}

fn attached_node(attachment: &VolumeAttachment) -> Vec<String> {
    vec![attachment.spec.node_name.clone()]
}

fn attached_volume(attachment: &VolumeAttachment) -> Vec<String> {
    attachment.spec.source.persistent_volume_name.iter().cloned().collect()
}

fn consumers(claim: &ResourceClaim) -> Vec<String> {
    crate::device::consumers(claim).iter().map(|consumer| consumer.uid.clone()).collect()
}

fn pool(slice: &ResourceSlice) -> Vec<String> {
    vec![crate::device::pool_of_slice(slice)]
}

fn allocated_pools(claim: &ResourceClaim) -> Vec<String> {
    crate::device::allocated(claim).iter().map(crate::device::pool_of_device).collect()
}

fn pod_group(pod: &Pod) -> Vec<String> {
    crate::pod::group_of(pod).iter().map(ToString::to_string).collect()
}

fn device_claims(pod: &Pod) -> Vec<String> {
    let claims = pod.spec.iter().flat_map(|spec| spec.resource_claims.iter().flatten());
    let names =
        claims.flat_map(|claim| claim.resource_claim_name.iter().chain(&claim.resource_claim_template_name));
    names.map(|name| ObjectKey::new(namespace_of(&pod.metadata), name).to_string()).collect()
}

fn disk(volume: &PersistentVolume) -> Vec<String> {
    crate::disk::of_volume(volume).into_iter().collect()
}

fn inline_disks(pod: &Pod) -> Vec<String> {
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    volumes.filter_map(crate::disk::of_inline_volume).collect()
}
