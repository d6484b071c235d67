//! Re-exports the paths that released programs import.

pub(crate) mod cache;
pub(crate) mod calls;
pub(crate) mod conversion;
pub(crate) mod egress;
pub(crate) mod encoding;
mod plugin;
pub(crate) mod rendering;
pub mod verbs;
pub(crate) mod writes;

pub use balsa_kinds::{custom, warnings};
pub use balsa_schema::{self as schema, error, protobuf};

// These types, or those that hold them, were released with traits that their private fields no longer imply.
impl std::panic::UnwindSafe for crate::egress::Egress {}
impl std::panic::RefUnwindSafe for crate::egress::Egress {}
impl std::panic::UnwindSafe for crate::authn::TokenKeys {}
impl std::panic::RefUnwindSafe for crate::authn::TokenKeys {}
impl std::panic::UnwindSafe for crate::cache::kept_item::KeptItem {}
impl std::panic::RefUnwindSafe for crate::cache::kept_item::KeptItem {}

pub mod cel {
    pub use balsa_cel::*;
    pub use balsa_kinds::custom::rules;
}

pub mod kinds {
    pub use balsa_kinds::check;
    pub use balsa_kinds::kinds::*;
}

pub mod table {
    pub use balsa_kinds::rows::*;
    pub use balsa_kinds::table::*;
}

pub(crate) mod admission {
    pub use super::plugin::Plugin;
    pub use balsa_kinds::policy::{policy_complaints, webhook_complaints};
}

pub(crate) mod aggregation {
    pub use crate::backends::aggregated::{Aggregated, Documents};
    pub use crate::backends::backend::{Backend, ServicePort};
    pub use crate::outbound::AggregationConfig;
    pub use balsa_kinds::priority;
}

pub(crate) mod authn {
    pub use crate::request::service_account_groups;
}

pub(crate) mod flags {
    pub use crate::timing::Timing;
}

pub(crate) mod flowcontrol {
    pub use crate::request::is_reading;
    pub use balsa_kinds::flow::{hand, objects};
}

pub(crate) mod http {
    pub use crate::server::{front, serve, tls};
    pub use crate::{body, negotiate, query};
}

pub(crate) mod resource {
    pub use crate::request::is_connect;
}

pub(crate) mod metrics {
    pub use crate::scrape::{Form, Metrics};
}

pub(crate) mod pipeline {
    pub use super::writes::{Written, decode};
    pub use crate::conversion as versions;
    pub use crate::operations::reviews;
    pub use balsa_kinds::meta;
}

pub(crate) mod proxy {
    pub use crate::outbound::headers::forget_origins;
    pub use crate::outbound::kubelets::{Kubelets, KubeletsError};
    pub use crate::outbound::probe::healthz;
}

pub(crate) mod registry {
    pub use super::egress::compile;
    pub use crate::definitions::Keeper;
    pub use balsa_kinds::custom::termination::mark_terminating;
}
