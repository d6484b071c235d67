//! `pods/eviction`: a delete that asks the pod's disruption budget first.
//!
//! Pods that end anyway (finished, pending, being deleted) need no budget. For all others the one budget that selects the pod
//! has to allow it. What is allowed is taken from the budget's status in a guarded write *before* the pod is
//! deleted, so that two evictions never use the same allowance. Admission sees the creation of an Eviction and no
//! DELETE, so nothing refuses the request after the budget is spent. Source: Kubernetes 1.36, the eviction subresource.

mod budget;

use std::sync::Arc;

use balsa_kinds::{kinds, meta};
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::delete::{self, Admission};
use super::list::{ListOptions, list};
use super::select::Selection;
use crate::admission::{self, Operation};
use crate::cache::ApiObject;
use crate::limits;
use crate::pipeline::change::{Aspect, Change, Ownership, Seen};
use crate::pipeline::{Api, Target, Writer, new_object};
use crate::request::DeleteOptions;

const UNSAFE_DELETION: &str = "ignoreStoreReadErrorWithClusterBreakingPotential";

pub async fn evict(api: &Api, target: &Target, writer: &Writer, eviction: &Value) -> Result<(), ApiError> {
    new_object::settle_namespace(target, &mut eviction.clone())?;
    if meta::text(eviction, "name") != target.name {
        return Err(ApiError::bad_request("name in URL does not match name in Eviction object"));
    }
    if eviction["deleteOptions"][UNSAFE_DELETION] == true {
        let detail = "can not be set for pod eviction, try after removing the option";
        let error = FieldError::invalid(format!("deleteOptions.{UNSAFE_DELETION}"), true, detail);
        return Err(ApiError::invalid(&GroupKind::new("policy", "Eviction"), &target.name, vec![error]));
    }
    // The options travel in the body, over REST and over gRPC.
    let writer =
        &Writer { dry_run: writer.dry_run || !options_of(eviction)?.dry_run.is_empty(), ..writer.clone() };
    let options = options_of(&admit(api, target, writer, eviction).await?)?;
    let writer = &Writer { dry_run: writer.dry_run || !options.dry_run.is_empty(), ..writer.clone() };
    let pod = Target { subresource: String::new(), ..target.clone() };
    Eviction { api, pod, writer, options }.run().await
}

fn options_of(eviction: &Value) -> Result<DeleteOptions, ApiError> {
    let options: DeleteOptions = match &eviction["deleteOptions"] {
        Value::Null => DeleteOptions::default(),
        options => serde_json::from_value(options.clone())
            .map_err(|error| ApiError::bad_request(format!("unable to decode delete options: {error}")))?,
    };
    options.check().map(|()| options)
}

/// The eviction as policies and webhooks leave it.
async fn admit(api: &Api, target: &Target, writer: &Writer, eviction: &Value) -> Result<Value, ApiError> {
    let context = api.admission_context(Operation::Create, target, writer);
    admission::admit(&context, &mut eviction.clone(), None).await?;
    api.admit_body(&context, eviction).await
}

struct Eviction<'a> {
    api: &'a Api,
    pod: Target,
    writer: &'a Writer,
    options: DeleteOptions,
}

impl Eviction<'_> {
    async fn run(&self) -> Result<(), ApiError> {
        let Some(pod) = self.remove_if_unprotected().await? else { return Ok(()) };
        let budgets = self.budgets(&pod).await?;
        let budget = match budgets.as_slice() {
            [] => return self.remove(None).await,
            [one] => one,
            [_, _, ..] => return Err(budget::more_than_one()),
        };
        if budget::spares(&pod.value(), &budget.value()) {
            // Only the pod as it was seen: it may have become healthy since.
            return match self.remove(Some(pod.revision)).await {
                Err(error) if error.is_conflict() && !self.is_pinned() => {
                    Err(budget::being_processed(&budget.name))
                }
                outcome => outcome,
            };
        }
        self.spend(&budget.name).await?;
        self.remove(None).await
    }

    /// Removes a pod that needs no budget; gives back one that does.
    async fn remove_if_unprotected(&self) -> Result<Option<Arc<ApiObject>>, ApiError> {
        let mut attempts = 1..limits::EVICTION_ATTEMPTS;
        loop {
            let pod = self.api.read_object(&self.pod).await?;
            let seen = match budget::need(&pod.value()) {
                budget::Need::Budget => return Ok(Some(pod)),
                budget::Need::Unchanged => Some(pod.revision),
                budget::Need::Nothing => None,
            };
            match self.remove(seen).await {
                Err(error) if error.is_conflict() && !self.is_pinned() && attempts.next().is_some() => {
                    tokio::time::sleep(limits::EVICTION_PAUSE).await;
                }
                outcome => return outcome.map(|()| None),
            }
        }
    }

    /// The client itself said which revision it means.
    fn is_pinned(&self) -> bool {
        self.options.preconditions.resource_version.is_some()
    }

    /// The budgets of the namespace, as the store has them now, that select the pod.
    async fn budgets(&self, pod: &ApiObject) -> Result<Vec<Arc<ApiObject>>, ApiError> {
        let all = Selection::everything(&self.pod.namespace);
        let listed = list(self.api, &self.budget("")?, &all, &ListOptions::default()).await?;
        let selects = |budget: &Arc<ApiObject>| budget::selects(&budget.value(), pod.labels());
        Ok(listed.items.into_iter().filter(selects).collect())
    }

    fn budget(&self, name: &str) -> Result<Target, ApiError> {
        let kind = kinds::lookup_resource("policy", "poddisruptionbudgets")
            .ok_or_else(|| ApiError::internal("the table of kinds has no disruption budgets"))?;
        let namespace = self.pod.namespace.clone();
        Ok(Target { kind: kind.clone(), namespace, name: name.to_owned(), subresource: "status".to_owned() })
    }

    /// Takes one disruption from the budget, or says why there is none.
    async fn spend(&self, name: &str) -> Result<(), ApiError> {
        let target = self.budget(name)?;
        let writer = Writer { dry_run: self.writer.dry_run, ..Writer::apiserver() };
        let change = Change::tracked(&target, &writer, Aspect::Status);
        let mut attempts = 1..limits::EVICTION_ATTEMPTS;
        loop {
            let spent =
                change.commit(self.api, |_, old| budget::spent(old, &self.pod.name, Timestamp::now()));
            match spent.await {
                // Many evictions at once write to the same budget.
                Err(error) if error.is_conflict() && attempts.next().is_some() => {
                    tokio::time::sleep(limits::EVICTION_PAUSE).await;
                }
                outcome => return outcome.map(drop),
            }
        }
    }

    /// Says in the pod why it goes, and deletes it. `seen`: only if it is still at this revision.
    async fn remove(&self, seen: Option<u64>) -> Result<(), ApiError> {
        let mut options = self.options.clone();
        let pinned = &mut options.preconditions.resource_version;
        *pinned = pinned.take().or(seen.map(|revision| revision.to_string()));
        if !self.writer.dry_run {
            let marked = self.mark(&options).await?;
            if let Some(pinned) = &mut options.preconditions.resource_version {
                *pinned = marked.revision.to_string();
            }
        }
        delete::run(self.api, &self.pod, self.writer, &options, Admission::Done).await.map(drop)
    }

    async fn mark(&self, options: &DeleteOptions) -> Result<Arc<ApiObject>, ApiError> {
        let target = Target { subresource: "status".to_owned(), ..self.pod.clone() };
        let writer = Writer::apiserver();
        let change = Change {
            target: &target,
            writer: &writer,
            aspect: Aspect::Exact,
            ownership: Ownership::Done,
            seen: Seen::Body,
        };
        let modify = |base: &ApiObject, old: &Value| {
            check_preconditions(options, base)?;
            Ok(disrupted(old, Timestamp::now()))
        };
        change.commit(self.api, modify).await
    }
}

fn check_preconditions(options: &DeleteOptions, pod: &ApiObject) -> Result<(), ApiError> {
    let conflict = |why: &str| ApiError::conflict(&GroupResource::new("", "Pod"), &pod.name, why);
    let differs = |wanted: &Option<String>, found: &str| {
        wanted.clone().filter(|wanted| !wanted.is_empty() && wanted != found)
    };
    if let Some(uid) = differs(&options.preconditions.uid, &pod.uid) {
        return Err(conflict(&format!(
            "the UID in the precondition ({uid}) does not match the UID in record ({}). The object might have been \
             deleted and then recreated",
            pod.uid
        )));
    }
    let found = pod.revision.to_string();
    if let Some(version) = differs(&options.preconditions.resource_version, &found) {
        return Err(conflict(&format!(
            "the ResourceVersion in the precondition ({version}) does not match the ResourceVersion in record \
             ({found}). The object might have been modified"
        )));
    }
    Ok(())
}

/// The pod with the condition that tells its controller why it goes.
fn disrupted(pod: &Value, now: Timestamp) -> Value {
    let condition = json!({
        "type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI", "message": "Eviction API: evicting",
    });
    let mut new = pod.clone();
    kinds::pod::set_condition(&mut new, condition, &meta::format_time(now));
    new
}
