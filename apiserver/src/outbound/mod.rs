//! Holds the settings and helpers for requests to kubelets, components and aggregated API servers.

pub(crate) mod headers;
pub(crate) mod kubelets;
pub(crate) mod probe;
pub(crate) mod tunnel;

use crate::authn::RequestHeaders;
use crate::pki::ServingFiles;

/// How API servers behind this one are reached.
#[derive(Clone)]
pub struct AggregationConfig {
    /// What is shown to them. Without it they cannot know who asks.
    pub identity: Option<ServingFiles>,
    pub routes_to_endpoints: bool,
    pub rejects_redirects: bool,
    /// Proxies in front of this server; this server is one to those behind it.
    pub request_headers: Option<RequestHeaders>,
}
