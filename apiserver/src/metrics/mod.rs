//! Defines the metrics, with upstream's names and labels.
//!
//! Series are looked up once per request, or once per configuration, never per label.

mod admission;
mod buckets;
mod health;
mod impersonation;
mod peak;
pub(crate) mod process_wide;
mod requests;
mod store;
mod watches;

pub use crate::compat::metrics::*;
pub use admission::{AdmissionMetrics, Rejection, Step, WebhookCall};
pub use buckets::Buckets;
pub use health::HealthMetrics;
pub(crate) use impersonation::ImpersonationMetrics;
pub use peak::InFlight;
pub use requests::{LongRunning, Manner, Outcome, Requests, Subject};
pub use store::{Operation, StoreMetrics};
pub use watches::{Sent, WatchMetrics};
