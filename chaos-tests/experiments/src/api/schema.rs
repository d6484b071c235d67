//! Derives the CustomResourceDefinitions. They refuse unknown fields and feed `kubectl explain`; values are checked when a run starts.

use balsa_machinery::chaos::GROUP;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use super::spec::{ExperimentSpec, NAMESPACED, ScheduleSpec};
use super::strike::StrikeSpec;
use super::{ClusterExperiment, ClusterSchedule, Experiment, Kind, Schedule, Strike};
use crate::limits::{PODS_PER_FAULT, TEXT_CHARS};

/// The title and the JSON path of a column of `kubectl get`.
type Column = (&'static str, &'static str);

const MESSAGE: Column = ("Message", ".status.message");
const PHASE: Column = ("Phase", ".status.phase");
const STRIKE_COLUMNS: &[Column] = &[("Pod", ".spec.pod"), ("Node", ".spec.nodeName"), PHASE];
const EXPERIMENT_COLUMNS: &[Column] = &[PHASE, ("Verdict", ".status.verdict"), MESSAGE];
const SCHEDULE_COLUMNS: &[Column] =
    &[("Schedule", ".spec.schedule"), ("Suspend", ".spec.suspend"), ("Last", ".status.lastTime"), MESSAGE];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Namespaced,
    Cluster,
}

pub fn definitions() -> Vec<Value> {
    let mut strike = definition::<Strike, StrikeSpec>(Scope::Namespaced, STRIKE_COLUMNS);
    strike["spec"]["versions"][0]["selectableFields"] = json!([{ "jsonPath": ".spec.nodeName" }]);
    vec![
        strike,
        definition::<Experiment, ExperimentSpec>(Scope::Namespaced, EXPERIMENT_COLUMNS),
        definition::<Schedule, ScheduleSpec>(Scope::Namespaced, SCHEDULE_COLUMNS),
        definition::<ClusterExperiment, ExperimentSpec>(Scope::Cluster, EXPERIMENT_COLUMNS),
        definition::<ClusterSchedule, ScheduleSpec>(Scope::Cluster, SCHEDULE_COLUMNS),
    ]
}

fn definition<K: Kind, S: JsonSchema>(scope: Scope, columns: &[Column]) -> Value {
    let mut generator =
        SchemaSettings::default().with(|settings| settings.inline_subschemas = true).into_generator();
    let spec = structural(S::json_schema(&mut generator).as_value(), scope);
    // The controller of a newer release may write more than this one knows.
    let status = json!({ "type": "object", "description": "Progress and results.", "x-kubernetes-preserve-unknown-fields": true });
    let schema = json!({
        "type": "object", "description": spec["description"], "required": ["spec"],
        "properties": { "spec": spec, "status": status },
    });
    let age = json!({ "name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp" });
    let columns = columns
        .iter()
        .map(|(name, path)| json!({ "name": name, "type": "string", "jsonPath": path }))
        .chain([age]);
    let version = json!({
        "name": "v1", "served": true, "storage": true, "subresources": { "status": {} },
        "schema": { "openAPIV3Schema": schema }, "additionalPrinterColumns": Vec::from_iter(columns),
    });
    // A tenant may list everything in the category.
    let (scope, category) =
        if scope == Scope::Cluster { ("Cluster", "clusterchaos") } else { ("Namespaced", "chaos") };
    json!({
        "metadata": { "name": format!("{}.{GROUP}", K::PLURAL) },
        "spec": { "group": GROUP, "scope": scope, "names": { "kind": K::NAME, "plural": K::PLURAL, "categories": [category] }, "versions": [version] },
    })
}

/// Turns a derived schema into the form of a definition, and gives texts, lists and numbers a bound.
fn structural(derived: &Value, scope: Scope) -> Value {
    let mut schema = derived.as_object().cloned().unwrap_or_default();
    schema.retain(|keyword, _| !["default", "format", "required", NAMESPACED].contains(&keyword.as_str()));
    // An optional field has its type and "null".
    let kind = derived["type"].get(0).unwrap_or(&derived["type"]).as_str();
    schema.extend(kind.map(|kind| ("type".to_owned(), kind.into())));
    let bound = match kind {
        Some("string") if !schema.contains_key("enum") => Some(("maxLength", json!(TEXT_CHARS))),
        Some("array") => Some(("maxItems", json!(PODS_PER_FAULT))),
        Some("integer") => Some(("maximum", json!(u32::MAX))),
        _ => None,
    };
    if let Some((keyword, bound)) = bound {
        schema.entry(keyword).or_insert(bound);
    }
    if let Some(items) = schema.get_mut("items") {
        *items = structural(items, scope);
    }
    if let Some(Value::Object(fields)) = schema.get_mut("properties") {
        *fields = fields_in(scope, fields);
    }
    schema.into()
}

fn fields_in(scope: Scope, fields: &Map<String, Value>) -> Map<String, Value> {
    let in_scope = |(name, field): (&String, &Value)| {
        let field = field.get(NAMESPACED).filter(|_| scope == Scope::Namespaced).unwrap_or(field);
        (!field.is_null()).then(|| (name.clone(), structural(field, scope)))
    };
    fields.iter().filter_map(in_scope).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults_of(kind: &str) -> Value {
        let definition = definitions().into_iter().find(|one| one["spec"]["names"]["kind"] == kind).unwrap();
        let spec = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
        spec["properties"]["faults"]["items"]["properties"].clone()
    }

    #[test]
    fn only_the_cluster_wide_kind_has_the_fields_of_machines() {
        let of_cluster = faults_of("ClusterExperiment");
        let namespaced = faults_of("Experiment");
        for field in [
            "/silence",
            "/kill/properties/target",
            "/delay/properties/peers",
            "/loss/properties/shape/enum/3",
        ] {
            assert!(of_cluster.pointer(field).is_some() && namespaced.pointer(field).is_none(), "{field}");
        }
        assert_eq!(namespaced["delete"], of_cluster["delete"]);
    }

    #[test]
    fn no_keyword_is_left_that_the_api_server_refuses() {
        let text = json!(definitions()).to_string();
        for keyword in ["$ref", "anyOf", "oneOf", "allOf", "null", NAMESPACED] {
            assert!(!text.contains(&format!("\"{keyword}\"")), "{keyword}");
        }
    }
}
