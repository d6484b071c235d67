//! Tells the API server which controller writes, and which revision it acts on. Other servers ignore the headers.

use balsa_machinery::history::{ACTOR_HEADER, CAUSE_HEADER};
use http::{HeaderMap, HeaderValue};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cause {
    pub actor: &'static str,
    pub revision: Option<u64>,
}

tokio::task_local! {
    static CAUSE: Cause;
}

impl Cause {
    /// The actor acts on this version of an object.
    pub fn new(actor: &'static str, object: &ObjectMeta) -> Self {
        Self { actor, revision: object.resource_version.as_ref().and_then(|version| version.parse().ok()) }
    }

    /// Applies to all requests of `work`, but not to those of tasks that it spawns.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CAUSE.scope(self, work)
    }
}

pub(crate) fn add_headers(headers: &mut HeaderMap) {
    let Ok(cause) = CAUSE.try_with(|cause| *cause) else { return };
    if let Ok(actor) = HeaderValue::from_str(cause.actor) {
        headers.insert(ACTOR_HEADER, actor);
    }
    if let Some(revision) = cause.revision {
        headers.insert(CAUSE_HEADER, revision.into());
    }
}
