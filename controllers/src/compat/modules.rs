//! The released module of each controller.

/// Re-exports a controller's module, with the released forms of its constants and of its function `plan`.
macro_rules! released_items {
    ($folder:ident::$module:ident: $($name:ident),* $(; $plan:ident)?) => {
        #[allow(unused_imports, reason = "some modules have no other public items")]
        pub use crate::$folder::$module::*;

        $(pub const $name: crate::compat::driver::Controller = released!(crate::$folder::$module::$name);)*

        $(pub fn $plan(
            world: &crate::compat::world::World,
            key: &balsa_client::ObjectKey,
            now: jiff::Timestamp,
        ) -> Vec<crate::compat::action::Action> {
            (CONTROLLER.plan)(world, key, now)
        })?
    };
}

pub mod attach_detach {
    released_items!(storage::attach_detach: CONTROLLER);
}

pub mod autoscaler {
    pub use balsa_controller_runtime::flags::autoscaler::AutoscalerFlags;
    released_items!(workloads::autoscaler: CONTROLLER);
}

pub mod bootstrap_token {
    pub use balsa_controller_runtime::names::BOOTSTRAP_TOKEN_TYPE as SECRET_TYPE;
    released_items!(identity::bootstrap_token: SIGNER, CLEANER);
}

pub mod certificates {
    pub use balsa_controller_runtime::world::settings::Signing;
    released_items!(identity::certificates: APPROVER, SIGNER, CLEANER);
}

pub mod cluster_role_aggregation {
    released_items!(identity::cluster_role_aggregation: CONTROLLER; plan);
}

pub mod cronjob {
    released_items!(workloads::cronjob: CONTROLLER; plan);
}

pub mod daemonset {
    released_items!(workloads::daemonset: CONTROLLER; plan);
}

pub mod deployment {
    pub use crate::percent::scaled;
    released_items!(workloads::deployment: CONTROLLER; plan);
}

pub mod device_taint_eviction {
    released_items!(nodes::device_taint_eviction: CONTROLLER);
}

pub mod disruption {
    released_items!(policy::disruption: CONTROLLER; plan);
}

pub mod endpoints {
    released_items!(network::endpoints: CONTROLLER; plan);
}

pub mod endpointslice {
    released_items!(network::endpointslice: CONTROLLER; plan);
}

pub mod endpointslice_mirroring {
    released_items!(network::endpointslice_mirroring: CONTROLLER; plan);
}

pub mod ephemeral_volume {
    released_items!(storage::ephemeral_volume: CONTROLLER);
}

pub mod garbage {
    released_items!(cleanup::garbage: CONTROLLER; plan);
}

pub mod job {
    pub use balsa_controller_runtime::names::JOB_TRACKING_FINALIZER as TRACKING;
    released_items!(workloads::job: CONTROLLER; plan);
}

pub mod legacy_token {
    pub use balsa_controller_runtime::names::LEGACY_TOKEN_CONFIG_MAP as TRACKING;
    released_items!(identity::legacy_token: CONTROLLER);
}

pub mod local_volume {
    pub use balsa_controller_runtime::volume::{node_of_capacity, node_of_volume};
    released_items!(storage::local_volume: CONTROLLER);
}

pub mod namespace {
    released_items!(cleanup::namespace: CONTROLLER; plan);
}

pub mod node_ipam {
    released_items!(network::node_ipam: CONTROLLER; plan);
}

pub mod node_lifecycle {
    released_items!(nodes::node_lifecycle: CONTROLLER; plan);
}

pub mod node_ttl {
    released_items!(nodes::node_ttl: CONTROLLER);
}

pub mod pod_certificate_cleaner {
    released_items!(identity::pod_certificate_cleaner: CONTROLLER);
}

pub mod pod_garbage {
    released_items!(cleanup::pod_garbage: CONTROLLER; plan);
}

pub mod podgroup_protection {
    released_items!(workloads::podgroup_protection: CONTROLLER);
}

pub mod policy_status {
    released_items!(policy::policy_status: CONTROLLER);
}

pub mod pool_status {
    released_items!(nodes::pool_status: CONTROLLER);
}

pub mod replicaset {
    released_items!(workloads::replicaset: CONTROLLER, REPLICATION_CONTROLLER; plan);
}

pub mod resourceclaim {
    released_items!(nodes::resourceclaim: CONTROLLER);
}

pub mod resourcequota {
    released_items!(policy::resourcequota: CONTROLLER; plan);
}

pub mod root_ca {
    released_items!(identity::root_ca: CONTROLLER; plan);
}

pub mod selinux_warning {
    pub use crate::compat::run::selinux::export_metric;
    released_items!(storage::selinux_warning: CONTROLLER);
}

pub mod service_cidr {
    released_items!(network::service_cidr: CONTROLLER);
}

pub mod serviceaccount {
    released_items!(identity::serviceaccount: CONTROLLER; plan);
}

pub mod statefulset {
    released_items!(workloads::statefulset: CONTROLLER; plan);
}

pub mod storage_migration {
    released_items!(cleanup::storage_migration: CONTROLLER);
}

pub mod storage_version_garbage {
    released_items!(cleanup::storage_version_garbage: CONTROLLER);
}

pub mod taint_eviction {
    released_items!(nodes::taint_eviction: CONTROLLER; plan);
}

pub mod token_secret {
    pub use balsa_controller_runtime::{
        names::SERVICE_ACCOUNT_TOKEN_TYPE as SECRET_TYPE, token_key::TokenKey,
    };
    released_items!(identity::token_secret: CONTROLLER);
}

pub mod trust_bundle {
    released_items!(identity::trust_bundle: CONTROLLER);
}

pub mod ttl_after_finished {
    released_items!(workloads::ttl_after_finished: CONTROLLER; plan);
}

pub mod volume_binder {
    released_items!(storage::volume_binder: CONTROLLER);
}

pub mod volume_expander {
    released_items!(storage::volume_expander: CONTROLLER);
}

pub mod volume_protection {
    released_items!(storage::volume_protection: CLAIMS, VOLUMES, ATTRIBUTES_CLASSES);
}
