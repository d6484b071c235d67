//! Routes that the program around the apiserver serves on its port.
//!
//! A call arrives authenticated, authorized as a non-resource URL, and audited without its bodies. It takes no seat of
//! flow control, because it may be a long poll and may call the API itself.

use std::sync::Arc;

use balsa_schema::error::ApiError;
use bytes::Bytes;
use futures::future::BoxFuture;

use crate::body::Answer;
use crate::request::User;

pub const PREFIX: &str = "/balsa/v1/";
/// Holds a few dozen certificates.
pub const BODY_BYTES: usize = 256 * 1024;

pub struct Call {
    /// The path after [`PREFIX`].
    pub route: String,
    pub user: User,
    pub body: Bytes,
}

pub trait Extension: Send + Sync {
    /// Whether the server answers `metrics.k8s.io` itself while no metrics-server is installed. It is called once, at the start.
    fn enables_metrics_api(&self) -> bool {
        false
    }

    /// The faults that chaos experiments hold against clients. `None` means that chaos is off.
    fn client_faults(&self) -> Option<&balsa_base::client_faults::ClientFaults> {
        None
    }

    /// The future is dropped at shutdown and when the client leaves.
    fn answer(self: Arc<Self>, call: Call) -> BoxFuture<'static, Result<Answer, ApiError>>;

    /// Runs for every request to the server, and refuses a user whose credential is valid but withdrawn.
    fn admit(&self, user: &User) -> Result<(), ApiError>;
}
