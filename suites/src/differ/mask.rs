//! Turns replies into answers that are equal from run to run: values that a server chooses become placeholders.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

use balsa_machinery::json::{items, text};
use http::HeaderMap;
use jiff::Timestamp;
use regex::Regex;
use serde_json::{Map, Value, json};

use super::client::Reply;
use super::protobuf;
use super::script::{Answer, Script};

/// Controllers inside the server write the status of these at their own pace, so it is not compared.
const CONTROLLED: [&str; 3] = ["apiservices", "customresourcedefinitions", "flowschemas"];
/// The start of the year 9000. Requests use times before 2021 or after this, so that they stay visible.
const FAR_FUTURE_SECONDS: i64 = 221_845_392_000;

/// These depend on the transport, or on how a server splits its writes.
const FRAMING_HEADERS: [&str; 4] = ["content-length", "transfer-encoding", "date", "connection"];
const RANDOM_HEADERS: [&str; 3] =
    ["audit-id", "x-kubernetes-pf-flowschema-uid", "x-kubernetes-pf-prioritylevel-uid"];

/// The masking of one script on one server.
pub(super) struct Mask {
    /// A value that the script itself contains was not chosen by the server.
    requests: String,
    is_controlled: bool,
    /// Unix times that a server can have derived from its clock.
    clock: Range<i64>,
    /// Placeholders, by the text of the values that the server chose.
    chosen: BTreeMap<String, &'static str>,
    resource_version: String,
}

pub(super) fn is_controlled(script: &Script) -> bool {
    CONTROLLED.contains(&script.resource())
}

impl Mask {
    pub fn new(script: &Script) -> Self {
        Self {
            requests: script.steps.iter().map(|step| step.body.to_string()).collect(),
            is_controlled: is_controlled(script),
            clock: Timestamp::now().as_second() - 60..FAR_FUTURE_SECONDS,
            chosen: BTreeMap::new(),
            resource_version: String::new(),
        }
    }

    pub fn answer(&mut self, reply: &Reply) -> Answer {
        let in_protobuf = protobuf::read(&reply.body, &|text| self.chosen.contains_key(text));
        let mut body = match (reply.is_success(), in_protobuf) {
            (true, Some(envelope)) => self.message(envelope),
            (true, None) => self.view(reply.json()),
            (false, Some(_)) => json!({}),
            (false, None) => failure(&reply.json()),
        };
        self.replace(&mut body);
        if let Some(members) = body.as_object_mut().filter(|_| !reply.events.is_empty()) {
            members.insert("events".into(), reply.events.join(" ").into());
        }
        Answer { code: reply.code, body, headers: Some(headers(&reply.headers)) }
    }

    /// A list becomes its only item, with the rest under `list`, so that a field has one name wherever it differs.
    fn view(&mut self, mut body: Value) -> Value {
        if body["kind"] == "Table" {
            return self.table(body);
        }
        if !text(&body, "/kind").ends_with("List") || body.get("items").is_none() {
            return self.object(body);
        }
        let mut item = body["items"].get(0).cloned().map_or_else(|| json!({}), |item| self.object(item));
        body["items"] = items(&body, "/items").len().into();
        body["metadata"]["resourceVersion"] = "<any>".into();
        item["list"] = body;
        item
    }

    fn table(&mut self, mut table: Value) -> Value {
        static SECONDS: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\b\d+s\b").expect("a valid pattern"));
        table["metadata"]["resourceVersion"] = "<any>".into();
        for column in table.get_mut("columnDefinitions").and_then(Value::as_array_mut).into_iter().flatten() {
            column["description"] = "<any>".into();
        }
        for row in table.get_mut("rows").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(object) = row.get_mut("object") {
                *object = object["kind"].clone();
            }
            for cell in row.get_mut("cells").and_then(Value::as_array_mut).into_iter().flatten() {
                if let Value::String(text) = cell {
                    let timeless = SECONDS.replace_all(text, "<age>").into_owned();
                    *text =
                        self.chosen.iter().fold(timeless, |text, (value, mark)| text.replace(value, mark));
                }
            }
        }
        if self.is_controlled {
            table["rows"] = items(&table, "/rows").len().into();
        }
        table
    }

    fn object(&mut self, mut object: Value) -> Value {
        self.learn(&object);
        if let Some(Value::String(version)) = object.pointer_mut("/metadata/resourceVersion") {
            let is_same = *version == self.resource_version && !self.is_controlled;
            let placeholder = if is_same { "<same>" } else { "<new>" };
            self.resource_version = std::mem::replace(version, placeholder.to_owned());
        }
        // A review of rules lists them in the order of a Go map.
        for pointer in ["/status/resourceRules", "/status/nonResourceRules"] {
            if let Some(Value::Array(rules)) = object.pointer_mut(pointer) {
                rules.sort_by_key(|rule| {
                    ["apiGroups", "resources", "nonResourceURLs", "verbs"].map(|list| rule[list].to_string())
                });
            }
        }
        // Entries are ordered by their time, which depends on where a second ends.
        if let Some(entries) = object.pointer_mut("/metadata/managedFields") {
            let listed = items(entries, "").iter();
            let kept = listed.filter(|entry| !(self.is_controlled && entry["subresource"] == "status"));
            *entries = Value::Object(kept.map(keyed_entry).collect());
        }
        if let Some(members) = object.as_object_mut().filter(|_| self.is_controlled) {
            members.retain(|key, value| key != "status" || value.is_string());
        }
        object
    }

    /// Field 2 of the envelope is the object. Its field 1 is the metadata, and field 3 is the status.
    fn message(&self, mut envelope: Value) -> Value {
        if let Some(Value::Object(metadata)) = envelope.pointer_mut("/2/1") {
            let (resource_version, managed_fields) = ("6", "17");
            metadata.entry(resource_version).and_modify(|version| *version = "<any>".into());
            if self.is_controlled {
                metadata.remove(managed_fields);
            } else if let Some(Value::Array(entries)) = metadata.get_mut(managed_fields) {
                entries.sort_by_key(|entry| ["1", "2", "3", "8"].map(|number| entry[number].to_string()));
            }
        }
        if let Some(Value::Object(object)) = envelope.get_mut("2").filter(|_| self.is_controlled) {
            object.remove("3");
        }
        envelope
    }

    fn learn(&mut self, object: &Value) {
        let (metadata, spec) = (&object["metadata"], &object["spec"]);
        let mut chosen = vec![
            (&metadata["uid"], "<uid>"),
            (&object["details"]["uid"], "<uid>"),
            (&object["status"]["token"], "<token>"),
            (&spec["healthCheckNodePort"], "<port>"),
        ];
        if metadata["generateName"].is_string() {
            chosen.push((&metadata["name"], "<name>"));
        }
        chosen.extend(items(spec, "/clusterIPs").iter().filter(|ip| *ip != "None").map(|ip| (ip, "<ip>")));
        chosen.extend(items(spec, "/ports").iter().map(|port| (&port["nodePort"], "<port>")));
        let volumes = items(spec, "/volumes").iter();
        let injected = volumes.filter(|volume| text(volume, "/name").starts_with("kube-api-access-"));
        chosen.extend(injected.map(|volume| (&volume["name"], "<volume>")));
        for (value, placeholder) in chosen.into_iter().filter(|(value, _)| !value.is_null()) {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            if !self.requests.contains(&value) {
                self.chosen.insert(value, placeholder);
            }
        }
    }

    fn replace(&self, value: &mut Value) {
        let (text, seconds) = match value {
            Value::Object(members) => {
                members.values_mut().for_each(|member| self.replace(member));
                return self.replace_keys(members);
            }
            Value::Array(items) => return items.iter_mut().for_each(|item| self.replace(item)),
            Value::String(text) => (text.clone(), text.parse().ok().map(Timestamp::as_second)),
            Value::Number(number) => (number.to_string(), number.as_i64()),
            Value::Null | Value::Bool(_) => return,
        };
        if let Some(placeholder) = self.chosen.get(&text) {
            *value = (*placeholder).into();
        } else if seconds.is_some_and(|seconds| self.clock.contains(&seconds))
            && !self.requests.contains(&text)
        {
            *value = "<time>".into();
        }
    }

    /// `managedFields` names a volume in a key.
    fn replace_keys(&self, members: &mut Map<String, Value>) {
        let key = |name: &str| format!("k:{}", json!({ "name": name }));
        for (name, placeholder) in self.chosen.iter().filter(|(_, placeholder)| **placeholder == "<volume>") {
            if let Some(member) = members.remove(&key(name)) {
                members.insert(key(placeholder), member);
            }
        }
    }
}

/// Warnings are listed under their subject: up to four words, before any punctuation or escaped character.
fn headers(all: &HeaderMap) -> Value {
    static SUBJECT: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"^[^ :;,\\]*( [^ :;,\\]+){0,3}").expect("a valid pattern"));
    let mut masked = Map::new();
    for (name, value) in all.iter().filter(|(name, _)| !FRAMING_HEADERS.contains(&name.as_str())) {
        let value = String::from_utf8_lossy(value.as_bytes());
        match value.strip_prefix("299 - \"").filter(|_| name == "warning") {
            Some(warning) => {
                let warning = warning.replace("\\\"", "'").replace('"', "");
                let subject = SUBJECT.find(&warning).map_or("", |found| found.as_str()).to_owned();
                masked.insert(format!("warning {subject}"), warning.into())
            }
            None if RANDOM_HEADERS.contains(&name.as_str()) => {
                masked.insert(name.to_string(), "<any>".into())
            }
            None => masked.insert(name.to_string(), value.into()),
        };
    }
    masked.into()
}

fn keyed_entry(entry: &Value) -> (String, Value) {
    let mut rest = entry.as_object().cloned().unwrap_or_default();
    let key = ["manager", "operation", "apiVersion", "subresource"].map(|member| rest.remove(member));
    let key: Vec<_> = key.iter().flatten().filter_map(Value::as_str).collect();
    (key.join(" "), rest.into())
}

/// The reason and message of a Status, and the message of each cause by its field and type.
fn failure(status: &Value) -> Value {
    let causes = items(status, "/details/causes").iter();
    let causes = causes.map(|cause| {
        (format!("{} {}", text(cause, "/field"), text(cause, "/reason")), cause["message"].clone())
    });
    let message = status.get("message").unwrap_or(status);
    json!({ "reason": text(status, "/reason"), "message": message, "causes": causes.collect::<Map<_, _>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_server_chose_is_masked() {
        let script = Script::parse("object /api/v1/services a\ncreate {\"nodePort\":30001}").unwrap();
        let service = json!({
            "metadata": { "uid": "u-1", "resourceVersion": "7", "creationTimestamp": Timestamp::now().to_string() },
            "spec": { "ports": [{ "nodePort": 30001 }, { "nodePort": 31234 }], "since": "2020-01-01T00:00:00Z" },
        });
        let mut mask = Mask::new(&script);
        let reply = Reply { code: 200, body: service.to_string().into(), ..Reply::default() };
        let masked = json!({
            "metadata": { "uid": "<uid>", "resourceVersion": "<new>", "creationTimestamp": "<time>" },
            "spec": { "ports": [{ "nodePort": 30001 }, { "nodePort": "<port>" }], "since": "2020-01-01T00:00:00Z" },
        });
        assert_eq!(mask.answer(&reply).body, masked);
        assert_eq!(mask.answer(&reply).body["metadata"]["resourceVersion"], "<same>");
    }
}
