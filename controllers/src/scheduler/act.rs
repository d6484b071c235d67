//! The scheduler's writes: bindings, volumes, conditions, the deletion of victims, and the events about them.
//!
//! Each is guarded by a uid or a resourceVersion, so none can reach an object that the decision did not see.

use std::sync::Arc;

use balsa_proto::client::{
    Client, DeleteOptions, Error, ObjectKey, ObjectRef, Patch, Resource, SubresourceRef,
};
use futures::{StreamExt, stream};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use serde_json::{Value, json};

use super::config::Policy;
use super::limits::{EVICTIONS_IN_FLIGHT, MESSAGE_BYTES, WRITE_TIMEOUT};
use super::preempt;
use super::snapshot::PodFacts;
use super::snapshot::storage::{Assumption, BOUND_BY_CONTROLLER, SELECTED_NODE};
use crate::action::{Note, Severity};
use crate::object::{annotation, api_time, reference_to};
use crate::pod::{DISRUPTION_TARGET, condition};
use crate::recorder::Recorder;

pub struct Write {
    pub pod: Arc<PodFacts>,
    pub step: Step,
}

pub enum Step {
    Reserve(Assumption),
    Bind { node: String },
    Report(Report),
}

/// Why a pod has no node, and what is done about it.
pub struct Report {
    pub reason: &'static str,
    pub message: String,
    pub nominated: Option<String>,
    pub victims: Vec<Arc<PodFacts>>,
}

#[derive(Clone)]
pub struct Actor {
    pub client: Client,
    pub recorder: Recorder,
    pub policy: Arc<Policy>,
}

impl Actor {
    /// The error is a text for the pod's condition.
    pub async fn act(mut self, Write { pod, step }: &Write) -> Result<(), String> {
        let scheduler = self.policy.profile_of(pod).expect("only pods of a profile are queued").name;
        self.recorder = self.recorder.of(scheduler);
        let write = async {
            match step {
                Step::Reserve(assumption) => {
                    self.reserve(assumption).await.map_err(|error| error.to_string())
                }
                Step::Bind { node } => self.bind(pod, node).await,
                Step::Report(report) => {
                    self.report(pod, report, scheduler).await.map_err(|error| error.to_string())
                }
            }
        };
        tokio::time::timeout(WRITE_TIMEOUT, write)
            .await
            .map_err(|_| format!("no answer within {WRITE_TIMEOUT:?}"))?
    }

    async fn reserve(&self, assumption: &Assumption) -> Result<(), Error> {
        match assumption {
            Assumption::Volume { after, .. } => {
                let claim = after.spec.as_ref().map(|spec| &spec.claim_ref);
                let patch = json!({ "metadata": { "annotations": { BOUND_BY_CONTROLLER: "yes" } }, "spec": { "claimRef": claim } });
                self.patch_unchanged(&**after, "", patch).await
            }
            Assumption::Claim { after, .. } => {
                let node = annotation(&after.metadata, SELECTED_NODE);
                self.patch_unchanged(
                    &**after,
                    "",
                    json!({ "metadata": { "annotations": { SELECTED_NODE: node } } }),
                )
                .await
            }
        }
    }

    async fn bind(&self, pod: &PodFacts, node: &str) -> Result<(), String> {
        let binder = self.policy.extenders_for(pod).find(|extender| extender.binds());
        match binder {
            Some(extender) => extender.bind(pod, node).await?,
            None => self.post_binding(pod, node).await.map_err(|error| error.to_string())?,
        }
        self.note(pod, Severity::Normal, "Scheduled", format!("Successfully assigned {} to {node}", pod.key));
        Ok(())
    }

    async fn post_binding(&self, pod: &PodFacts, node: &str) -> Result<(), Error> {
        let target = SubresourceRef {
            version: "v1".to_owned(),
            resource: "pods".to_owned(),
            namespace: pod.key.namespace.clone(),
            name: pod.key.name.clone(),
            subresource: "binding".to_owned(),
            ..SubresourceRef::default()
        };
        let meta = json!({ "namespace": pod.key.namespace, "name": pod.key.name, "uid": pod.uid });
        let binding = json!({ "apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": { "kind": "Node", "name": node } });
        self.client.create_subresource::<_, Value>(&target, &binding).await.map(drop)
    }

    /// The nomination is stored before any victim goes, so the next leader knows whose room it is. Its guard also keeps a
    /// late report from marking a bound pod as unscheduled.
    async fn report(&self, pod: &PodFacts, report: &Report, scheduler: &str) -> Result<(), Error> {
        let message = &report.message[..report.message.floor_char_boundary(MESSAGE_BYTES)];
        self.note(pod, Severity::Warning, "FailedScheduling", message.to_owned());
        let is_told = condition(&pod.pod, "PodScheduled").is_some_and(|told| {
            told.message.as_deref() == Some(message)
                && told.observed_generation == pod.pod.metadata.generation
        });
        if !is_told || pod.nominated_node() != report.nominated.as_deref() {
            let condition = new_condition(&pod.pod, ("PodScheduled", "False"), report.reason, message);
            let status = json!({ "conditions": [condition], "nominatedNodeName": report.nominated });
            self.patch_unchanged(&*pod.pod, "status", json!({ "status": status })).await?;
        }
        let Some(node) = &report.nominated else { return Ok(()) };
        let note = format!("Preempted by pod {} on node {node}", pod.uid);
        let running = report.victims.iter().filter(|victim| !victim.is_deleting());
        let evictions: Vec<_> = running.map(|victim| self.evict(victim, scheduler, &note)).collect();
        let results: Vec<_> = stream::iter(evictions).buffer_unordered(EVICTIONS_IN_FLIGHT).collect().await;
        results.into_iter().filter(|result| !result.as_ref().is_err_and(Error::is_not_found)).collect()
    }

    async fn evict(&self, victim: &PodFacts, scheduler: &str, note: &str) -> Result<(), Error> {
        let ObjectKey { namespace, name } = &victim.key;
        let message = format!("{scheduler}: preempting to accommodate a higher priority pod");
        let condition = new_condition(&victim.pod, (DISRUPTION_TARGET, "True"), preempt::REASON, &message);
        let patch = Patch::Strategic(
            json!({ "metadata": { "uid": victim.uid }, "status": { "conditions": [condition] } }),
        );
        self.client.patch::<Pod>(&ObjectRef::new(namespace, name).subresource("status"), &patch).await?;
        let preconditions = Some(Preconditions { uid: Some(victim.uid.to_string()), resource_version: None });
        self.client
            .delete::<Pod>(namespace, name, &DeleteOptions { preconditions, ..DeleteOptions::default() })
            .await?;
        self.note(victim, Severity::Normal, "Preempted", note.to_owned());
        Ok(())
    }

    /// Fails with a conflict if the object has changed since it was seen.
    async fn patch_unchanged<K: Resource>(
        &self,
        seen: &K,
        subresource: &str,
        mut patch: Value,
    ) -> Result<(), Error> {
        patch["metadata"]["resourceVersion"] = json!(seen.metadata().resource_version);
        let ObjectKey { namespace, name } = ObjectKey::of(seen);
        let object = ObjectRef::new(namespace, name).subresource(subresource);
        self.client.patch::<K>(&object, &Patch::Strategic(patch)).await.map(drop)
    }

    fn note(&self, pod: &PodFacts, severity: Severity, reason: &str, message: String) {
        self.recorder.record(Note {
            regarding: reference_to(&*pod.pod),
            severity,
            reason: reason.to_owned(),
            message,
        });
    }
}

fn new_condition(pod: &Pod, (type_, status): (&str, &str), reason: &str, message: &str) -> Value {
    let present = condition(pod, type_).filter(|present| present.status == status);
    let since = present.and_then(|present| present.last_transition_time.clone());
    json!({
        "type": type_,
        "status": status,
        "reason": reason,
        "message": message,
        "observedGeneration": pod.metadata.generation,
        "lastTransitionTime": since.unwrap_or_else(|| api_time(Timestamp::now())),
    })
}
