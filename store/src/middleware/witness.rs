//! A witness answers calls for its status and health, and refuses all others.

use http::HeaderMap;

use super::filter::Filter;
use crate::error::Error;

const SERVED: &[&str] =
    &["/etcdserverpb.Maintenance/Status", "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"];

#[derive(Clone)]
pub struct WitnessFilter {
    pub is_witness: bool,
}

impl Filter for WitnessFilter {
    fn refusal(&self, path: &str, _: &HeaderMap) -> Option<Error> {
        (self.is_witness && !SERVED.contains(&path)).then_some(Error::NotSupportedForWitness)
    }
}
