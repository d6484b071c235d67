//! DynamicResources and GangScheduling: a pod that needs devices or a gang stays pending and says why.
//!
//! Placing it like any other pod would start it without its devices, or without the rest of its group.

use std::sync::Arc;

use serde_json::Value;

use super::Built;
use crate::scheduler::config::ensure;
use crate::scheduler::plugin::{Cause, Plugin, Prepared};
use crate::scheduler::snapshot::{PodFacts, Snapshot};

const REMEDY: &str = "or name another scheduler in spec.schedulerName";

struct DynamicResources;

#[derive(Default)]
pub struct GangScheduling;

/// Takes only the defaults, which a file that kube-scheduler wrote spells out.
pub fn dynamic_resources(args: Value) -> Built {
    for (name, value) in args.as_object().into_iter().flatten() {
        let is_default = matches!(
            (name.as_str(), value.as_str()),
            ("filterTimeout", Some("10s")) | ("bindingTimeout", Some("10m0s"))
        );
        ensure(
            is_default,
            format!("{name} is not supported: resource claims are not allocated; leave it out"),
        )?;
    }
    Ok(Arc::new(DynamicResources))
}

impl Plugin for DynamicResources {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        if pod.spec().resource_claims.as_ref().is_none_or(Vec::is_empty) {
            return Ok(None);
        }
        Err(format!(
            "this scheduler does not allocate resource claims; leave out spec.resourceClaims, {REMEDY}"
        ))
    }

    fn causes(&self) -> &'static [Cause] {
        &[]
    }
}

impl Plugin for GangScheduling {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        if pod.spec().scheduling_group.is_none() {
            return Ok(None);
        }
        Err(format!("this scheduler does not place pod groups; leave out spec.schedulingGroup, {REMEDY}"))
    }

    fn causes(&self) -> &'static [Cause] {
        &[]
    }
}
