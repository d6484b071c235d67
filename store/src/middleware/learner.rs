//! A learner serves its status, a snapshot, and serializable reads. Everything else is refused.
//!
//! Only the message shows whether a read is serializable, so [`crate::services::kv`] checks that.

use http::HeaderMap;

use super::filter::Filter;
use crate::context::MemberContext;
use crate::error::Error;

const SERVED: &[&str] = &[
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Maintenance/Snapshot",
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
];

#[derive(Clone)]
pub struct LearnerFilter {
    pub context: MemberContext,
}

impl Filter for LearnerFilter {
    fn refusal(&self, path: &str, _: &HeaderMap) -> Option<Error> {
        (self.context.is_learner() && !SERVED.contains(&path)).then_some(Error::NotSupportedForLearner)
    }
}
