//! Builds the set of plugins for one `schedulerName`.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::facts::PodFacts;
use crate::parse::{API_VERSION, decode, ensure};
use crate::plugin::Plugin;
use crate::plugins::{
    ALL, CEL_SCORE, DYNAMIC_RESOURCES, Definition, GANGS, GATES, PREEMPTION, RESOURCES_FIT,
};

pub const DEFAULT_NAME: &str = "default-scheduler";

const MULTI_POINT: &str = "multiPoint";
const POINTS: &str = "multiPoint preEnqueue queueSort preFilter filter postFilter preScore score reserve permit preBind \
    bind postBind placementGenerate placementScore podGroupPostFilter";
/// A plugin that runs at the first point also runs at the second, if it has that.
const TIED_POINTS: [(&str, &str); 4] =
    [("filter", "preFilter"), ("filter", "reserve"), ("filter", "preBind"), ("score", "preScore")];

pub struct Profile {
    /// The source of events; the recorder needs it for as long as the process lives.
    pub name: &'static str,
    /// Zero lets the size of the cluster decide.
    pub percentage_of_nodes: usize,
    pub filters: Vec<Enabled>,
    pub scores: Vec<Enabled>,
    pub preemption: Option<Preemption>,
    /// A pod that fits nowhere may free the devices of its idle claims.
    pub deallocates: bool,
    /// A pod whose resource claim is missing is not marked unschedulable.
    pub awaits_claims: bool,
    pub honours_groups: bool,
    honours_gates: bool,
}

pub struct Enabled {
    pub name: &'static str,
    pub weight: i64,
    pub plugin: Arc<dyn Plugin>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ProfileEntry {
    scheduler_name: Option<String>,
    percentage_of_nodes_to_score: Option<usize>,
    /// By extension point.
    plugins: BTreeMap<String, PluginSet>,
    plugin_config: Vec<PluginConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PluginSet {
    enabled: Vec<PluginEntry>,
    disabled: Vec<PluginEntry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PluginEntry {
    name: String,
    /// Zero stands for 1.
    #[serde(default)]
    weight: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PluginConfig {
    name: String,
    #[serde(default)]
    args: Map<String, Value>,
}

/// Names and weights, in the order in which the plugins run.
type Chosen = Vec<(&'static Definition, i64)>;

impl Profile {
    /// `ignored` are the resources that extenders account for.
    pub fn new(entry: &ProfileEntry, percentage_of_nodes: usize, ignored: &[&str]) -> Result<Self, String> {
        entry.validate()?;
        let percentage_of_nodes = entry.percentage_of_nodes_to_score.unwrap_or(percentage_of_nodes);
        ensure(percentage_of_nodes <= 100, "percentageOfNodesToScore must be from 0 to 100")?;
        let mut built = HashMap::new();
        for Definition { name, build, .. } in ALL.iter().filter(|definition| definition.name != PREEMPTION) {
            let mut args = entry.args_of(name);
            if *name == RESOURCES_FIT && !ignored.is_empty() {
                args["ignoredResources"] = json!(ignored);
            }
            built.insert(*name, build(args).map_err(|error| format!("args of {name}: {error}"))?);
        }
        let preemption = Preemption::new(entry.args_of(PREEMPTION))
            .map_err(|error| format!("args of {PREEMPTION}: {error}"))?;
        let enabled = |point| {
            let chosen = entry.at(point).into_iter();
            chosen
                .map(|(Definition { name, .. }, weight)| Enabled {
                    name,
                    weight,
                    plugin: built[name].clone(),
                })
                .collect()
        };
        Ok(Self {
            name: entry.scheduler_name.clone().map_or(DEFAULT_NAME, |name| name.leak()),
            percentage_of_nodes,
            filters: enabled("filter"),
            scores: enabled("score"),
            preemption: entry.runs(PREEMPTION, "postFilter").then_some(preemption),
            awaits_claims: entry.runs(DYNAMIC_RESOURCES, "preEnqueue"),
            deallocates: entry.runs(DYNAMIC_RESOURCES, "postFilter"),
            honours_groups: entry.runs(GANGS, "filter") && entry.runs(GANGS, "permit"),
            honours_gates: entry.runs(GATES, "preEnqueue"),
        })
    }

    pub fn is_gated(&self, pod: &PodFacts) -> bool {
        self.honours_gates && pod.spec().scheduling_gates.as_ref().is_some_and(|gates| !gates.is_empty())
    }
}

impl ProfileEntry {
    /// Each point inherits from `multiPoint`, which inherits the default plugins.
    fn at(&self, point: &str) -> Chosen {
        let mut chosen = match point {
            MULTI_POINT => ALL.iter().map(|definition| (definition, definition.weight)).collect(),
            _ => self
                .at(MULTI_POINT)
                .into_iter()
                .filter(|(definition, _)| definition.extends(point))
                .collect::<Chosen>(),
        };
        let Some(set) = self.plugins.get(point) else { return chosen };
        chosen.retain(|(definition, _)| {
            !set.disabled.iter().any(|off| off.name == "*" || off.name == definition.name)
        });
        let mut first = Vec::new();
        for entry in &set.enabled {
            let Ok(definition) = find(&entry.name) else { continue };
            let plugin = (definition, entry.weight.max(1).into());
            match chosen.iter().position(|(inherited, _)| inherited.name == entry.name) {
                Some(at) if point == MULTI_POINT => chosen[at] = plugin,
                Some(at) => {
                    chosen.remove(at);
                    first.push(plugin);
                }
                None => chosen.push(plugin),
            }
        }
        [first, chosen].concat()
    }

    fn runs(&self, name: &str, point: &str) -> bool {
        self.at(point).iter().any(|(definition, _)| definition.name == name)
    }

    fn args_of(&self, name: &str) -> Value {
        let config = self.plugin_config.iter().find(|config| config.name == name);
        let mut args = config.map(|config| config.args.clone()).unwrap_or_default();
        // A wrong kind or version stays, and is refused as an unknown field.
        args.retain(|field, value| match field.as_str() {
            "apiVersion" => value != API_VERSION,
            "kind" => *value != format!("{name}Args"),
            _ => true,
        });
        args.into()
    }

    fn validate(&self) -> Result<(), String> {
        ensure(self.scheduler_name.as_deref() != Some(""), "schedulerName must not be empty")?;
        for (point, set) in &self.plugins {
            set.validate(point).map_err(|error| format!("plugins.{point}: {error}"))?;
        }
        let mut seen = HashSet::new();
        for PluginConfig { name, .. } in &self.plugin_config {
            ensure(seen.insert(find(name)?.name), format!("pluginConfig: {name} is listed twice"))?;
        }
        let is_named =
            self.plugins.values().flat_map(|set| &set.enabled).any(|entry| entry.name == CEL_SCORE);
        ensure(
            !(is_named || seen.contains(CEL_SCORE))
                || (self.runs(CEL_SCORE, "score") && !self.args_of(CEL_SCORE)["expression"].is_null()),
            format!("{CEL_SCORE} must be enabled at score and have args.expression in pluginConfig"),
        )?;
        for (point, needed) in [("queueSort", "PrioritySort"), ("bind", "DefaultBinder")] {
            ensure(
                !self.at(point).is_empty(),
                format!("plugins.{point}: one plugin is required; enable {needed}"),
            )?;
        }
        for (point, tied) in TIED_POINTS {
            for (Definition { name, .. }, _) in
                self.at(point).into_iter().filter(|(definition, _)| definition.extends(tied))
            {
                ensure(
                    self.runs(name, tied),
                    format!("{name} cannot run at {point} without {tied}; enable or disable both"),
                )?;
            }
        }
        Ok(())
    }
}

impl PluginSet {
    fn validate(&self, point: &str) -> Result<(), String> {
        ensure(
            POINTS.split(' ').any(|known| known == point),
            format!("there is no such extension point; there are {POINTS}"),
        )?;
        let mut seen = HashSet::new();
        for PluginEntry { name, .. } in &self.enabled {
            let definition = find(name)?;
            ensure(
                point == MULTI_POINT || definition.extends(point),
                format!("{name} runs only at {}", definition.points),
            )?;
            ensure(seen.insert(name), format!("{name} is listed twice"))?;
        }
        Ok(())
    }
}

fn find(name: &str) -> Result<&'static Definition, String> {
    let found = ALL.iter().find(|definition| definition.name == name);
    found.ok_or_else(|| {
        format!("there is no plugin {name:?} here; leave it out, or serve its logic as an extender")
    })
}

/// The arguments of DefaultPreemption.
#[derive(Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Preemption {
    pub min_candidate_nodes_percentage: usize,
    pub min_candidate_nodes_absolute: usize,
}

impl Default for Preemption {
    fn default() -> Self {
        Self { min_candidate_nodes_percentage: 10, min_candidate_nodes_absolute: 100 }
    }
}

impl Preemption {
    pub fn new(args: Value) -> Result<Self, String> {
        let args: Self = decode(args)?;
        ensure(
            args.min_candidate_nodes_percentage <= 100,
            "minCandidateNodesPercentage must be from 0 to 100",
        )?;
        ensure(
            args.min_candidate_nodes_percentage > 0 || args.min_candidate_nodes_absolute > 0,
            "minCandidateNodesPercentage or minCandidateNodesAbsolute must be above 0",
        )?;
        Ok(args)
    }
}
