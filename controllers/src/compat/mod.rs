//! Keeps the paths that released programs import.

use balsa_base::flags::kubernetes::{Feature, Features};
pub use balsa_controller_runtime::recorder::Recorder;
pub use balsa_controller_runtime::world::settings;
pub use balsa_controller_runtime::{act, driver, error, health, world};
pub use balsa_scheduler::{self as scheduler, SchedulerArgs, SchedulerConfig, run_scheduler};

pub use crate::cleanup::{garbage, namespace, pod_garbage, storage_migration, storage_version_garbage};
pub use crate::identity::{
    cluster_role_aggregation, pod_certificate_cleaner, root_ca, serviceaccount, trust_bundle,
};
pub use crate::network::{endpoints, endpointslice, endpointslice_mirroring, node_ipam, service_cidr};
pub use crate::nodes::{
    device_taint_eviction, node_lifecycle, node_ttl, pool_status, resourceclaim, taint_eviction,
};
pub use crate::policy::{disruption, policy_status, resourcequota};
pub use crate::storage::{
    attach_detach, ephemeral_volume, selinux_warning, volume_binder, volume_expander, volume_protection,
};
pub use crate::workloads::{cronjob, daemonset, podgroup_protection, statefulset, ttl_after_finished};

impl crate::registry::Entry {
    /// Returns the gate that this controller needs, if it is off.
    pub fn closed_gate(&self, features: Features) -> Option<Feature> {
        self.missing_gate(features)?.try_into().ok()
    }
}

pub mod autoscaler {
    pub use crate::workloads::autoscaler::*;
    pub use balsa_controller_runtime::flags::autoscaler::AutoscalerFlags;
}

pub mod deployment {
    pub use crate::percent::scaled;
    pub use crate::workloads::deployment::*;
}

pub mod job {
    pub use crate::workloads::job::*;
    pub use balsa_controller_runtime::names::JOB_TRACKING_FINALIZER as TRACKING;
}

pub mod replicaset {
    pub use crate::workloads::replicaset::*;

    pub fn plan(
        world: &super::world::World,
        key: &balsa_client::ObjectKey,
        now: jiff::Timestamp,
    ) -> Vec<super::action::Action> {
        (CONTROLLER.plan)(world, key, now)
    }
}

pub mod local_volume {
    pub use crate::storage::local_volume::*;
    pub use balsa_controller_runtime::volume::{node_of_capacity, node_of_volume};
}

pub mod bootstrap_token {
    pub use crate::identity::bootstrap_token::*;
    pub use balsa_controller_runtime::names::BOOTSTRAP_TOKEN_TYPE as SECRET_TYPE;
}

pub mod certificates {
    pub use crate::identity::certificates::*;
    pub use balsa_controller_runtime::world::settings::Signing;
}

pub mod legacy_token {
    pub use crate::identity::legacy_token::*;
    pub use balsa_controller_runtime::names::LEGACY_TOKEN_CONFIG_MAP as TRACKING;
}

pub mod token_secret {
    pub use crate::identity::token_secret::*;
    pub use balsa_controller_runtime::{
        names::SERVICE_ACCOUNT_TOKEN_TYPE as SECRET_TYPE, token_key::TokenKey,
    };
}

pub mod action {
    pub use balsa_controller_runtime::target::{Deletion, KindRef, OwnerId, Target};
    pub use balsa_controller_runtime::world::action::*;
}

pub mod ask {
    pub use balsa_controller_runtime::questions::{IfGone, OwnerExists, StillAlive};
    pub use balsa_controller_runtime::world::ask::*;
}

pub(crate) mod args {
    pub use balsa_controller_runtime::election::ElectionArgs;
    pub use balsa_controller_runtime::flags::{CONTROLLERS_PORT, SCHEDULER_PORT};
    pub use balsa_controller_runtime::health::flags::HealthArgs;
    pub use balsa_scheduler::{SchedulerArgs, SchedulerConfig};
}

pub(crate) mod cloud {
    pub use balsa_controller_runtime::local_provider::{AddressRange, Local};
    pub use balsa_controller_runtime::service::claimant;
    pub use balsa_controller_runtime::world::provider::{
        Balancer, Cloud, Instance, Power, Provider, Refusals, Route,
    };

    pub use crate::args::cloud::{CloudArgs, PORT};
    pub use crate::registry::CLOUD_ENTRIES as ENTRIES;
}

pub(crate) mod limits {
    pub use balsa_base::listener::ACCEPT_RETRY;
    pub use balsa_controller_runtime::limits::{OWNERS_REMEMBERED as ABSENT_OWNERS_REMEMBERED, *};
    pub use balsa_scheduler::WRITES_IN_FLIGHT as BINDINGS_IN_FLIGHT;
}

pub mod catalog {
    pub use crate::registry::*;
}

pub mod run {
    pub use crate::manager::*;
    pub use balsa_controller_runtime::election::{LeaderElection, lead};
    pub use balsa_controller_runtime::health::open;
}
