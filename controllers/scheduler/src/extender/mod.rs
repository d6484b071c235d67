//! Calls extenders, the HTTP services that filter, score, review preemptions or bind.
//!
//! An extender can only narrow what the plugins allow: nodes that it was not asked about are ignored, and it can name as
//! victims only pods of lower priority. Source of the messages: `k8s.io/kube-scheduler/extender/v1`.

mod endpoint;
mod tls;

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use balsa_base::json::items;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tracing::warn;

use self::endpoint::Endpoint;
use self::tls::TlsEntry;
use crate::facts::{NodeInfo, PodFacts};
use crate::limits::EXTENDER_TIMEOUT;
use crate::parse::{duration, ensure};
use crate::plugin::{BEST, Cause, Plugin, Rejection};
use crate::preempt::Candidate;
use crate::resources::is_extended;

/// The highest score that an extender should give.
const EXTENDER_BEST: i64 = 10;

pub struct Extender {
    entry: ExtenderEntry,
    endpoint: Endpoint,
}

/// An empty verb is not called.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ExtenderEntry {
    url_prefix: String,
    filter_verb: String,
    prioritize_verb: String,
    preempt_verb: String,
    bind_verb: String,
    weight: u32,
    #[serde(rename = "enableHTTPS")]
    enable_https: bool,
    tls_config: TlsEntry,
    #[serde(deserialize_with = "duration")]
    http_timeout: Option<Duration>,
    node_cache_capable: bool,
    managed_resources: Vec<Managed>,
    ignorable: bool,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Managed {
    name: String,
    ignored_by_scheduler: bool,
}

impl ExtenderEntry {
    pub fn ignored_resources(&self) -> impl Iterator<Item = &str> {
        self.managed_resources
            .iter()
            .filter(|managed| managed.ignored_by_scheduler)
            .map(|managed| managed.name.as_str())
    }
}

/// An extender gives no hints, so any event may help a pod that it rejected.
impl Plugin for Extender {
    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodCame, Cause::PodLeft, Cause::Namespace, Cause::Storage, Cause::Devices]
    }

    fn reads_whole_nodes(&self) -> bool {
        let is_asked = !self.entry.filter_verb.is_empty() || !self.entry.prioritize_verb.is_empty();
        is_asked && !self.entry.node_cache_capable
    }
}

impl Extender {
    pub fn new(entry: ExtenderEntry) -> Result<Self, String> {
        ensure(
            entry.prioritize_verb.is_empty() || entry.weight > 0,
            "prioritizeVerb needs a weight above 0",
        )?;
        ensure(
            !entry.enable_https || entry.url_prefix.starts_with("https:"),
            "enableHTTPS needs a urlPrefix with https://",
        )?;
        ensure(
            entry.managed_resources.iter().all(|managed| is_extended(&managed.name)),
            "managedResources takes only names such as example.com/gpu",
        )?;
        let endpoint = Endpoint::new(
            &entry.url_prefix,
            &entry.tls_config,
            entry.http_timeout.unwrap_or(EXTENDER_TIMEOUT),
        )?;
        Ok(Self { entry, endpoint })
    }

    pub fn is_interested(&self, pod: &PodFacts) -> bool {
        let managed = &self.entry.managed_resources;
        let mut lists = pod
            .containers()
            .flat_map(|container| &container.resources)
            .flat_map(|all| all.requests.iter().chain(&all.limits));
        managed.is_empty() || lists.any(|list| managed.iter().any(|managed| list.contains_key(&managed.name)))
    }

    pub fn reads_whole_victims(&self) -> bool {
        !self.entry.preempt_verb.is_empty() && !self.entry.node_cache_capable
    }

    pub fn binds(&self) -> bool {
        !self.entry.bind_verb.is_empty()
    }

    /// Takes the rejected nodes out of `nodes` and returns them.
    pub async fn filter<'a>(
        &self,
        pod: &PodFacts,
        nodes: &mut Vec<&'a NodeInfo>,
    ) -> Result<Vec<(&'a NodeInfo, Rejection)>, String> {
        if self.entry.filter_verb.is_empty() || nodes.is_empty() {
            return Ok(Vec::new());
        }
        let answer = self.call(&self.entry.filter_verb, self.about(pod, nodes)).await;
        let Some(answer) = self.excuse(answer)? else { return Ok(Vec::new()) };
        let passed: HashSet<_> =
            match field(&answer, "NodeNames").as_array().filter(|_| self.entry.node_cache_capable) {
                Some(names) => names.iter().filter_map(Value::as_str).collect(),
                None => items(field(field(&answer, "Nodes"), "items"))
                    .filter_map(|node| node["metadata"]["name"].as_str())
                    .collect(),
            };
        let rejected = nodes.extract_if(.., |node| !passed.contains(node.name.as_str())).map(|node| {
            let lasting = field(&answer, "FailedAndUnresolvableNodes")[&node.name].as_str();
            let reason = lasting.or(field(&answer, "FailedNodes")[&node.name].as_str());
            let reason = reason.unwrap_or("node(s) were rejected by an extender").to_owned();
            (node, Rejection { is_resolvable: lasting.is_none(), ..Rejection::lasting(reason) })
        });
        Ok(rejected.collect())
    }

    /// Adds its scores to `totals`. As in stock, a failure here never holds a pod up.
    pub async fn prioritize(&self, pod: &PodFacts, nodes: &[&NodeInfo], totals: &mut [i64]) {
        if self.entry.prioritize_verb.is_empty() {
            return;
        }
        let answer = match self.call(&self.entry.prioritize_verb, self.about(pod, nodes)).await {
            Ok(answer) => answer,
            Err(error) => return warn!(error, "nodes are compared without an extender's scores"),
        };
        let scores: HashMap<_, _> = items(&answer)
            .filter_map(|item| field(item, "Host").as_str().zip(field(item, "Score").as_i64()))
            .collect();
        let factor = i64::from(self.entry.weight) * BEST / EXTENDER_BEST;
        for (node, total) in nodes.iter().zip(totals) {
            *total = total.saturating_add(
                scores.get(node.name.as_str()).map_or(0, |score| score.saturating_mul(factor)),
            );
        }
    }

    /// Lets the extender drop candidates, or change their victims.
    pub async fn preempt(&self, pod: &PodFacts, candidates: &mut Vec<Candidate<'_>>) -> Result<(), String> {
        if self.entry.preempt_verb.is_empty() || candidates.is_empty() {
            return Ok(());
        }
        let answer = self.call(&self.entry.preempt_verb, self.about_victims(pod, candidates)).await;
        if let Some(reviewed) = self.excuse(answer.and_then(|answer| reviewed(pod, candidates, &answer)))? {
            *candidates = reviewed;
        }
        Ok(())
    }

    pub async fn bind(&self, pod: &PodFacts, node: &str) -> Result<(), String> {
        let question = json!({ "PodName": pod.key.name, "PodNamespace": pod.key.namespace, "PodUID": pod.uid, "Node": node });
        self.call(&self.entry.bind_verb, question).await.map(drop)
    }

    fn about(&self, pod: &PodFacts, nodes: &[&NodeInfo]) -> Value {
        if self.entry.node_cache_capable {
            return json!({ "Pod": pod.pod, "NodeNames": Vec::from_iter(nodes.iter().map(|node| &node.name)) });
        }
        json!({ "Pod": pod.pod, "Nodes": { "items": Vec::from_iter(nodes.iter().map(|node| node.whole())) } })
    }

    fn about_victims(&self, pod: &PodFacts, candidates: &[Candidate<'_>]) -> Value {
        let is_brief = self.entry.node_cache_capable;
        let nodes = candidates.iter().map(|Candidate { node, victims, violations }| {
            let pods = victims
                .iter()
                .map(|victim| if is_brief { json!({ "UID": victim.uid }) } else { json!(victim.whole) });
            (node.name.clone(), json!({ "Pods": Vec::from_iter(pods), "NumPDBViolations": violations }))
        });
        let name = if is_brief { "NodeNameToMetaVictims" } else { "NodeNameToVictims" };
        json!({ "Pod": pod.pod, name: Map::from_iter(nodes) })
    }

    async fn call(&self, verb: &str, question: Value) -> Result<Value, String> {
        let failed =
            |error: &str| format!("failed {verb} with extender at URL {}: {error}", self.entry.url_prefix);
        let answer = self.endpoint.post(verb, &question).await.map_err(|error| failed(&error.to_string()))?;
        match field(&answer, "Error").as_str() {
            None | Some("") => Ok(answer),
            Some(error) => Err(failed(error)),
        }
    }

    /// Turns the failure of an ignorable extender into `None`.
    fn excuse<T>(&self, result: Result<T, String>) -> Result<Option<T>, String> {
        match result {
            Err(error) if self.entry.ignorable => {
                warn!(error, "an ignorable extender is skipped");
                Ok(None)
            }
            result => result.map(Some),
        }
    }
}

fn reviewed<'a>(
    pod: &PodFacts,
    asked: &[Candidate<'a>],
    answer: &Value,
) -> Result<Vec<Candidate<'a>>, String> {
    let mut candidates = Vec::new();
    for &Candidate { node, violations, .. } in asked {
        let verdict = &field(answer, "NodeNameToMetaVictims")[&node.name];
        let uids: HashSet<_> =
            items(field(verdict, "Pods")).filter_map(|victim| field(victim, "UID").as_str()).collect();
        let victims: Vec<_> = node
            .pods_below(pod.priority)
            .iter()
            .filter(|other| uids.contains(&*other.uid))
            .cloned()
            .collect();
        ensure(
            victims.len() == uids.len(),
            format!("an extender named a victim that is no pod of lower priority on node {}", node.name),
        )?;
        if !victims.is_empty() {
            let violations =
                field(verdict, "NumPDBViolations").as_u64().map_or(violations, |count| count as usize);
            candidates.push(Candidate { node, victims, violations });
        }
    }
    Ok(candidates)
}

/// Go reads the names of fields in any case, and extenders rely on that.
fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    let mut fields = object.as_object().into_iter().flatten();
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or(&Value::Null, |(_, value)| value)
}
