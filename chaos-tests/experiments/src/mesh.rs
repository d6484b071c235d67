//! Translates Chaos Mesh's PodChaos, NetworkChaos, StressChaos and DNSChaos into an Experiment.
//!
//! Each field that is understood is taken out of the spec. What remains is refused by name, unless it has a value that does nothing.

use anyhow::{Context, Result, bail, ensure};
use balsa_history::resources::{items, selector};
use serde_json::{Value, json};

use crate::api::API_VERSION;

pub const MESH_VERSION: &str = "chaos-mesh.org/v1alpha1";

pub struct Translated {
    pub experiment: Value,
    /// Where the result differs from what Chaos Mesh does.
    pub warnings: Vec<&'static str>,
}

struct Source {
    spec: Value,
    namespaces: Vec<String>,
    warnings: Vec<&'static str>,
}

pub fn translate(document: &Value, seed: u32) -> Result<Translated> {
    let mut source = Source { spec: document["spec"].clone(), namespaces: Vec::new(), warnings: Vec::new() };
    let (targets, duration) = (source.targets(seed)?, source.take("/duration"));
    let mut faults = Vec::new();
    for (verb, fields) in source.verbs(document["kind"].as_str().unwrap_or_default())? {
        let lasts = !matches!(verb, "kill" | "delete");
        ensure!(!lasts || duration.is_string(), "spec.duration is missing: every fault needs an end");
        faults.push(merged([
            json!({ "for": lasts.then_some(&duration), verb: merged([targets.clone(), fields]) }),
        ]));
    }
    let left = remaining("spec", &source.spec);
    ensure!(left.is_empty(), "these fields are not supported: {}", left.join(", "));
    source.namespaces.dedup();
    ensure!(
        source.namespaces.len() <= 1,
        "spec.selector.namespaces: an experiment stays within one namespace"
    );
    let (metadata, namespace) = (&document["metadata"], source.namespaces.pop());
    let metadata = merged([
        json!({ "name": metadata["name"], "generateName": metadata["generateName"], "namespace": metadata["namespace"] }),
        json!({ "namespace": namespace }),
    ]);
    let experiment = json!({ "apiVersion": API_VERSION, "kind": "Experiment", "metadata": metadata, "spec": { "faults": faults } });
    Ok(Translated { experiment, warnings: source.warnings })
}

impl Source {
    fn take(&mut self, pointer: &str) -> Value {
        self.spec.pointer_mut(pointer).map(Value::take).unwrap_or_default()
    }

    fn text(&mut self, pointer: &str) -> Option<String> {
        match self.take(pointer) {
            Value::Null => None,
            Value::String(text) => Some(text),
            other => Some(other.to_string()),
        }
    }

    fn percent(&mut self, pointer: &str) -> Option<String> {
        self.text(pointer).map(|number| format!("{}%", number.trim_end_matches('%')))
    }

    fn labels(&mut self, selector: &str) -> Value {
        let namespaces = self.take(&format!("{selector}/namespaces"));
        self.namespaces.extend(items(&namespaces).filter_map(Value::as_str).map(str::to_owned));
        let phases = format!("{selector}/podPhaseSelectors");
        if self.spec.pointer(&phases) == Some(&json!(["Running"])) {
            self.take(&phases);
        }
        Some(self.take(&format!("{selector}/labelSelectors")))
            .filter(|labels| !labels.is_null())
            .unwrap_or(json!({}))
    }

    fn targets(&mut self, seed: u32) -> Result<Value> {
        ensure!(self.spec["selector"].is_object(), "spec.selector is missing");
        ensure!(
            self.spec["selector"].get("namespaces").is_none_or(Value::is_array),
            "spec.selector.namespaces must be a list"
        );
        let mut targets = json!({ "pods": self.labels("/selector") });
        if let Some(expressions) =
            Some(self.take("/selector/expressionSelectors")).filter(|given| !is_idle(given))
        {
            let written = selector(&json!({ "spec": { "selector": { "matchExpressions": expressions } } }));
            targets["selector"] = written.context("spec.selector.expressionSelectors is not valid")?.into();
        }
        // A list of pods overrules the other selectors.
        if let Some(listed) = self.spec["selector"]["pods"].as_object().filter(|listed| !listed.is_empty()) {
            (self.namespaces, targets) =
                (listed.keys().cloned().collect(), json!({ "names": listed.values().next() }));
            self.take("/selector/pods");
        }
        let value = self
            .text("/value")
            .and_then(|text| text.parse::<u32>().ok())
            .filter(|value| *value > 0)
            .context("spec.value must be a positive number");
        match self.text("/mode").unwrap_or_default().as_str() {
            "all" => {}
            "one" => targets["count"] = 1.into(),
            "fixed" => targets["count"] = value?.into(),
            "fixed-percent" => targets["share"] = format!("{}%", value?).into(),
            "random-max-percent" => targets["share"] = format!("{}%", seed % value? + 1).into(),
            _ => bail!("spec.mode must be one, all, fixed, fixed-percent or random-max-percent"),
        }
        self.warnings.extend(targets.get("share").map(|_| "the share of pods is rounded up"));
        Ok(targets)
    }

    fn verbs(&mut self, kind: &str) -> Result<Vec<(&'static str, Value)>> {
        let action = self.text("/action").unwrap_or_default();
        Ok(match (kind, action.as_str()) {
            ("PodChaos", "pod-kill") => vec![(
                "delete",
                json!({ "gracePeriod": self.text("/gracePeriod").map(|seconds| seconds + "s") }),
            )],
            ("PodChaos", "container-kill") => {
                vec![("kill", json!({ "containers": self.take("/containerNames") }))]
            }
            ("PodChaos", "pod-failure") => {
                self.warnings.push("pod-failure freezes the containers, and does not replace their image");
                vec![("pause", json!({}))]
            }
            ("NetworkChaos", "partition" | "delay" | "loss" | "bandwidth" | "netem") => {
                self.network(&action)?
            }
            ("StressChaos", "") => self.stress(),
            ("DNSChaos", "error") => {
                let domains = self.take("/patterns");
                ensure!(
                    !domains.to_string().contains('?'),
                    "spec.patterns: `?` is not supported, only `*` at the end"
                );
                vec![("dnsFailure", json!({ "domains": domains }))]
            }
            ("PodChaos" | "NetworkChaos" | "StressChaos" | "DNSChaos", _) => {
                bail!("spec.action: {action:?} is not supported")
            }
            _ => bail!(
                "kind: {kind:?} is not supported, only PodChaos, NetworkChaos, StressChaos and DNSChaos"
            ),
        })
    }

    fn network(&mut self, action: &str) -> Result<Vec<(&'static str, Value)>> {
        let shape = match self.text("/direction").as_deref() {
            None | Some("to") => "one_way",
            Some("from") => "deaf",
            Some("both") => "full",
            Some(_) => bail!("spec.direction must be to, from or both"),
        };
        let count: Option<u32> = match self.text("/target/mode").as_deref() {
            None | Some("all") => None,
            Some("one") => Some(1),
            Some("fixed") => {
                Some(self.text("/target/value").unwrap_or_default().parse().context("spec.target.value")?)
            }
            Some(_) => bail!("spec.target.mode: only one, all and fixed are supported"),
        };
        let from = self.spec["target"].is_object().then(|| self.labels("/target/selector"));
        let addresses = Some(self.take("/externalTargets")).filter(|given| !is_idle(given));
        let peers = json!({ "shape": shape, "from": from, "peerCount": count, "addresses": addresses });
        let mut verbs = Vec::new();
        for verb in ["partition", "delay", "loss", "bandwidth"] {
            let fields = match verb {
                _ if verb != action && !(action == "netem" && self.spec[verb].is_object()) => continue,
                "delay" => self.delay(),
                "loss" => json!({ "packets": self.percent("/loss/loss") }),
                "bandwidth" => self.bandwidth()?,
                _ => json!({}),
            };
            verbs.push((verb, merged([peers.clone(), fields])));
        }
        Ok(verbs)
    }

    fn delay(&mut self) -> Value {
        // Without jitter, there is nothing to correlate.
        if is_idle(&self.spec["delay"]["jitter"]) {
            self.take("/delay/correlation");
        }
        json!({ "latency": self.take("/delay/latency"), "jitter": self.take("/delay/jitter") })
    }

    fn bandwidth(&mut self) -> Result<Value> {
        // Chaos Mesh requires both, so they cannot be refused.
        self.take("/bandwidth/limit");
        self.take("/bandwidth/buffer");
        self.warnings
            .push("bandwidth.limit and bandwidth.buffer do not apply: the link queues 200 ms of packets");
        let rate = self.text("/bandwidth/rate").context("spec.bandwidth.rate is missing")?;
        // As in tc, `bps` means bytes.
        Ok(json!({ "rate": rate.to_ascii_lowercase().replace("bps", "B/s") }))
    }

    fn stress(&mut self) -> Vec<(&'static str, Value)> {
        let (containers, mut verbs) = (self.take("/containerNames"), Vec::new());
        if self.spec["stressors"]["cpu"].is_object() {
            verbs.push(("cpu", json!({ "containers": containers, "workers": self.take("/stressors/cpu/workers"), "load": self.percent("/stressors/cpu/load") })));
        }
        if self.spec["stressors"]["memory"].is_object() {
            // The size is that of all workers together.
            self.take("/stressors/memory/workers");
            verbs.push((
                "memory",
                json!({ "containers": containers, "size": self.take("/stressors/memory/size") }),
            ));
        }
        verbs
    }
}

/// Joins the fields that are not null.
fn merged<const N: usize>(objects: [Value; N]) -> Value {
    let fields = objects.iter().filter_map(Value::as_object).flatten().filter(|(_, value)| !value.is_null());
    fields.map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn is_idle(value: &Value) -> bool {
    value.is_null()
        || value == 0
        || *value == json!([])
        || matches!(value.as_str(), Some("" | "0" | "0ms" | "0s"))
}

/// In a selector, even an empty or zero value narrows the choice.
fn remaining(path: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, value)| remaining(&format!("{path}.{name}"), value)).collect()
        }
        _ if value.is_null() || (is_idle(value) && !path.contains(".selector.")) => Vec::new(),
        _ => vec![path.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::experiment::Spec;

    /// Each case has two lines: a kind with the fields of its spec, and the faults or a part of the refusal.
    const CASES: &str = "PodChaos action: pod-kill, mode: one, duration: 1s, selector: {labelSelectors: {a: b}}
        [{delete: {pods: {a: b}, count: 1}}]
        PodChaos action: container-kill, containerNames: [c], mode: fixed-percent, value: '50', selector: {pods: {shop: [p]}}
        [{kill: {names: [p], share: 50%, containers: [c]}}]
        NetworkChaos action: netem, mode: all, duration: 1s, selector: {}, loss: {loss: '25'}, delay: {latency: 1ms, correlation: '100', jitter: 0ms}
        [{for: 1s, delay: {pods: {}, shape: one_way, latency: 1ms, jitter: 0ms}}, {for: 1s, loss: {pods: {}, shape: one_way, packets: 25%}}]
        NetworkChaos action: partition, direction: both, mode: all, duration: 1s, selector: {}, target: {mode: one, selector: {labelSelectors: {a: b}}}
        [{for: 1s, partition: {pods: {}, shape: full, from: {a: b}, peerCount: 1}}]
        NetworkChaos action: bandwidth, mode: all, duration: 1s, selector: {}, bandwidth: {rate: 1mbps, limit: 1, buffer: 1}
        [{for: 1s, bandwidth: {pods: {}, shape: one_way, rate: 1mB/s}}]
        StressChaos mode: all, duration: 1s, selector: {}, stressors: {cpu: {workers: 2, load: 50}, memory: {workers: 4, size: 256MB}}
        [{for: 1s, cpu: {pods: {}, workers: 2, load: 50%}}, {for: 1s, memory: {pods: {}, size: 256MB}}]
        DNSChaos action: error, patterns: [db.*], mode: all, duration: 1s, selector: {expressionSelectors: [{key: a, operator: Exists}]}
        [{for: 1s, dnsFailure: {pods: {}, selector: a, domains: [db.*]}}]
        DNSChaos action: error, mode: all, selector: {}
        spec.duration is missing
        PodChaos action: pod-kill, mode: all, selector: {nodeSelectors: {spare: ''}}
        spec.selector.nodeSelectors.spare
        PodChaos action: pod-kill, mode: all, selector: {namespaces: [a, b]}
        one namespace
        NetworkChaos action: corrupt, mode: all, selector: {}
        spec.action";

    #[test]
    fn a_file_is_translated_or_refused_by_field() {
        for case in Vec::from_iter(CASES.lines().map(str::trim)).chunks(2) {
            let (kind, spec) = case[0].split_once(' ').unwrap();
            match translate(
                &serde_saphyr::from_str(&format!("{{kind: {kind}, spec: {{{spec}}}}}")).unwrap(),
                1,
            ) {
                Ok(Translated { experiment, .. }) => {
                    Spec::parse(&serde_json::from_value(experiment["spec"].clone()).unwrap()).unwrap();
                    assert_eq!(
                        experiment["spec"]["faults"],
                        serde_saphyr::from_str::<Value>(case[1]).unwrap()
                    );
                }
                Err(error) => assert!(error.to_string().contains(case[1]), "{}: {error}", case[0]),
            }
        }
    }
}
