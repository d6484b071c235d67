//! Writes bindings, claims, conditions and events, and deletes preempted pods.
//!
//! Each is guarded by a uid or a resourceVersion, so none can reach an object that the decision did not see.

mod claims;

use std::sync::Arc;

use balsa_client::{
    Cause, Client, DeleteOptions, Error, ObjectKey, ObjectRef, Patch, Resource, SubresourceRef,
};
use balsa_controller_runtime::object::{annotation, api_time, revision_of, uid_of};
use balsa_controller_runtime::pod::{DISRUPTION_TARGET, condition};
use balsa_controller_runtime::reconcile::world::action::{Note, Severity};
use balsa_controller_runtime::recorder::Recorder;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ObjectReference, Pod};
use k8s_openapi::api::scheduling::v1beta1::PodGroup;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::config::Policy;
use crate::devices::Grant;
use crate::facts::{Footprint, PREEMPTED, PodFacts};
use crate::gang;
use crate::limits::{EVICTIONS_IN_FLIGHT, MESSAGE_BYTES, WRITE_TIMEOUT};
use crate::metrics::{Status, Stopwatch};
use crate::snapshot::Assumption;
use crate::snapshot::storage::{BOUND_BY_CONTROLLER, SELECTED_NODE};

pub struct Write {
    pub pod: Arc<PodFacts>,
    pub step: Step,
}

pub enum Step {
    Reserve(Assumption),
    Bind {
        node: String,
    },
    Report(Report),
    /// Takes the pod out of a resource claim, and frees the devices unless another pod uses them.
    Release(Arc<Grant>),
    /// Sets the condition of the pod's group: scheduled, unless there is an obstacle.
    Group {
        group: Arc<PodGroup>,
        obstacle: Option<String>,
    },
}

/// The success of a [`Step::Reserve`] has the revision of the write; other steps may give 0.
pub type Outcome = Result<u64, Failure>;

#[derive(Clone)]
pub struct Failure {
    /// A text for the pod's condition.
    pub message: String,
    /// The server did not refuse, so it may yet carry out the write.
    pub may_land: bool,
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        Self { message, may_land: false }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { message: error.to_string(), may_land: error.code().is_none_or(|code| code >= 500) }
    }
}

/// The reason why a pod has no node, and the preemption that is to give it one.
pub struct Report {
    /// Leaves the status alone, so that whoever supplies a missing claim meets no conflict.
    pub is_event_only: bool,
    pub reason: &'static str,
    pub message: String,
    pub nominated: Option<String>,
    pub victims: Vec<Arc<Footprint>>,
}

#[derive(Clone)]
pub struct Actor {
    pub client: Client,
    pub recorder: Recorder,
    pub policy: Arc<Policy>,
}

impl Actor {
    pub async fn act(mut self, Write { pod, step }: &Write) -> Outcome {
        let scheduler = self.policy.profile_of(pod).expect("only pods of a profile are queued").name;
        self.recorder = self.recorder.of(scheduler);
        let write = async {
            match step {
                Step::Reserve(assumption) => return self.reserve(pod, assumption).await,
                Step::Bind { node } => {
                    let mut watch = Stopwatch::start(scheduler);
                    let result = self.bind(pod, node).await;
                    watch.lap("Bind", Status::of(&result));
                    result?;
                }
                Step::Report(report) => self.report(pod, report, scheduler).await?,
                Step::Release(grant) => self.release(pod, grant).await?,
                Step::Group { group, obstacle } => self.report_group(group, obstacle.as_deref()).await?,
            }
            Ok(0)
        };
        tokio::time::timeout(WRITE_TIMEOUT, Cause::new(scheduler, &pod.pod.metadata).scope(write))
            .await
            .map_err(|_| Failure { message: format!("no answer within {WRITE_TIMEOUT:?}"), may_land: true })?
    }

    async fn reserve(&self, pod: &PodFacts, assumption: &Assumption) -> Outcome {
        match assumption {
            Assumption::Volume { after, .. } => {
                let claim = after.spec.as_ref().map(|spec| &spec.claim_ref);
                let patch = json!({ "metadata": { "annotations": { BOUND_BY_CONTROLLER: "yes" } }, "spec": { "claimRef": claim } });
                Ok(revision_of(&self.patch_unchanged(&**after, "", patch).await?.metadata))
            }
            Assumption::Claim { after, .. } => {
                let node = annotation(&after.metadata, SELECTED_NODE);
                let patch = json!({ "metadata": { "annotations": { SELECTED_NODE: node } } });
                Ok(revision_of(&self.patch_unchanged(&**after, "", patch).await?.metadata))
            }
            Assumption::Devices(grant) => self.grant(pod, grant).await,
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
        self.client.create_subresource::<_, IgnoredAny>(&target, &binding).await.map(drop)
    }

    /// The nomination is stored before any victim goes, so the next leader knows whose room it is. Its guard also keeps a
    /// late report from marking a bound pod as unscheduled.
    async fn report(&self, pod: &PodFacts, report: &Report, scheduler: &str) -> Result<(), Error> {
        let message = &report.message[..report.message.floor_char_boundary(MESSAGE_BYTES)];
        self.note(pod, Severity::Warning, "FailedScheduling", message.to_owned());
        if report.is_event_only {
            return Ok(());
        }
        let is_told = condition(&pod.pod, "PodScheduled").is_some_and(|told| {
            told.message.as_deref() == Some(message)
                && told.observed_generation == pod.pod.metadata.generation
        });
        if !is_told || pod.nominated_node() != report.nominated.as_deref() {
            let condition = unscheduled(&pod.pod, report.reason, message);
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

    async fn report_group(&self, group: &PodGroup, obstacle: Option<&str>) -> Result<(), Error> {
        let (status, reason) =
            if obstacle.is_some() { ("False", "Unschedulable") } else { ("True", "Scheduled") };
        let message = obstacle.unwrap_or_default();
        let since = gang::condition(group)
            .filter(|present| present.status == status)
            .map(|present| present.last_transition_time.0);
        let condition = json!({
            "type": gang::SCHEDULED,
            "status": status,
            "reason": reason,
            "message": message[..message.floor_char_boundary(MESSAGE_BYTES)],
            "observedGeneration": group.metadata.generation,
            "lastTransitionTime": api_time(since.unwrap_or_else(Timestamp::now)),
        });
        let status = json!({ "conditions": [condition] });
        // A late obstacle must not overwrite the success, which is final.
        match obstacle {
            Some(_) => self.patch_unchanged(group, "status", json!({ "status": status })).await.map(drop),
            None => self
                .patch_status::<PodGroup>(&ObjectKey::of(group), uid_of(&group.metadata), status)
                .await
                .map(drop),
        }
    }

    async fn evict(&self, victim: &Footprint, scheduler: &str, note: &str) -> Result<(), Error> {
        let ObjectKey { namespace, name } = &victim.key;
        let message = format!("{scheduler}: preempting to accommodate a higher priority pod");
        let condition = json!({
            "type": DISRUPTION_TARGET,
            "status": "True",
            "reason": PREEMPTED,
            "message": message,
            "observedGeneration": victim.generation,
            "lastTransitionTime": api_time(Timestamp::now()),
        });
        self.patch_status::<Pod>(&victim.key, &victim.uid, json!({ "conditions": [condition] })).await?;
        let preconditions = Some(Preconditions { uid: Some(victim.uid.to_string()), resource_version: None });
        self.client
            .delete::<Pod>(namespace, name, &DeleteOptions { preconditions, ..DeleteOptions::default() })
            .await?;
        self.note(victim, Severity::Normal, "Preempted", note.to_owned());
        Ok(())
    }

    async fn patch_status<K: Resource>(&self, key: &ObjectKey, uid: &str, status: Value) -> Result<K, Error> {
        let patch = Patch::Strategic(json!({ "metadata": { "uid": uid }, "status": status }));
        self.client.patch(&ObjectRef::new(&key.namespace, &key.name).subresource("status"), &patch).await
    }

    /// Fails with a conflict if the object has changed since it was seen.
    async fn patch_unchanged<K: Resource>(
        &self,
        seen: &K,
        subresource: &str,
        mut patch: Value,
    ) -> Result<K, Error> {
        patch["metadata"]["resourceVersion"] = json!(seen.metadata().resource_version);
        let ObjectKey { namespace, name } = ObjectKey::of(seen);
        let object = ObjectRef::new(namespace, name).subresource(subresource);
        self.client.patch::<K>(&object, &Patch::Strategic(patch)).await
    }

    fn note(&self, pod: &Footprint, severity: Severity, reason: &str, message: String) {
        self.recorder.record(Note {
            regarding: ObjectReference {
                api_version: Some("v1".to_owned()),
                kind: Some("Pod".to_owned()),
                namespace: Some(pod.key.namespace.clone()),
                name: Some(pod.key.name.clone()),
                uid: Some(pod.uid.to_string()),
                ..ObjectReference::default()
            },
            severity,
            reason: reason.to_owned(),
            message,
        });
    }
}

fn unscheduled(pod: &Pod, reason: &str, message: &str) -> Value {
    let (type_, status) = ("PodScheduled", "False");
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
