//! Compares the objects of two trials, apart from uids, times, generated names, and the fields that vary without a fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use balsa_history::difference::{Field, between};
use balsa_history::resources::{text, unready_pods};
use serde_json::{Value, json};

const VOLATILE_FIELDS: [&str; 6] = [
    "uid",
    "resourceVersion",
    "managedFields",
    "observedGeneration",
    "nodeName",
    "volume.kubernetes.io/selected-node",
];
/// They name the operator's pod and node, where an object records who created it.
const TOKEN_CLAIMS: &str = "authentication.kubernetes.io/";
const TOKEN_VOLUME: &str = "kube-api-access-";
const LINE_CHARS: usize = 300;

/// Resource and name. A generated name ends in `*`.
type Key = (String, String);

#[derive(Default)]
pub struct EndState {
    objects: Vec<(Key, Value)>,
    /// All workloads have their pods.
    pub is_ready: bool,
}

pub struct Reference<'a> {
    state: EndState,
    /// Both undisturbed trials have these. The operator makes up the other names.
    stable: BTreeSet<Key>,
    /// Fields that vary anyway, and whether they may also be absent.
    varying: BTreeMap<(Key, String), bool>,
    ignored: &'a [String],
}

enum Difference {
    Missing,
    Extra(String),
    Field(Field),
}

impl EndState {
    pub fn of(objects: Vec<(String, Value)>) -> Self {
        let is_ready = objects
            .iter()
            .all(|(resource, object)| !resource.ends_with(".apps") || unready_pods(object).is_none());
        let mut generated = Vec::from_iter(objects.iter().filter_map(|(_, object)| {
            let (name, stem) =
                (text(&object["metadata"]["name"]), object["metadata"]["generateName"].as_str()?);
            // The pods of a StatefulSet have that field too.
            (name.len() == stem.len().min(58) + 5).then(|| (name.to_owned(), format!("{stem}*")))
        }));
        generated.sort_by_key(|(name, _)| Reverse(name.len()));
        let objects = objects.into_iter().map(|(resource, mut object)| {
            if resource == "pods" {
                object["status"] = json!({ "phase": object["status"]["phase"] });
            }
            normalize(&mut object, &generated);
            ((resource, text(&object["metadata"]["name"]).to_owned()), object)
        });
        Self { objects: objects.collect(), is_ready }
    }
}

fn normalize(value: &mut Value, generated: &[(String, String)]) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| {
                !VOLATILE_FIELDS.contains(&name.as_str()) && !name.starts_with(TOKEN_CLAIMS)
            });
            if let Some(Value::Array(conditions)) = fields.get_mut("conditions") {
                conditions.sort_by_key(|condition| condition["type"].to_string());
            }
            fields.values_mut().for_each(|field| normalize(field, generated));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| normalize(item, generated)),
        Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => *text = "a time".to_owned(),
        Value::String(text) if text.starts_with(TOKEN_VOLUME) => text.truncate(TOKEN_VOLUME.len()),
        Value::String(text) => generated.iter().for_each(|(name, stem)| *text = text.replace(name, stem)),
        _ => {}
    }
}

impl<'a> Reference<'a> {
    pub fn learn(first: EndState, second: &EndState, ignored: &'a [String]) -> Result<Self> {
        let [one, other] = [&first, second]
            .map(|state| BTreeSet::from_iter(state.objects.iter().map(|(key, _)| key.clone())));
        let mut reference = Self { state: first, stable: &one & &other, varying: BTreeMap::new(), ignored };
        for (key, difference) in reference.compare(second) {
            if let Difference::Field(Field { path, old, new }) = difference {
                *reference.varying.entry((key, path)).or_default() |= old.is_null() || new.is_null();
            }
        }
        let left = reference.differences(second);
        ensure!(
            left.is_empty(),
            "two undisturbed trials end differently: raise --quiet-for, or use --ignore\n  {}",
            left[0]
        );
        Ok(reference)
    }

    pub fn notes(&self) -> Vec<String> {
        let varying = self.varying.keys().map(|((resource, name), path)| {
            format!("{resource}/{name}: {path} varies, so its value is not compared")
        });
        [format!("{} objects are compared", self.state.objects.len())].into_iter().chain(varying).collect()
    }

    /// The values of a Secret are never shown.
    pub fn differences(&self, state: &EndState) -> Vec<String> {
        let line = |((resource, name), difference): (Key, _)| match difference {
            Difference::Missing => format!("{resource}/{name} is missing"),
            Difference::Extra(name) => format!("{resource}/{name} is one too many"),
            Difference::Field(field) if resource == "secrets" => {
                format!("{resource}/{name}: {} differs", field.path)
            }
            Difference::Field(field) => format!("{resource}/{name}: {:.LINE_CHARS$}", field.to_string()),
        };
        self.compare(state).into_iter().map(line).collect()
    }

    /// Among objects with the same key, the most similar ones are paired.
    fn compare(&self, state: &EndState) -> Vec<(Key, Difference)> {
        let mut groups = BTreeMap::<Key, [Vec<&Value>; 2]>::new();
        for (side, state) in [&self.state, state].into_iter().enumerate() {
            for (key, object) in state.objects.iter().filter(|((resource, _), _)| !self.is_ignored(resource))
            {
                let key =
                    if self.stable.contains(key) { key.clone() } else { (key.0.clone(), "*".to_owned()) };
                groups.entry(key).or_default()[side].push(object);
            }
        }
        let mut all = Vec::new();
        for (key, [expected, mut found]) in groups {
            for object in expected {
                let closest = found
                    .iter()
                    .map(|other| self.fields(&key, object, other))
                    .enumerate()
                    .min_by_key(|(_, fields)| fields.len());
                let Some((index, fields)) = closest else {
                    all.push((key.clone(), Difference::Missing));
                    continue;
                };
                found.swap_remove(index);
                all.extend(fields.into_iter().map(|field| (key.clone(), Difference::Field(field))));
            }
            all.extend(found.iter().map(|object| {
                (key.clone(), Difference::Extra(text(&object["metadata"]["name"]).to_owned()))
            }));
        }
        all
    }

    fn fields(&self, key: &Key, expected: &Value, found: &Value) -> Vec<Field> {
        let varies = |field: &Field| {
            self.varying
                .get(&(key.clone(), field.path.clone()))
                .is_some_and(|may_be_absent| *may_be_absent || !field.new.is_null())
        };
        between(expected, found)
            .into_iter()
            .filter(|field| !self.is_ignored(&field.path) && !varies(field))
            .collect()
    }

    fn is_ignored(&self, name: &str) -> bool {
        let mut rests =
            self.ignored.iter().filter_map(|ignored| name.strip_prefix(ignored.trim_start_matches('.')));
        rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(random: &str, change: fn(&mut Vec<(String, Value)>)) -> EndState {
        let mut objects = Vec::from([
            ("secrets", json!({ "metadata": { "name": "login", "uid": random }, "data": { "user": "admin", "password": random } })),
            ("jobs.batch", json!({ "metadata": { "name": format!("init-{random}"), "generateName": "init-" } })),
            ("configmaps", json!({ "metadata": { "name": random }, "data": { "job": format!("see init-{random}") } })),
        ].map(|(resource, object)| (resource.to_owned(), object)));
        change(&mut objects);
        EndState::of(objects)
    }

    #[test]
    fn only_what_a_fault_changed_is_a_difference() {
        let ignored = ["status.attempts".to_owned()];
        let reference = Reference::learn(state("aaaaa", |_| {}), &state("bbbbb", |_| {}), &ignored).unwrap();
        let check = |change, expected: &str| {
            assert_eq!(reference.differences(&state("ccccc", change)).join("; "), expected)
        };
        check(|objects| objects[1].1["status"]["attempts"] = 2.into(), "");
        check(|objects| objects.push(objects[1].clone()), "jobs.batch/init-* is one too many");
        check(|objects| objects.truncate(2), "configmaps/* is missing");
        check(
            |objects| objects[0].1["data"] = json!({ "user": "root" }),
            "secrets/login: data.password differs; secrets/login: data.user differs",
        );
        check(
            |objects| objects[2].1["data"]["job"] = "".into(),
            r#"configmaps/*: ~ data.job: "see init-*" → """#,
        );
        assert!(Reference::learn(state("aaaaa", |_| {}), &state("bbbbb", Vec::clear), &[]).is_err());
    }
}
