//! The released World, whose set of tables is fixed. It shares them with its successor.

pub mod action;
pub mod ask;
pub mod feed;
pub mod graph;
pub mod graph_feeds;
pub mod provider;
pub mod settings;

use std::sync::Arc;

use balsa_client::{Resource, Scope};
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

use self::graph::Vertex;
pub use self::graph::{Graph, GraphChange};
use self::settings::Settings;
use crate::reconcile::world as new;
pub use crate::reconcile::world::{
    CLAIM, CONSUMER, COUNTED, DEVICE_CLAIM, DISK, Delta, Disruption, ENDED, Findings, NODE, NamespaceContent,
    OWNER, OwnerFinding, POD_GROUP, POOL, Progress, SELECTS, SERVICE, ScaleFinding, Table, UNREADY, VOLUME,
    findings, memory, orphans_of, owned_by, reads, table,
};
use crate::target::Target;

pub trait Tabled: Resource {
    fn table(world: &World) -> &Table<Self>;
    fn change(delta: Delta<Self>) -> Change;

    fn scopes() -> Vec<Scope> {
        vec![Scope::default()]
    }

    fn trim(&mut self) {
        new::trim::any(self);
    }
}

macro_rules! released_tables {
    ($($kind:ident $field:ident;)*) => {
        pub struct World {
            pub settings: Settings,
            pub clock: fn() -> jiff::Timestamp,
            pub graph: Graph,
            pub findings: Findings,
            pub memory: memory::Memory,
            $(pub $field: Table<$kind>,)*
        }

        impl From<&new::World> for World {
            fn from(world: &new::World) -> Self {
                Self {
                    settings: world.settings.clone().into(),
                    clock: world.clock,
                    graph: Graph { successor: world.clone() },
                    findings: world.findings.clone(),
                    memory: world.memory.clone(),
                    $($field: world.$field.clone(),)*
                }
            }
        }

        impl From<&World> for new::World {
            fn from(world: &World) -> Self {
                Self {
                    settings: world.settings.clone().into(),
                    clock: world.clock,
                    findings: world.findings.clone(),
                    memory: world.memory.clone(),
                    $($field: world.$field.clone(),)*
                    ..world.graph.successor.clone()
                }
            }
        }

        impl World {
            pub fn progress(&self, group: &str, kind: &str) -> Option<&dyn Progress> {
                use k8s_openapi::Resource;
                match (group, kind) {
                    $(($kind::GROUP, $kind::KIND) => self.$field.is_whole().then_some(&self.$field),)*
                    _ => self.graph.successor.progress(group, kind),
                }
            }
        }

        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Source {
            Graph,
            $($kind,)*
        }

        impl Source {
            pub const ALL: &[Source] = &[Source::Graph, $(Source::$kind),*];

            /// Returns `None` for a later kind.
            #[doc(hidden)]
            pub const fn of(source: new::Source) -> Option<Source> {
                match source {
                    new::Source::Graph => Some(Source::Graph),
                    $(new::Source::$kind => Some(Source::$kind),)*
                    _ => None,
                }
            }

            fn successor(self) -> new::Source {
                match self {
                    Source::Graph => new::Source::Graph,
                    $(Source::$kind => new::Source::$kind,)*
                }
            }
        }

        #[derive(Clone, Debug)]
        pub enum Change {
            Graph(GraphChange),
            $($kind(Delta<$kind>),)*
        }

        impl Change {
            pub fn source(&self) -> Source {
                match self {
                    Change::Graph(_) => Source::Graph,
                    $(Change::$kind(_) => Source::$kind,)*
                }
            }

            /// Returns `None` for a later kind.
            #[doc(hidden)]
            pub fn of(change: new::Change) -> Option<Change> {
                if let new::Change::DeviceClass(delta) = change {
                    return Some(DeviceClass::change(delta));
                }
                match change {
                    new::Change::Graph(change) => Some(Change::Graph(change)),
                    $(new::Change::$kind(delta) => Some(Change::$kind(delta)),)*
                    _ => None,
                }
            }
        }

        impl From<Change> for new::Change {
            fn from(change: Change) -> Self {
                match change {
                    Change::Graph(change) => device_class_of(&change).map_or(Self::Graph(change), Self::DeviceClass),
                    $(Change::$kind(delta) => Self::$kind(delta),)*
                }
            }
        }

        $(impl Tabled for $kind {
            fn table(world: &World) -> &Table<Self> {
                &world.$field
            }

            fn change(delta: Delta<Self>) -> Change {
                Change::$kind(delta)
            }

            fn scopes() -> Vec<Scope> {
                <Self as new::Tabled>::scopes()
            }

            fn trim(&mut self) {
                new::Tabled::trim(self);
            }
        })*
    };
}

released_tables! {
    Pod pods;
    Node nodes;
    Namespace namespaces;
    Deployment deployments;
    ReplicaSet replica_sets;
    ReplicationController replication_controllers;
    DaemonSet daemon_sets;
    StatefulSet stateful_sets;
    ControllerRevision controller_revisions;
    Job jobs;
    CronJob cron_jobs;
    Service services;
    Endpoints endpoints;
    EndpointSlice endpoint_slices;
    ServiceAccount service_accounts;
    PersistentVolumeClaim volume_claims;
    PersistentVolume volumes;
    CSIStorageCapacity storage_capacities;
    StorageClass storage_classes;
    CSIDriver csi_drivers;
    VolumeAttachment attachments;
    ResourceClaim resource_claims;
    ResourceClaimTemplate resource_claim_templates;
    HorizontalPodAutoscaler autoscalers;
    ServiceCIDR service_cidrs;
    IPAddress ip_addresses;
    CertificateSigningRequest signing_requests;
    VolumeAttributesClass attributes_classes;
    ResourceQuota resource_quotas;
    ClusterRole cluster_roles;
    PodDisruptionBudget disruption_budgets;
    PodGroup pod_groups;
    ResourceSlice resource_slices;
    DeviceTaintRule device_taint_rules;
    ResourcePoolStatusRequest pool_status_requests;
    ValidatingAdmissionPolicy admission_policies;
    ClusterTrustBundle trust_bundles;
    PodCertificateRequest pod_certificate_requests;
    StorageVersion storage_versions;
    StorageVersionMigration migrations;
    Secret secrets;
    ConfigMap config_maps;
    Lease leases;
}

impl World {
    pub fn new(settings: Settings) -> Self {
        Self::from(&new::World::new(settings.into()))
    }

    pub fn show(&self, kind: &str, json: &[u8], removed: bool, now: jiff::Timestamp) -> Option<Change> {
        Change::of(new::World::from(self).show(kind, json, removed, now)?)
    }

    #[doc(hidden)]
    pub fn successor(&self) -> Arc<new::World> {
        Arc::new(self.into())
    }
}

impl Source {
    pub fn kind(self) -> &'static str {
        self.successor().kind()
    }

    /// The release feeds DeviceClasses together with quotas.
    #[doc(hidden)]
    pub fn successors(sources: &[Source]) -> Vec<new::Source> {
        let classes = sources.contains(&Source::ResourceQuota).then_some(new::Source::DeviceClass);
        sources.iter().map(|source| source.successor()).chain(classes).collect()
    }
}

/// The release reports a changed DeviceClass as a vertex that is its own former state.
impl Tabled for DeviceClass {
    fn table(world: &World) -> &Table<Self> {
        &world.graph.successor.device_classes
    }

    fn change(delta: Delta<Self>) -> Change {
        let class = delta.latest();
        let vertex = Arc::new(Vertex::new(Arc::new(Target::of(class).kind), &class.metadata));
        Change::Graph(GraphChange { old: Some(vertex.clone()), vertex, removed: false })
    }
}

/// Reverses that, as far as a vertex allows.
fn device_class_of(change: &GraphChange) -> Option<Delta<DeviceClass>> {
    let vertex =
        change.old.as_ref().filter(|old| change.is::<DeviceClass>() && Arc::ptr_eq(old, &change.vertex))?;
    let mut class = DeviceClass::default();
    class.metadata.name = Some(vertex.key.name.to_string());
    class.metadata.uid = Some(vertex.uid.clone());
    class.metadata.resource_version = Some(vertex.revision.to_string());
    class.metadata.owner_references = Some(vertex.owners.clone());
    class.metadata.finalizers = Some(vertex.finalizers.clone());
    Some(Delta { old: None, new: Some(Arc::new(class)) })
}
