//! Follows a change back to the person or event that led to it.
//!
//! A controller's cause names the version of the object that it reconciled. That version is often only a status update, so the
//! next link is the last change up to it that gave the controller something to do. Revisions fall along a chain, so it ends.

use anyhow::Result;
use balsa_machinery::chaos::LAST_FAULT;
use balsa_machinery::history::{Change, ChangeList, ChangeType, Subject};
use serde::Serialize;
use serde_json::Value;

use crate::cluster::{Cluster, Query, unless, without_status};
use crate::difference;
use crate::output::begins_deletion;
use crate::resources::{Resources, items, text};

const LINKS_MAX: usize = 16;
/// The caller may not read it, or the archive does not have it.
const HIDDEN: [u16; 2] = [403, 410];

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Chain {
    /// From the effect to its first cause.
    pub links: Vec<Link>,
    /// The last link has a cause that is too old, or that the caller may not read.
    pub is_cut_short: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Link {
    pub change: Change,
    /// The writer of the link before named no cause, and this is the last change of its object's owner.
    pub is_inferred: bool,
    /// The object's status gives this reason for the change.
    pub evidence: Option<String>,
}

enum Next {
    Root,
    Hidden,
    Recorded(Change),
    Inferred(Change),
}

pub struct Search<'a> {
    pub cluster: &'a Cluster,
    pub resources: &'a Resources,
}

impl Search<'_> {
    pub async fn chain(&self, first: Change) -> Result<Chain> {
        let (mut chain, mut next) = (Chain::default(), Next::Recorded(first));
        loop {
            let (change, is_inferred) = match next {
                Next::Root => return Ok(chain),
                Next::Recorded(change) if chain.links.len() < LINKS_MAX => (change, false),
                Next::Inferred(change) if chain.links.len() < LINKS_MAX => (change, true),
                Next::Hidden | Next::Recorded(_) | Next::Inferred(_) => {
                    return Ok(Chain { is_cut_short: true, ..chain });
                }
            };
            next = match change.origin.cause {
                Some(revision) => self.recorded(&change, revision).await?,
                None => self.inferred(&change).await?,
            };
            chain.links.push(Link { evidence: evidence(&change), change, is_inferred });
        }
    }

    async fn recorded(&self, effect: &Change, revision: u64) -> Result<Next> {
        let query = vec![("revision", revision.to_string())];
        let found =
            unless(&HIDDEN, self.cluster.changes(&self.cluster.namespace, &query, 1, |_| true).await)?;
        let Some(cause) = found.and_then(|mut list| list.items.pop()) else { return Ok(Next::Hidden) };
        // The controller acted on the object's own state, such as a node's silence.
        if cause.object == effect.object {
            return Ok(Next::Root);
        }
        let matters = if cause.object.kind == "Node" && cause.object.group.is_empty() {
            evicts_pods
        } else {
            is_decision
        };
        Ok(self.last(&cause.object, revision, matters).await?.map_or(Next::Hidden, Next::Recorded))
    }

    /// Applies only to the garbage collector and to the user who created the object. Others have reasons of their own.
    async fn inferred(&self, effect: &Change) -> Result<Next> {
        let is_collector = effect.origin.actor == "garbage-collector-controller"
            || effect.origin.user.ends_with(":generic-garbage-collector");
        let mut owners = items(&content(effect)["metadata"]["ownerReferences"]);
        let Some(reference) = owners.find(|owner| is_collector || owner["controller"] == true) else {
            return Ok(Next::Root);
        };
        if !is_collector {
            let creation = self
                .last(&effect.object, effect.revision, |change| change.change_type == ChangeType::Created)
                .await?;
            if effect.origin.user.is_empty()
                || creation.is_none_or(|creation| creation.origin.user != effect.origin.user)
            {
                return Ok(Next::Root);
            }
        }
        let Ok(owner) = self.resources.owner(reference, &effect.object.namespace) else {
            return Ok(Next::Hidden);
        };
        let is_of_owner =
            |change: &Change| is_decision(change) && content(change)["metadata"]["uid"] == reference["uid"];
        Ok(self.last(&owner, effect.revision - 1, is_of_owner).await?.map_or(Next::Hidden, Next::Inferred))
    }

    async fn last(
        &self,
        object: &Subject,
        until: u64,
        matters: impl Fn(&Change) -> bool,
    ) -> Result<Option<Change>> {
        let found = last_decision(self.cluster, object, vec![("until", until.to_string())], matters).await;
        Ok(unless(&HIDDEN, found)?.and_then(|mut list| list.items.pop()))
    }
}

/// Finds the last change that `matters`. Of the status updates, which may be thousands, only those of a pod with a `status.reason` are read.
pub async fn last_decision(
    cluster: &Cluster,
    object: &Subject,
    mut query: Query,
    matters: impl Fn(&Change) -> bool,
) -> Result<ChangeList> {
    let has_reason = |change: &Change| content(change)["status"]["reason"].is_string();
    if object.kind != "Pod"
        || !cluster.history(object, query.clone(), 1, |_| true).await?.items.iter().any(has_reason)
    {
        query.push(without_status());
    }
    cluster.history(object, query, 1, matters).await
}

fn content(change: &Change) -> &Value {
    change.after.as_ref().or(change.before.as_ref()).unwrap_or(&Value::Null)
}

/// Whether the change says what should be, rather than reporting progress or completing a deletion.
pub fn is_decision(change: &Change) -> bool {
    let Some(before) = &change.before else { return true };
    if before["metadata"]["deletionTimestamp"].is_string() || change.origin.subresource == "binding" {
        return false;
    }
    // A node sets a pod's `status.reason` when it evicts or rejects it.
    let decides = |field: &difference::Field| {
        !(field.is_below("status") || field.is_below("metadata"))
            || (change.object.kind == "Pod" && field.path == "status.reason")
    };
    change.after.is_none()
        || begins_deletion(change)
        || chaos_fault(change).is_some()
        || difference::of(change).iter().any(decides)
}

/// The fault of an experiment that this change of a pod announces.
pub fn chaos_fault(change: &Change) -> Option<&str> {
    let [before, after] = [change.before.as_ref()?, change.after.as_ref()?]
        .map(|pod| &pod["metadata"]["annotations"][LAST_FAULT]);
    after.as_str().filter(|_| before != after)
}

/// Whether the change gave a node a new `NoExecute` taint.
fn evicts_pods(change: &Change) -> bool {
    let before = &change.before.as_ref().unwrap_or(&Value::Null)["spec"]["taints"];
    items(&content(change)["spec"]["taints"])
        .any(|taint| taint["effect"] == "NoExecute" && !items(before).any(|old| old == taint))
}

fn evidence(change: &Change) -> Option<String> {
    if let Some(fault) = chaos_fault(change) {
        return Some(fault.to_owned());
    }
    let status = &content(change)["status"];
    let condition = |name: &str| items(&status["conditions"]).find(|condition| condition["type"] == name);
    let source = match change.object.kind.as_str() {
        "Pod" if status["reason"].is_string() => status,
        "Pod" => condition("DisruptionTarget").filter(|condition| condition["status"] == "True")?,
        "Node" => condition("Ready").filter(|condition| condition["status"] != "True")?,
        _ => return None,
    };
    Some(format!("{}: {}", text(&source["reason"]), text(&source["message"])))
}

/// It goes by the user alone, so that no client can hide behind a claimed cause. Service accounts outside of `kube-system`
/// count, since they deploy for people.
pub fn is_by_person(change: &Change) -> bool {
    const COMPONENTS: [&str; 6] = [
        "system:apiserver",
        "system:kube-",
        "system:cloud-controller-manager",
        "system:node:",
        "system:serviceaccount:kube-system:",
        "balsa:",
    ];
    !change.origin.impersonator.is_empty()
        || !COMPONENTS.iter().any(|prefix| change.origin.user.starts_with(prefix))
}
