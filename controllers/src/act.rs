//! The actor: the only writer.
//!
//! Runs the actions of one plan in order: consecutive creates as a slow start (1, 2, 4, … at once, stop at the first
//! failure, so that a used-up quota costs one request and not five hundred), consecutive deletes, and patches of different
//! objects, side by side, all else one by one. Then waits until the World shows what was written. Idempotent: what is already so
//! (a delete of what is gone, a create of a named object that exists) is not an error.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use balsa_proto::client::{Client, ClientConfig, ObjectKey, ObjectRef, Patch, SubresourceRef};
use futures::future::join_all;
use futures::stream::{self, StreamExt};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use serde_json::Value;
use tokio::time::Instant;
use tracing::warn;

use crate::account::Account;
use crate::action::{Action, Announce, Deletion, KindRef, Note, Severity, Target, guarded};
use crate::catalog;
use crate::limits::{OWN_WRITE_WAIT, REQUESTS_IN_FLIGHT, SLOW_START_FIRST};
use crate::object::{controller_of, name_of};
use crate::recorder::Recorder;
use crate::remote::{address, delete_options, resource_type};
use crate::world::{Progress, World};
use crate::writable::{Writable, Written};

#[derive(Clone)]
pub struct Actor {
    client: Client,
    world: Arc<World>,
    recorder: Recorder,
    /// Set if each controller writes as its own service account.
    account_config: Option<Arc<ClientConfig>>,
    account: Option<Arc<Account>>,
}

/// What events name as their source: in stock that is not always the controller's name.
fn event_source(controller: &'static str) -> &'static str {
    match controller {
        "node-lifecycle-controller" => "node-controller",
        "node-ipam-controller" => "cidrAllocator",
        "disruption-controller" => "controllermanager",
        "service-lb-controller" => "service-controller",
        "node-route-controller" => "route_controller",
        name => name,
    }
}

#[derive(Debug, Default)]
pub struct Outcome {
    pub look_again: Option<Duration>,
    /// A look-up has an answer that only a new plan can use.
    pub planned_anew: bool,
    /// Something was written.
    pub wrote: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("{action}")]
pub struct ActError {
    action: String,
    #[source]
    source: balsa_proto::client::Error,
}

impl ActError {
    pub(crate) fn new(action: impl Into<String>, source: balsa_proto::client::Error) -> Self {
        Self { action: action.into(), source }
    }

    /// Whether the plan was only made on an older state.
    pub fn is_expected(&self) -> bool {
        self.source.is_conflict() || self.source.is_not_found() || self.source.is_already_exists()
    }

    /// The error with its causes, on one line.
    pub fn chain(&self) -> String {
        let mut text = self.action.clone();
        let mut cause = self.source();
        while let Some(error) = cause {
            text = format!("{text}: {error}");
            cause = error.source();
        }
        text
    }
}

/// A write that the World must show before the key may be planned again.
#[derive(Clone, Debug)]
struct Awaited {
    group: String,
    kind: String,
    /// When the apiserver had answered.
    written_at: Instant,
    sign: Sign,
}

/// How a table shows a write.
#[derive(Clone, Debug)]
enum Sign {
    Revision(u64),
    Leaving { key: ObjectKey, uid: String },
}

impl Actor {
    pub fn new(client: Client, world: Arc<World>, recorder: Recorder) -> Self {
        Self { client, world, recorder, account_config: None, account: None }
    }

    /// The same, with a service account for each controller on the server of `config`.
    pub fn with_accounts(self, config: ClientConfig) -> Self {
        Self { account_config: Some(Arc::new(config)), ..self }
    }

    /// The same, with events and writes in the name of a controller.
    pub fn of(&self, controller: &'static str) -> Self {
        let name = catalog::find(controller).map(|entry| entry.account).filter(|name| !name.is_empty());
        let account =
            name.zip(self.account_config.as_ref()).map(|(name, config)| Arc::new(Account::new(name, config)));
        Self { account, recorder: self.recorder.of(event_source(controller)), ..self.clone() }
    }

    /// Runs the actions. After an error the rest is not run, but what was written is still waited for.
    pub async fn act(&self, actions: Vec<Action>) -> Result<Outcome, ActError> {
        let Some(account) = self.account.as_ref().filter(|_| actions.iter().any(Action::writes)) else {
            return self.run_and_wait(actions).await;
        };
        let client = account.client(&self.client).await;
        let client = client
            .map_err(|error| ActError::new("get a token of the controller's service account", error))?;
        let result = Self { client, ..self.clone() }.run_and_wait(actions).await;
        if result.as_ref().is_err_and(|error| error.source.is_unauthorized()) {
            account.discard_token().await;
        }
        result
    }

    async fn run_and_wait(&self, actions: Vec<Action>) -> Result<Outcome, ActError> {
        let mut awaited = Vec::new();
        let mut outcome = Outcome::default();
        let result = self.run(actions, &mut awaited, &mut outcome).await;
        outcome.wrote = !awaited.is_empty();
        let deadline = Instant::now() + OWN_WRITE_WAIT;
        for write in &awaited {
            if !self.is_shown_by(deadline, write).await {
                break;
            }
        }
        result.map(|()| outcome)
    }

    async fn run(
        &self,
        actions: Vec<Action>,
        awaited: &mut Vec<Awaited>,
        outcome: &mut Outcome,
    ) -> Result<(), ActError> {
        let mut actions = actions.into_iter().peekable();
        while let Some(action) = actions.next() {
            match action {
                Action::Create { object, announce } => {
                    let mut creates = vec![(object, announce)];
                    while let Some(Action::Create { object, announce }) = actions.next_if(is_create) {
                        creates.push((object, announce));
                    }
                    self.create_slowly(creates, awaited).await?;
                }
                Action::Delete { target, options, announce } => {
                    let mut deletes = vec![(target, options, announce)];
                    while let Some(Action::Delete { target, options, announce }) = actions.next_if(is_delete)
                    {
                        deletes.push((target, options, announce));
                    }
                    self.delete_all(deletes, awaited).await?;
                }
                Action::Patch { target, subresource, patch } => {
                    let mut patches = vec![(target, subresource, patch)];
                    while let Some(Action::Patch { target, subresource, patch }) =
                        actions.next_if(|next| is_patch_of_another(next, &patches))
                    {
                        patches.push((target, subresource, patch));
                    }
                    self.patch_all(patches, awaited).await?;
                }
                Action::Ask(question) => {
                    let name = question.to_string();
                    let answer = question.ask(&self.client, &self.world, Timestamp::now()).await;
                    let mut rest = answer.map_err(|error| ActError::new(name, error))?;
                    rest.extend(actions);
                    actions = rest.into_iter().peekable();
                }
                other => self.run_one(other, awaited, outcome).await?,
            }
        }
        Ok(())
    }

    async fn run_one(
        &self,
        action: Action,
        awaited: &mut Vec<Awaited>,
        outcome: &mut Outcome,
    ) -> Result<(), ActError> {
        match action {
            Action::Update { object, announce } => {
                let result = object.update(&self.client).await;
                self.announce(announce.as_ref(), result.as_ref().map(|written| &written.key));
                awaited.push(written(&*object, result)?);
            }
            Action::UpdateStatus { object } => {
                awaited.push(written(&*object, object.update_status(&self.client).await)?);
            }
            Action::Finalize { namespace } => awaited.extend(self.finalize(&namespace).await?),
            Action::Note(note) => {
                self.world.findings.remember_note(&note);
                self.recorder.record(note);
            }
            Action::Replace { target, subresource, body, announce } => {
                let result = self.client.update_subresource(&address(&target, subresource), &body).await;
                self.announce(announce.as_ref(), result.as_ref().map(|_| &target.key));
                let object: Value =
                    result.map_err(|error| ActError::new(format!("update {target}/{subresource}"), error))?;
                awaited.push(revision_of_kind(&target.kind, revision_in(&object)));
            }
            Action::Remember { uid, value } => self.world.memory.keep(uid, value),
            Action::PlanAgain => outcome.planned_anew = true,
            Action::LookAgain { after } => {
                outcome.look_again = Some(outcome.look_again.map_or(after, |soonest| soonest.min(after)));
            }
            Action::Create { .. } | Action::Delete { .. } | Action::Patch { .. } | Action::Ask(_) => {
                unreachable!("handled by the caller")
            }
        }
        Ok(())
    }

    async fn create_slowly(
        &self,
        creates: Vec<(Box<dyn Writable>, Option<Announce>)>,
        awaited: &mut Vec<Awaited>,
    ) -> Result<(), ActError> {
        let mut left = creates.as_slice();
        let mut batch_size = SLOW_START_FIRST;
        while !left.is_empty() {
            let (batch, rest) = left.split_at(batch_size.min(left.len()));
            let requests = batch.iter().map(|(object, announce)| self.create(&**object, announce.as_ref()));
            let results = join_all(requests).await;
            let mut failed = None;
            for result in results {
                match result {
                    Ok(written) => awaited.extend(written),
                    Err(error) => failed = Some(error),
                }
            }
            if let Some(error) = failed {
                return Err(error);
            }
            left = rest;
            batch_size = (batch_size * 2).min(REQUESTS_IN_FLIGHT);
        }
        Ok(())
    }

    async fn create(
        &self,
        object: &dyn Writable,
        announce: Option<&Announce>,
    ) -> Result<Option<Awaited>, ActError> {
        let result = object.create(&self.client).await;
        self.announce(announce, result.as_ref().map(|written| &written.key));
        if let Some(owner) = controller_of(object.metadata()) {
            let failure =
                result.as_ref().err().filter(|error| !error.is_already_exists()).map(ToString::to_string);
            self.world.findings.set_create_failure(&owner.uid, failure);
        }
        match result {
            // Nothing can be created in a namespace that is going away; the namespace controller has the word.
            Err(error) if error.is_namespace_terminating() => Ok(None),
            result => written_at(object, "create", result).map(Some),
        }
    }

    async fn delete_all(
        &self,
        deletes: Vec<(Target, Deletion, Option<Announce>)>,
        awaited: &mut Vec<Awaited>,
    ) -> Result<(), ActError> {
        let requests = deletes.iter().map(|(target, options, announce)| async move {
            let result = self.delete(target, options).await;
            self.announce(
                announce.as_ref(),
                result.as_ref().map(|()| &target.key).map_err(|error| &error.source),
            );
            result
        });
        let requests: Vec<_> = requests.collect();
        let results: Vec<_> = stream::iter(requests).buffered(REQUESTS_IN_FLIGHT).collect().await;
        for (result, (target, ..)) in results.iter().zip(&deletes) {
            if result.is_ok() {
                awaited.push(leaving(target));
            }
        }
        results.into_iter().collect()
    }

    /// Deletes an object; one that is gone or replaced already counts as deleted.
    async fn delete(&self, target: &Target, options: &Deletion) -> Result<(), ActError> {
        let ty = resource_type(&target.kind);
        let request = delete_options(target, options);
        let (namespace, name) = (&target.key.namespace, &target.key.name);
        match self.client.delete_untyped(&ty, namespace, name, &request).await {
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(ActError::new(format!("delete {target}"), error)),
            Ok(()) => Ok(()),
        }
    }

    async fn patch_all(
        &self,
        patches: Vec<(Target, &'static str, Value)>,
        awaited: &mut Vec<Awaited>,
    ) -> Result<(), ActError> {
        let requests = patches
            .into_iter()
            .map(|(target, subresource, patch)| async move { self.patch(&target, subresource, patch).await });
        let requests: Vec<_> = requests.collect();
        let results: Vec<_> = stream::iter(requests).buffered(REQUESTS_IN_FLIGHT).collect().await;
        let mut failed = None;
        for result in results {
            match result {
                Ok(written) => awaited.extend(written),
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        failed.map_or(Ok(()), Err)
    }

    async fn patch(
        &self,
        target: &Target,
        subresource: &'static str,
        patch: Value,
    ) -> Result<Option<Awaited>, ActError> {
        let request = Patch::Merge(guarded(patch, target));
        let (ty, key) = (resource_type(&target.kind), &target.key);
        let object = ObjectRef::new(&key.namespace, &key.name).subresource(subresource);
        match self.client.patch_untyped(&ty, &object, &request).await {
            Ok(object) => Ok(Some(revision_of_kind(&target.kind, revision_in(&object)))),
            Err(error) if error.is_not_found() => Ok(Some(leaving(target))),
            Err(error) => Err(ActError::new(format!("patch {target}"), error)),
        }
    }

    async fn finalize(&self, namespace: &Namespace) -> Result<Option<Awaited>, ActError> {
        let target = SubresourceRef {
            version: "v1".to_owned(),
            resource: "namespaces".to_owned(),
            name: name_of(&namespace.metadata).to_owned(),
            subresource: "finalize".to_owned(),
            ..SubresourceRef::default()
        };
        match self.client.update_subresource::<_, Value>(&target, namespace).await {
            Ok(_) => Ok(Some(leaving(&Target::of(namespace)))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(ActError::new(format!("finalize {}", target.name), error)),
        }
    }

    fn announce(&self, announce: Option<&Announce>, result: Result<&ObjectKey, &balsa_proto::client::Error>) {
        let Some(announce) = announce else { return };
        let (severity, reason, message) = match result {
            Ok(key) => {
                let (reason, words) = &announce.success;
                (Severity::Normal, reason, told(words, &key.name))
            }
            Err(error) => {
                let (reason, words) = &announce.failure;
                (Severity::Warning, reason, told(words, &error.to_string()))
            }
        };
        let regarding = announce.regarding.clone();
        self.recorder.record(Note { regarding, severity, reason: (*reason).to_owned(), message });
    }

    /// Waits until the World shows the write; false when it does not before `deadline`.
    async fn is_shown_by(&self, deadline: Instant, write: &Awaited) -> bool {
        let Awaited { group, kind, .. } = write;
        let Some(table) = self.world.progress(group, kind) else { return true };
        let mut changes = table.changes();
        let arrived = async {
            while !write.is_in(table) {
                if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        let is_shown = tokio::time::timeout_at(deadline, arrived).await.is_ok();
        if !is_shown {
            warn!(group, kind, "the watch has not shown an own write for {OWN_WRITE_WAIT:?}; going on");
        }
        is_shown
    }
}

impl Awaited {
    fn new(group: &str, kind: &str, sign: Sign) -> Self {
        Self { group: group.to_owned(), kind: kind.to_owned(), written_at: Instant::now(), sign }
    }

    fn is_in(&self, table: &dyn Progress) -> bool {
        let is_shown = match &self.sign {
            Sign::Revision(revision) => table.seen_revision() >= *revision,
            Sign::Leaving { key, uid } => table.is_leaving(key, uid),
        };
        // A store that was restored from a snapshot may never have heard of the write.
        is_shown || table.is_listed_since(self.written_at)
    }
}

fn told(words: &str, what: &str) -> String {
    if words.contains("{}") { words.replace("{}", what) } else { format!("{words}{what}") }
}

fn revision_in(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn is_create(action: &Action) -> bool {
    matches!(action, Action::Create { .. })
}

fn is_delete(action: &Action) -> bool {
    matches!(action, Action::Delete { .. })
}

/// Patches of one object keep their order.
fn is_patch_of_another(action: &Action, patches: &[(Target, &'static str, Value)]) -> bool {
    let Action::Patch { target, .. } = action else { return false };
    patches.len() < REQUESTS_IN_FLIGHT
        && patches.iter().all(|(other, ..)| (&other.kind, &other.key) != (&target.kind, &target.key))
}

fn leaving(target: &Target) -> Awaited {
    let sign = Sign::Leaving { key: target.key.clone(), uid: target.uid.clone() };
    Awaited::new(&target.kind.group, &target.kind.kind, sign)
}

fn revision_of_kind(kind: &KindRef, revision: u64) -> Awaited {
    Awaited::new(&kind.group, &kind.kind, Sign::Revision(revision))
}

fn written(
    object: &dyn Writable,
    result: Result<Written, balsa_proto::client::Error>,
) -> Result<Awaited, ActError> {
    written_at(object, "update", result)
}

fn written_at(
    object: &dyn Writable,
    verb: &str,
    result: Result<Written, balsa_proto::client::Error>,
) -> Result<Awaited, ActError> {
    let written = result.map_err(|error| ActError::new(format!("{verb} {}", object.describe()), error))?;
    Ok(Awaited::new(object.group(), object.kind(), Sign::Revision(written.revision)))
}
