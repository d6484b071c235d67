//! Makes scripts. The seed, the script's number, the data files and upstream's schemas decide everything.

use balsa_machinery::json::text;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::catalog::{Resource, Schemas};
use super::edit::{Edit, merge, merge_patch};
use super::expressions::Templates;
use super::mutate::{Mutator, Values};
use super::script::{FORMS, Script, Step, TRANSPORTS, Verb};
use super::{limits, mask, yaml};

const CHANGES: [Verb; 7] = [
    Verb::Update,
    Verb::Update,
    Verb::Replace,
    Verb::MergePatch,
    Verb::StrategicPatch,
    Verb::JsonPatch,
    Verb::Apply,
];
/// Subresources that take a POST.
const POSTED: [&str; 3] = ["binding", "eviction", "token"];

pub(super) struct Generator<'a> {
    mutator: Mutator<'a>,
}

impl<'a> Generator<'a> {
    pub fn new(schemas: &'a Schemas, values: &'a Values, seed: u64) -> Self {
        Self { mutator: Mutator { schemas, values, random: StdRng::seed_from_u64(seed) } }
    }

    /// Creates the sample, writes each subresource and deletes it, all with valid bodies.
    pub fn valid(resource: &Resource) -> Script {
        let mut steps = vec![Step::new(Verb::Create, resource.sample.object.clone())];
        if resource.is_stored {
            for (name, body) in &resource.sample.subresources {
                let verb = if POSTED.contains(&name.as_str()) { Verb::Create } else { Verb::Update };
                // The later requests need a pod that is neither bound nor evicted.
                let query = if verb == Verb::Create { "dryRun=All".to_owned() } else { String::new() };
                steps.push(Step { subresource: name.clone(), query, ..Step::new(verb, body.clone()) });
            }
            steps.extend(
                [Verb::Get, Verb::GetProtobuf, Verb::Delete].map(|verb| Step::new(verb, Value::Null)),
            );
        }
        script(resource, steps)
    }

    /// Either the create of a changed sample, or the create of the valid one and a sequence of changes to it.
    pub fn random(&mut self, resource: &Resource) -> Script {
        let sample = &resource.sample.object;
        let mut script = script(resource, Vec::new());
        if !resource.is_stored || self.chance(0.5) {
            let verb = if resource.is_stored && self.chance(0.15) { Verb::Apply } else { Verb::Create };
            let edit = self.mutator.edit(sample, "");
            script.steps.push(self.write(verb, "", &Bodies { stored: sample, valid: sample }, &edit));
        } else {
            let (verb, query) =
                if self.chance(0.25) { (Verb::Apply, "fieldManager=one") } else { (Verb::Create, "") };
            script.steps.push(Step { query: query.into(), ..Step::new(verb, sample.clone()) });
            for _ in 0..self.mutator.random.random_range(1..=limits::SEQUENCE_STEPS) {
                let step = self.later_step(resource);
                // The result of this merge depends on whether a controller has written the status yet.
                if step.verb == Verb::StrategicPatch
                    && step.body["status"].is_object()
                    && mask::is_controlled(&script)
                {
                    continue;
                }
                let is_delete = step.verb == Verb::Delete;
                script.steps.push(step);
                // A controller finishes this deletion at its own pace.
                if is_delete && mask::is_controlled(&script) {
                    return script;
                }
            }
        }
        if resource.is_stored {
            script.steps.extend([Verb::Get, Verb::GetProtobuf].map(|verb| Step::new(verb, Value::Null)));
            let view = self.view(&script);
            script.steps.push(view);
            if self.chance(0.2) {
                script.steps.push(Step::new(Verb::UpdateProtobuf, Value::Null));
            }
        }
        script
    }

    pub fn expressions(&mut self, templates: &Templates) -> Script {
        templates.script(&mut self.mutator.random)
    }

    /// A get, list or watch, in any form.
    fn view(&mut self, script: &Script) -> Step {
        let verbs = [Verb::Get, Verb::List, Verb::Watch, Verb::Watch];
        // The events of a controller's writes come at its own pace.
        let verbs = if mask::is_controlled(script) { &verbs[..2] } else { &verbs };
        let mut step = Step::new(*verbs.choose(&mut self.mutator.random).expect("not empty"), Value::Null);
        step.form = self.one_of(&FORMS, 0.8);
        match (step.verb, step.form.as_str()) {
            // The mask finds no metadata in a list in protobuf, and no server streams YAML.
            (Verb::List, "protobuf") | (Verb::Watch, "yaml") => step.form = "table".into(),
            (_, "table") => step.query = self.one_of(&["includeObject=None", "includeObject=Object"], 0.5),
            _ => {}
        }
        if step.verb == Verb::Watch {
            step.transport = self.one_of(&TRANSPORTS, 0.7);
        }
        step
    }

    /// One of the words with this probability, or else the empty string.
    fn one_of(&mut self, words: &[&str], probability: f64) -> String {
        let word = words.choose(&mut self.mutator.random).expect("not empty");
        if self.chance(probability) { (*word).to_owned() } else { String::new() }
    }

    fn later_step(&mut self, resource: &Resource) -> Step {
        if self.chance(0.08) {
            let options = self.mutator.values.usual.get("DeleteOptions");
            let options = options.and_then(|options| options.choose(&mut self.mutator.random));
            return self.with_options(Step::new(Verb::Delete, options.cloned().unwrap_or_default()));
        }
        let sample = &resource.sample.object;
        let verb = *CHANGES.choose(&mut self.mutator.random).expect("not empty");
        let subresources: Vec<_> = resource.sample.subresources.iter().collect();
        let Some((name, body)) = subresources.choose(&mut self.mutator.random).filter(|_| self.chance(0.5))
        else {
            let edit = self.mutator.edit(sample, "");
            return self.write(verb, "", &Bodies { stored: sample, valid: sample }, &edit);
        };
        let verb = if POSTED.contains(&name.as_str()) { Verb::Create } else { verb };
        let (stored, mut valid) =
            if body["kind"].is_string() { (&json!({}), json!({})) } else { (sample, sample.clone()) };
        merge(&mut valid, body);
        let within = if body["status"].is_object() && self.chance(0.8) { "/status" } else { "" };
        let edit = self.mutator.edit(&valid, within);
        self.write(verb, name, &Bodies { stored, valid: &valid }, &edit)
    }

    /// The request with which `verb` asks for the valid body with one edit.
    fn write(&mut self, verb: Verb, subresource: &str, bodies: &Bodies<'_>, edit: &Edit) -> Step {
        let mut wanted = bodies.valid.clone();
        edit.apply(&mut wanted);
        let body = match verb {
            Verb::Update | Verb::MergePatch => merge_patch(bodies.stored, &wanted),
            Verb::StrategicPatch => self.with_directive(merge_patch(bodies.stored, &wanted)),
            Verb::JsonPatch => self.json_patch(bodies, edit),
            _ => wanted,
        };
        self.with_options(Step {
            subresource: subresource.into(),
            change: edit.describe(),
            ..Step::new(verb, body)
        })
    }

    fn json_patch(&mut self, bodies: &Bodies<'_>, edit: &Edit) -> Value {
        let members = ["spec", "status"].into_iter().filter(|key| bodies.stored[key] != bodies.valid[key]);
        let mut operations: Vec<_> = members
            .map(|key| json!({ "op": "add", "path": format!("/{key}"), "value": bodies.valid[key] }))
            .collect();
        let operation =
            ["add", "add", "replace", "replace", "replace", "test"].choose(&mut self.mutator.random);
        operations.push(match &edit.value {
            Some(value) => json!({ "op": operation, "path": edit.pointer, "value": value }),
            None if self.chance(0.8) => json!({ "op": "remove", "path": edit.pointer }),
            None => json!({ "op": "move", "from": edit.pointer, "path": "/metadata/labels/moved" }),
        });
        operations.into()
    }

    /// Now and then puts `$patch` into the first list of objects of a patch, or else into its innermost object.
    fn with_directive(&mut self, mut patch: Value) -> Value {
        if self.chance(0.8) {
            return patch;
        }
        let mut pointer = String::new();
        while let Some(Value::Object(members)) = patch.pointer(&pointer)
            && let Some((key, child)) =
                members.iter().find(|(_, child)| child.is_object() || child[0].is_object())
        {
            pointer = super::edit::child_pointer(&pointer, key);
            if child.is_array() {
                pointer.push_str("/0");
                break;
            }
        }
        let directive = ["replace", "delete"].choose(&mut self.mutator.random);
        Edit { pointer: format!("{pointer}/$patch"), value: Some(json!(directive)) }.apply(&mut patch);
        patch
    }

    fn with_options(&mut self, mut step: Step) -> Step {
        let mut query = Vec::new();
        if step.verb == Verb::Apply {
            query.push(if self.chance(0.5) { "fieldManager=one" } else { "fieldManager=two" });
            query.extend(self.chance(0.6).then_some("force=true"));
        }
        // kube-apiserver ignores the query of a delete that has a body, and Balsa does not (docs/divergence.md).
        let takes_query = step.verb != Verb::Delete || step.body.is_null();
        query.extend((takes_query && self.chance(0.12)).then_some("dryRun=All"));
        query.extend((step.verb != Verb::Delete && self.chance(0.1)).then_some("fieldValidation=Strict"));
        step.query = query.join("&");
        if matches!(step.verb, Verb::Create | Verb::Replace | Verb::Apply) {
            step.yaml = self.one_of(&yaml::GENERATED_STYLES, 0.15);
        }
        if self.chance(0.12) {
            let needed = match step.verb {
                _ if self.chance(0.2) => "update",
                Verb::Create => "create",
                Verb::Replace | Verb::Update => "update",
                Verb::Delete => "delete",
                _ => "patch",
            };
            let has_subresource = !step.subresource.is_empty() && self.chance(0.85);
            step.right =
                if has_subresource { format!("{needed}/{}", step.subresource) } else { needed.to_owned() };
        }
        step
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.mutator.random.random_bool(probability)
    }
}

struct Bodies<'v> {
    /// What the server is assumed to hold. A patch is the difference from this.
    stored: &'v Value,
    /// A body that the server would accept.
    valid: &'v Value,
}

fn script(resource: &Resource, steps: Vec<Step>) -> Script {
    let name = text(&resource.sample.object, "/metadata/name").to_owned();
    Script { comments: Vec::new(), collection: resource.collection.clone(), name, steps }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::catalog::Sample;
    use super::super::data;
    use super::*;

    fn scripts(seed: u64) -> Vec<String> {
        let folder = Path::new(data::FOLDER);
        let (schemas, values) = (Schemas(Value::Null), data::read(folder, "values.yaml").unwrap());
        let mut generator = Generator::new(&schemas, &values, seed);
        let samples = data::read::<Vec<Sample>>(folder, "samples.yaml").unwrap().into_iter();
        let resources = samples.map(|sample| Resource {
            id: String::new(),
            collection: "/api/v1/a".into(),
            is_stored: true,
            sample,
        });
        resources.map(|resource| generator.random(&resource).to_string()).collect()
    }

    #[test]
    fn the_seed_decides_the_scripts_and_their_text_parses() {
        let first = scripts(1);
        assert_eq!(first, scripts(1));
        assert_ne!(first, scripts(2));
        for text in first {
            assert_eq!(Script::parse(&text).unwrap().to_string(), text);
        }
    }
}
