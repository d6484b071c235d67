//! The released settings of the controllers.

use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::Features;
use ipnet::IpNet;

use super::provider::Cloud;
use crate::flags::autoscaler::AutoscalerFlags;
use crate::reconcile::world::settings as new;
pub use crate::reconcile::world::settings::{Files, Signing};
use crate::token_key::TokenKey;

#[derive(Clone, Debug)]
pub struct Settings {
    pub node_monitor_grace_period: Duration,
    pub node_eviction_rate: f32,
    pub secondary_node_eviction_rate: f32,
    pub large_cluster_size_threshold: usize,
    pub unhealthy_zone_threshold: f32,
    pub cluster_cidrs: Vec<IpNet>,
    pub node_cidr_mask_size_ipv4: u8,
    pub node_cidr_mask_size_ipv6: u8,
    pub root_ca_pem: Option<String>,
    pub terminated_pod_gc_threshold: usize,
    pub max_endpoints_per_slice: usize,
    pub node_startup_grace_period: Duration,
    pub service_cidrs: Vec<IpNet>,
    pub token_key: Option<Arc<TokenKey>>,
    pub legacy_token_clean_up_period: Duration,
    pub features: Features,
    pub provisions_volumes: bool,
    pub forces_detach: bool,
    pub cloud: Cloud,
    pub signing: Signing,
    pub autoscaler: AutoscalerFlags,
}

impl Default for Settings {
    fn default() -> Self {
        new::Settings::default().into()
    }
}

macro_rules! conversions {
    ($($field:ident),*) => {
        impl From<new::Settings> for Settings {
            fn from(settings: new::Settings) -> Self {
                Self { cloud: settings.cloud.into(), $($field: settings.$field),* }
            }
        }

        /// Later settings get their defaults.
        impl From<Settings> for new::Settings {
            fn from(settings: Settings) -> Self {
                let mut successor = Self { cloud: settings.cloud.into(), ..Self::default() };
                $(successor.$field = settings.$field;)*
                successor
            }
        }
    };
}

conversions!(
    node_monitor_grace_period,
    node_eviction_rate,
    secondary_node_eviction_rate,
    large_cluster_size_threshold,
    unhealthy_zone_threshold,
    cluster_cidrs,
    node_cidr_mask_size_ipv4,
    node_cidr_mask_size_ipv6,
    root_ca_pem,
    terminated_pod_gc_threshold,
    max_endpoints_per_slice,
    node_startup_grace_period,
    service_cidrs,
    token_key,
    legacy_token_clean_up_period,
    features,
    provisions_volumes,
    forces_detach,
    signing,
    autoscaler
);
