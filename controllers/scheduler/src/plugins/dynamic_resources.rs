//! DynamicResources: a pod goes where its resource claims have devices, or can get them.
//!
//! It is bound when the watch shows each claim allocated and reserved for it, and the binding conditions of the devices
//! are true. As in stock, no pod is preempted for its devices.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_controller_runtime::object::revision_of;
use balsa_machinery::node_affinity::selects;
use k8s_openapi::api::resource::v1::ResourceClaim;
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::devices::{Budget, Grant, Hold, Miss, PodClaims, Progress, allocation, claim_name};
use crate::facts::{NodeInfo, PodFacts};
use crate::limits::WAIT_MAX;
use crate::parse::{decode, ensure};
use crate::plugin::{Cause, Event, Filter, Plugin, Prepared, Rejection, Verdict, Wait, require, scaled};
use crate::snapshot::{Assumption, Snapshot};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Args {
    filter_timeout: Option<String>,
    binding_timeout: Option<String>,
}

struct DynamicResources {
    filter_timeout: Option<Duration>,
    binding_timeout: Duration,
}

struct State<'a> {
    pod: &'a PodFacts,
    claims: PodClaims<'a>,
    budget: Budget,
    error: OnceCell<String>,
    /// The position of an allocated claim that no other pod uses, and whose release would open a node.
    idle: Cell<Option<usize>>,
}

/// The claim for extended resources from an earlier attempt. It was made for one node, so it must go before the next.
struct Leftover<'a>(&'a Arc<ResourceClaim>);

pub fn build(args: Value) -> Built {
    let args: Args = decode(args)?;
    let read = |name: &str, given: Option<String>, default| {
        let parsed = duration::parse(given.as_deref().unwrap_or(default));
        parsed.map(|timeout| timeout.min(WAIT_MAX)).map_err(|error| format!("{name}: {error}"))
    };
    let filter_timeout =
        Some(read("filterTimeout", args.filter_timeout, "10s")?).filter(|timeout| !timeout.is_zero());
    let binding_timeout = read("bindingTimeout", args.binding_timeout, "10m")?;
    ensure(binding_timeout >= Duration::from_secs(1), "bindingTimeout must be at least 1s")?;
    Ok(Arc::new(DynamicResources { filter_timeout, binding_timeout }))
}

impl Plugin for DynamicResources {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let claims = PodClaims::new(pod, &snapshot.devices)?;
        if let Some(claim) = snapshot.devices.claims.extended_claim_of(pod) {
            return Ok(Some(Box::new(Leftover(claim))));
        }
        if claims.is_empty() {
            return Ok(None);
        }
        let budget = Budget::new(self.filter_timeout);
        Ok(Some(Box::new(State { pod, claims, budget, error: OnceCell::new(), idle: Cell::new(None) })))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let claims = PodClaims::new(pod, &snapshot.devices).ok().filter(PodClaims::has_alternatives)?;
        let budget = Budget::new(self.filter_timeout);
        scaled(nodes.iter().map(|node| claims.rate(node, &budget).unwrap_or(0)).collect())
    }

    fn reserve(
        &self,
        pod: &PodFacts,
        node: &NodeInfo,
        snapshot: &Snapshot,
    ) -> Result<Vec<Assumption>, String> {
        match PodClaims::new(pod, &snapshot.devices)?.into_grants(node) {
            Ok(grants) => Ok(grants.into_iter().map(|grant| Assumption::Devices(Arc::new(grant))).collect()),
            Err(Miss::Node(reason)) => Err(reason.into()),
            Err(Miss::Error(error)) => Err(error),
        }
    }

    fn pre_bind(&self, pod: &PodFacts, _: &NodeInfo, snapshot: &Snapshot) -> Result<Option<Wait>, String> {
        let mut are_ready = true;
        for hold in snapshot.devices.claims.holds_of(&pod.uid) {
            are_ready &= is_ready(hold, snapshot)?;
        }
        Ok((!are_ready).then_some(Wait { timeout: self.binding_timeout, overdue: "device binding timeout" }))
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::Devices, Cause::DeviceClass]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        let Event::Devices(Some(claim)) = event else { return true };
        let mut entries = pod.spec().resource_claims.iter().flatten();
        claim.namespace == pod.key.namespace
            && entries.any(|entry| claim_name(pod, entry) == Ok(Some(&claim.name)))
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        require(self.error.get().is_none(), "node(s) were skipped after an error")?;
        self.claims.rate(node, &self.budget).map_err(|miss| match miss {
            Miss::Node(reason) => Rejection::lasting(reason),
            Miss::Error(error) => Rejection::lasting(self.error.get_or_init(|| error).clone()),
        })?;
        let mut unavailable = self.claims.allocated.iter().enumerate().filter(|(_, grant)| {
            !selects(grant.allocation.node_selector.as_ref(), node.candidate())
                || allocation::is_prepared(&grant.claim).is_err()
        });
        let Some((first, _)) = unavailable.clone().next() else { return Ok(()) };
        if unavailable.all(|(_, grant)| self.is_idle(grant)) {
            self.idle.set(Some(first));
        }
        Err(Rejection::lasting("resourceclaim not available on the node"))
    }

    fn error(&self) -> Option<String> {
        self.error.get().cloned()
    }

    fn post_filter(&self) -> Option<(&'static str, Option<Grant>)> {
        Some(match self.idle.get() {
            Some(at) => {
                ("deallocation of ResourceClaim completed", Some(Grant::of(&self.claims.allocated[at].claim)))
            }
            None => ("still not schedulable", None),
        })
    }
}

impl State<'_> {
    fn is_idle(&self, grant: &Grant) -> bool {
        !grant.is_new && allocation::consumers(&grant.claim).iter().all(|user| *user.uid == *self.pod.uid)
    }
}

impl Filter for Leftover<'_> {
    fn check(&self, _: &NodeInfo) -> Verdict {
        Err(Rejection::lasting("cannot schedule extended resource claim"))
    }

    fn post_filter(&self) -> Option<(&'static str, Option<Grant>)> {
        Some(("deletion of ResourceClaim completed", Some(Grant::of(self.0))))
    }
}

fn is_ready(Hold { pod, grant, progress }: &Hold, snapshot: &Snapshot) -> Result<bool, String> {
    let Progress::Written { revision } = *progress else { return Ok(false) };
    let Some(claim) = snapshot.devices.claims.get(&grant.key) else {
        // The watch may not show a claim yet that the write has created.
        return ensure(grant.mappings.is_some(), format!("claim {} got deleted in the meantime", grant.key))
            .map(|()| false);
    };
    if revision_of(&claim.metadata) < revision {
        return Ok(false);
    }
    let is_ours = allocation::is_reserved_for(claim, &pod.uid)
        && allocation::of(claim).is_some_and(|present| allocation::is_same(present, &grant.allocation));
    ensure(is_ours, format!("claim {} got deallocated elsewhere in the meantime", grant.key))?;
    allocation::is_prepared(claim)
}
