//! Turns a KubeSchedulerConfiguration into the scheduling policy.
//!
//! Each field acts or is refused, and so is a field that does not exist. Errors are texts for the file's author.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_base::flags::kubernetes::Features;
use serde::Deserialize;
use serde_json::Value;

use crate::extender::{Extender, ExtenderEntry};
use crate::facts::PodFacts;
use crate::limits::WAIT_MAX;
use crate::parse::{API_VERSION, decode, ensure};
use crate::plugin::Plugin;
use crate::plugins::DYNAMIC_RESOURCES;
use crate::profile::{DEFAULT_NAME, Profile, ProfileEntry};
use crate::queue::Timing;

const KIND: &str = "KubeSchedulerConfiguration";

pub const NO_RATE: &str = "there is no client-side rate limit; use a FlowSchema on the API server";
pub const ONLY_JSON: &str = "the client always uses JSON; remove this setting";

/// The rules by which pods are placed. The default is kube-scheduler's.
#[derive(Clone)]
pub struct Policy {
    profiles: Vec<Arc<Profile>>,
    extenders: Vec<Arc<Extender>>,
    pub(super) timing: Timing,
    pub(super) features: Features,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct File {
    pub leader_election: ElectionEntry,
    pub client_connection: ConnectionEntry,
    parallelism: Option<u32>,
    enable_profiling: bool,
    enable_contention_profiling: bool,
    delay_cache_until_active: Option<bool>,
    percentage_of_nodes_to_score: usize,
    pod_initial_backoff_seconds: Option<u64>,
    pod_max_backoff_seconds: Option<u64>,
    profiles: Vec<ProfileEntry>,
    extenders: Vec<ExtenderEntry>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ElectionEntry {
    pub leader_elect: Option<bool>,
    pub resource_name: String,
    pub resource_namespace: String,
    pub lease_duration: String,
    pub renew_deadline: String,
    pub retry_period: String,
    resource_lock: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ConnectionEntry {
    pub kubeconfig: String,
    accept_content_types: String,
    content_type: String,
    qps: f32,
    burst: i32,
}

impl Default for Policy {
    fn default() -> Self {
        File::default().policy().expect("the defaults are valid")
    }
}

impl Policy {
    pub(super) fn profile_of(&self, pod: &PodFacts) -> Option<&Profile> {
        let name = pod.spec().scheduler_name.as_deref().unwrap_or(DEFAULT_NAME);
        self.profiles.iter().map(Arc::as_ref).find(|profile| profile.name == name)
    }

    pub(super) fn allocates_devices(&self) -> bool {
        self.profiles
            .iter()
            .flat_map(|profile| &profile.filters)
            .any(|enabled| enabled.name == DYNAMIC_RESOURCES)
    }

    pub(super) fn reads_whole_nodes(&self) -> bool {
        self.profiles
            .iter()
            .flat_map(|profile| &profile.scores)
            .any(|enabled| enabled.plugin.reads_whole_nodes())
            || self.extenders.iter().any(|extender| extender.reads_whole_nodes())
    }

    pub(super) fn reads_whole_victims(&self) -> bool {
        self.extenders.iter().any(|extender| extender.reads_whole_victims())
    }

    pub(super) fn extenders_for(&self, pod: &PodFacts) -> impl Iterator<Item = &Arc<Extender>> {
        self.extenders.iter().filter(|extender| extender.is_interested(pod))
    }
}

impl File {
    /// Takes YAML or JSON.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut value: Value = balsa_base::yaml::from_str(text).map_err(|error| error.to_string())?;
        for (field, wanted) in [("apiVersion", API_VERSION), ("kind", KIND)] {
            let given = value.as_object_mut().and_then(|fields| fields.remove(field));
            ensure(given.is_some_and(|given| given == wanted), format!("{field} must be {wanted}"))?;
        }
        drop_nulls(&mut value);
        decode(value)
    }

    /// The error has one line for each wrong field, profile and extender.
    pub fn policy(&self) -> Result<Policy, String> {
        let timing = Timing {
            backoff: Backoff {
                first: Duration::from_secs(self.pod_initial_backoff_seconds.unwrap_or(1)),
                longest: Duration::from_secs(self.pod_max_backoff_seconds.unwrap_or(10)).min(WAIT_MAX),
            },
            parked_max: Duration::from_secs(5 * 60),
        };
        let mut policy =
            Policy { profiles: Vec::new(), extenders: Vec::new(), timing, features: Features::default() };
        let mut errors = Vec::new();
        for (at, entry) in self.extenders.iter().enumerate() {
            match Extender::new(entry.clone()) {
                Ok(extender) => policy.extenders.push(Arc::new(extender)),
                Err(error) => errors.push(format!("extenders[{at}]: {error}")),
            }
        }
        let ignored: Vec<_> = self.extenders.iter().flat_map(ExtenderEntry::ignored_resources).collect();
        let default = self.profiles.is_empty().then(ProfileEntry::default);
        for (at, entry) in self.profiles.iter().chain(&default).enumerate() {
            match Profile::new(entry, self.percentage_of_nodes_to_score, &ignored) {
                Ok(profile) => policy.profiles.push(Arc::new(profile)),
                Err(error) => errors.push(format!("profiles[{at}]: {error}")),
            }
        }
        errors.extend(self.rules(&policy).into_iter().filter_map(Result::err));
        if errors.is_empty() { Ok(policy) } else { Err(errors.join("\n")) }
    }

    fn rules(&self, Policy { profiles, extenders, timing, .. }: &Policy) -> Vec<Result<(), String>> {
        let names: HashSet<_> = profiles.iter().map(|profile| profile.name).collect();
        let ConnectionEntry { accept_content_types, content_type, qps, burst, .. } = &self.client_connection;
        let is_json = |types: &str| matches!(types, "" | "application/json");
        vec![
            ensure(*qps <= 0.0 && *burst == 0, format!("clientConnection.qps and burst: {NO_RATE}")),
            ensure(is_json(content_type), format!("clientConnection.contentType: {ONLY_JSON}")),
            ensure(
                is_json(accept_content_types),
                format!("clientConnection.acceptContentTypes: {ONLY_JSON}"),
            ),
            ensure(names.len() == profiles.len(), "profiles: each needs a schedulerName of its own"),
            ensure(
                extenders.iter().filter(|extender| extender.binds()).count() <= 1,
                "extenders: only one may have a bindVerb",
            ),
            ensure(!timing.backoff.first.is_zero(), "podInitialBackoffSeconds must be above 0"),
            ensure(
                timing.backoff.first <= timing.backoff.longest,
                "podMaxBackoffSeconds must be at least podInitialBackoffSeconds",
            ),
            // It bounds the threads of one decision, and a decision takes one.
            ensure(self.parallelism != Some(0), "parallelism must be above 0"),
            ensure(
                !self.enable_profiling && !self.enable_contention_profiling,
                "enableProfiling and enableContentionProfiling must be false: there are no Go profiles; use `perf record -p PID`",
            ),
            ensure(
                self.delay_cache_until_active != Some(false),
                "delayCacheUntilActive: only the leader watches the cluster; leave it out",
            ),
            ensure(
                matches!(self.leader_election.resource_lock.as_deref(), None | Some("" | "leases")),
                "leaderElection.resourceLock must be leases",
            ),
        ]
    }
}

/// In Go a null is the same as a missing field.
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
