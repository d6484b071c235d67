//! Images for containers: present and accessible to the pod, or pulled by policy, with back-off.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use balsa_client::ObjectKey;
use balsa_wire::cri as api;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container, Pod, Secret};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tonic::Code;

use super::credential_provider::Plugin;
use super::credential_provider::config::Provider;
use super::image_access::{Access, Credential, Grant, Verdict};
use super::pulled_images::Record;
use crate::api_link::ApiLink;
use crate::clock;
use crate::event::{Level, Recorder};
use crate::pod::backoff::BackoffTable;
use crate::pod::{facts, registry_auth};
use crate::runtime::Runtime;
use crate::{blocking, limits};

/// Why a container has no image or did not start; the reason and message of its waiting state.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{reason}: {message}")]
pub struct Refused {
    pub reason: &'static str,
    pub message: String,
    /// When to try again.
    pub until: Option<Timestamp>,
}

/// Shared by all pods: pulls are few at once, and failures are remembered per pod and image.
pub struct Images {
    runtime: Arc<dyn Runtime>,
    link: Arc<dyn ApiLink>,
    record: Option<Record>,
    access: Access,
    events: Recorder,
    providers: Vec<Plugin>,
    slots: Semaphore,
    failures: Mutex<Failures>,
}

struct Failures {
    table: BackoffTable,
    last: std::collections::HashMap<String, Timestamp>,
}

impl Images {
    pub fn new(runtime: Arc<dyn Runtime>, link: Arc<dyn ApiLink>, events: Recorder) -> Self {
        let failures =
            Failures { table: BackoffTable::new(limits::IMAGE_PULL_BACKOFF), last: Default::default() };
        Self {
            runtime,
            link,
            record: None,
            access: Access::default(),
            events,
            providers: Vec::new(),
            slots: Semaphore::new(limits::PARALLEL_PULLS),
            failures: Mutex::new(failures),
        }
    }

    pub(crate) fn with_record(self, record: Record) -> Self {
        Self { record: Some(record), ..self }
    }

    pub(crate) fn with_access(self, access: Access) -> Self {
        Self { access, ..self }
    }

    pub(crate) fn with_providers(self, providers: &[Provider]) -> Self {
        Self {
            providers: providers.iter().map(|it| Plugin::new(it.clone(), self.link.clone())).collect(),
            ..self
        }
    }

    pub fn with_parallel_pulls(self, count: usize) -> Self {
        Self { slots: Semaphore::new(count), ..self }
    }

    /// The image as the runtime knows it.
    pub async fn ensure(
        &self,
        pod: &Pod,
        container: &Container,
        sandbox: &api::PodSandboxConfig,
    ) -> Result<api::Image, Refused> {
        let named = container.image.as_deref().unwrap_or_default();
        let image = with_tag(named);
        let policy = policy(container, &image);
        let inspect_failed = |error: String| {
            let message = format!("Failed to inspect image \"{named}\": {error}");
            self.warn(pod, container, "InspectFailed", &message);
            Refused { reason: "ImageInspectError", message, until: None }
        };
        let mut present =
            self.runtime.image_status(&image).await.map_err(|it| inspect_failed(it.to_string()))?;
        if let Some((record, found)) = self.record.as_ref().zip(present.as_ref()) {
            record.used(&found.id).await;
        }
        let mut credentials = None;
        if let (Some(found), "IfNotPresent" | "Never") = (&present, policy)
            && self.access.verdict(&image, found).await.map_err(inspect_failed)? == Verdict::NeedsCredentials
        {
            let own = credentials.insert(self.credentials(pod, &image).await);
            if !self.access.accepts(&image, found, own).await.map_err(inspect_failed)? {
                // The pod does not learn that the image is there.
                present = None;
            }
        }
        match (present, policy) {
            (Some(found), "IfNotPresent" | "Never") => {
                let message = format!(
                    "Container image \"{named}\" already present on machine and can be accessed by the pod"
                );
                self.events.container(pod, &container.name, Level::Normal, "Pulled", message);
                Ok(found)
            }
            (None, "Never") => {
                let message = format!("Container image \"{named}\" is not present with pull policy of Never");
                self.warn(pod, container, "ErrImageNeverPull", &message);
                Err(Refused { reason: "ErrImageNeverPull", message, until: None })
            }
            (Some(_) | None, _) => self.pull(pod, container, &image, credentials, sandbox).await,
        }
    }

    fn warn(&self, pod: &Pod, container: &Container, reason: &'static str, message: &str) {
        self.events.container(pod, &container.name, Level::Warning, reason, message);
    }

    async fn pull(
        &self,
        pod: &Pod,
        container: &Container,
        image: &str,
        credentials: Option<Vec<Credential>>,
        sandbox: &api::PodSandboxConfig,
    ) -> Result<api::Image, Refused> {
        let named = container.image.as_deref().unwrap_or_default();
        let key = format!("{}_{image}", facts::uid(pod));
        if let Some(until) = self.failures.lock().due(&key, clock::now()) {
            let message = format!("Back-off pulling image \"{named}\"");
            self.events.container(pod, &container.name, Level::Normal, "BackOff", message.clone());
            return Err(Refused { reason: "ImagePullBackOff", message, until: Some(until) });
        }
        let pulling = format!("Pulling image \"{named}\"");
        self.events.container(pod, &container.name, Level::Normal, "Pulling", pulling);
        let waited = Instant::now();
        let credentials = match credentials {
            Some(known) => known,
            None => self.credentials(pod, image).await,
        };
        let slot = self.slots.acquire().await;
        let started = Instant::now();
        let pulled = self.try_pull(&credentials, image, sandbox).await;
        drop(slot);
        match pulled {
            Ok(found) => {
                let message = format!(
                    "Successfully pulled image \"{named}\" in {} ({} including waiting). Image size: {} bytes.",
                    millis(started.elapsed()),
                    millis(waited.elapsed()),
                    found.size
                );
                self.events.container(pod, &container.name, Level::Normal, "Pulled", message);
                self.failures.lock().forget(&key);
                if let Some(record) = &self.record {
                    record.pulled(&found.id).await;
                }
                Ok(found)
            }
            Err(error) => {
                let until = self.failures.lock().count(&key, clock::now());
                let message = format!("Failed to pull image \"{named}\": {error}");
                self.warn(pod, container, "Failed", &message);
                self.warn(pod, container, "Failed", "Error: ErrImagePull");
                Err(Refused { reason: "ErrImagePull", message: error, until })
            }
        }
    }

    async fn try_pull(
        &self,
        credentials: &[Credential],
        image: &str,
        sandbox: &api::PodSandboxConfig,
    ) -> Result<api::Image, String> {
        let pull = self.access.begin(self.runtime.as_ref(), image, credentials).await?;
        let (reference, grants) = match self.pull_with_any(credentials, image, sandbox).await {
            Ok(pulled) => pulled,
            Err(error) => {
                // After a timeout or a lost connection the image may have arrived all the same.
                if !matches!(error.code, Code::DeadlineExceeded | Code::Unavailable | Code::Cancelled) {
                    self.access.end(pull, None).await;
                }
                return Err(error.to_string());
            }
        };
        let found = self.runtime.image_status(&reference).await.map_err(|error| error.to_string())?;
        let found = found.unwrap_or(api::Image { id: reference, ..Default::default() });
        self.access.end(pull, Some((&found.id, grants))).await;
        Ok(found)
    }

    /// One credential after the other, or none where there is none: a rotated one may stand beside its successor.
    /// Also returns the grants of the one that worked.
    async fn pull_with_any<'a>(
        &self,
        credentials: &'a [Credential],
        image: &str,
        sandbox: &api::PodSandboxConfig,
    ) -> crate::runtime::Result<(String, &'a [Grant])> {
        let pull = |auth| self.runtime.pull_image(image, auth, sandbox.clone());
        let Some((last, others)) = credentials.split_last() else {
            return Ok((pull(None).await?, &[Grant::AllPods]));
        };
        for credential in others {
            if let Ok(reference) = pull(Some(credential.auth.clone())).await {
                return Ok((reference, &credential.grants));
            }
        }
        Ok((pull(Some(last.auth.clone())).await?, &last.grants))
    }

    /// The pod's own secrets come first. A source that fails is reported, and the pull goes on without it.
    async fn credentials(&self, pod: &Pod, image: &str) -> Vec<Credential> {
        let mut found = self.of_secrets(pod, image).await;
        for plugin in &self.providers {
            match plugin.credentials(pod, image).await {
                Ok(more) => found.extend(more),
                Err(error) => {
                    // The program's words are for the operator, not for the pod's owner.
                    let name = &plugin.provider.name;
                    tracing::warn!(provider = name, image, error, "credential provider failed");
                    let message = format!("Credential provider {name} failed; the node's log has the cause");
                    self.events.pod(pod, Level::Warning, "FailedCredentialProvider", message);
                }
            }
        }
        found
    }

    async fn of_secrets(&self, pod: &Pod, image: &str) -> Vec<Credential> {
        let (mut secrets, mut missing, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
        for reference in facts::spec(pod).image_pull_secrets.iter().flatten() {
            if !seen.insert(&reference.name) {
                continue;
            }
            match self.link.secret(&ObjectKey::new(facts::namespace(pod), &reference.name)).await {
                Some(secret) => secrets.push(secret),
                None => missing.push(reference.name.as_str()),
            }
        }
        if !missing.is_empty() {
            let message = format!("Unable to retrieve some image pull secrets ({})", missing.join(", "));
            self.events.pod(pod, Level::Warning, "FailedToRetrieveImagePullSecret", message);
        }
        if secrets.is_empty() {
            return Vec::new();
        }
        let image = image.to_owned();
        blocking::run(move || matching(&secrets, &image)).await
    }
}

/// In the order in which they are tried. A Secret can hold thousands of patterns, so this may take a while.
fn matching(secrets: &[Arc<Secret>], image: &str) -> Vec<Credential> {
    let mut found = registry_auth::matching(secrets.iter().map(AsRef::as_ref), image);
    found.truncate(limits::PULL_CREDENTIALS);
    let of_each: Vec<_> =
        secrets.iter().map(|it| registry_auth::matching([it.as_ref()].into_iter(), image)).collect();
    let with_source = |auth| {
        let (secret, _) = secrets.iter().zip(&of_each).find(|(_, own)| own.contains(&auth))?;
        Some(Credential::of_secret(auth, secret))
    };
    found.into_iter().filter_map(with_source).collect()
}

impl Failures {
    fn due(&self, key: &str, now: Timestamp) -> Option<Timestamp> {
        // A failure in the future means that the clock was set back.
        let last = self.last.get(key).filter(|last| **last <= now)?;
        self.table.due(key, *last).filter(|due| *due > now)
    }

    fn count(&mut self, key: &str, now: Timestamp) -> Option<Timestamp> {
        // No other call removes the entries of a pod that has gone.
        let calm = limits::IMAGE_PULL_BACKOFF.longest * 2;
        for (old, _) in self.last.extract_if(|_, at| now.duration_since(*at).unsigned_abs() > calm) {
            self.table.forget(&old);
        }
        self.table.next(key, now);
        self.last.insert(key.to_owned(), now);
        self.table.due(key, now)
    }

    fn forget(&mut self, key: &str) {
        self.table.forget(key);
        self.last.remove(key);
    }
}

fn millis(duration: std::time::Duration) -> String {
    match duration.as_millis() {
        millis @ 0..1000 => format!("{millis}ms"),
        millis => format!("{}.{:03}s", millis / 1000, millis % 1000),
    }
}

/// A name without tag and digest means `latest`.
pub fn with_tag(image: &str) -> String {
    let last = image.rsplit('/').next().unwrap_or(image);
    if last.contains(':') || image.contains('@') { image.to_owned() } else { format!("{image}:latest") }
}

/// The API server fills the policy in; static pods may come without.
fn policy<'a>(container: &'a Container, image: &str) -> &'a str {
    match container.image_pull_policy.as_deref() {
        Some(policy) => policy,
        None if image.ends_with(":latest") => "Always",
        None => "IfNotPresent",
    }
}
