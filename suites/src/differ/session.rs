//! Plays one script on one server, and then removes the objects that it created.

use std::collections::{BTreeSet, VecDeque};

use anyhow::{Context, Result, bail};
use balsa_machinery::json::{items, text};
use http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::client::{JSON, MERGE_PATCH, PROTOBUF, Reply, Request, YAML};
use super::mask::Mask;
use super::policy::Policy;
use super::script::{Answer, Script, Step, Verb, split_word};
use super::server::{Right, Server};
use super::watch::{self, Event};
use super::{data, edit, limits, yaml};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

struct Session<'a> {
    server: &'a mut Server,
    script: &'a Script,
    /// The path of the object that requests name.
    object: String,
    created: BTreeSet<String>,
    /// The `resourceVersion` with which the object was first created.
    first_version: Option<u64>,
    /// The replies to the script's remaining `evaluate` requests.
    evaluated: VecDeque<Reply>,
}

/// One answer for each step. The server is left as it was found, by a restart if nothing else helps.
pub(super) async fn play(server: &mut Server, script: &Script) -> Result<Vec<Answer>> {
    let object = object_path(script, &script.name);
    let mut session = Session {
        server,
        script,
        object,
        created: BTreeSet::new(),
        first_version: None,
        evaluated: VecDeque::new(),
    };
    let (mut mask, mut answers) = (Mask::new(script), Vec::new());
    for step in &script.steps {
        answers.push(match session.send(step).await {
            Ok(reply) => mask.answer(&reply),
            Err(error) => Answer::new(0, json!({ "message": format!("{error:#}") })),
        });
    }
    if let Err(error) = session.clean_up().await {
        eprintln!("restarting a server ({error:#}) after this script:\n{script}");
        // An object that cannot be deleted, or a crash, must show as a difference.
        if let Some(last) = answers.last_mut() {
            *last = Answer::new(0, json!({ "message": format!("the clean-up failed: {error:#}") }));
        }
        server.reset().await?;
    }
    Ok(answers)
}

impl Session<'_> {
    async fn send(&mut self, step: &Step) -> Result<Reply> {
        match step.verb {
            Verb::Evaluate => return self.evaluate().await,
            Verb::Watch => return self.watch(step).await,
            _ => {}
        }
        let mut reply = self.send_once(step).await?;
        for _ in 1..limits::UPDATE_ATTEMPTS {
            if reply.code == 409 && matches!(step.verb, Verb::Update | Verb::UpdateProtobuf) {
                reply = self.send_once(step).await?;
            }
        }
        if reply.code == 201 && step.subresource.is_empty() {
            let object = reply.json();
            let has = |member| !text(&object["metadata"], member).is_empty();
            // A review stores nothing, and has neither unless it repeats the request.
            if has("/name") && has("/resourceVersion") && !step.is_dry_run() {
                self.object = object_path(self.script, text(&object, "/metadata/name"));
                if self.created.insert(self.object.clone()) {
                    self.first_version = text(&object, "/metadata/resourceVersion").parse().ok();
                }
                if self.script.resource() == "customresourcedefinitions" {
                    self.await_names().await?;
                }
            }
        }
        Ok(reply)
    }

    async fn evaluate(&mut self) -> Result<Reply> {
        if self.evaluated.is_empty() {
            let policy: Policy = data::read(&self.server.data, "policy.yaml")?;
            self.created.extend(policy.objects());
            self.evaluated = policy.evaluate(&mut self.server.client, self.script).await?.into();
        }
        self.evaluated.pop_front().context("an expression has no reply")
    }

    /// Reads up to the event of the object's present state. If it was never created, the reply is that of a `get`.
    async fn watch(&mut self, step: &Step) -> Result<Reply> {
        let present = self.server.client.send(&Request::get(&self.object)).await?;
        let Some(first) = self.first_version else { return Ok(present) };
        let path = format!("{}&watch=true&resourceVersion={}", self.narrowed_collection(step), first - 1);
        let request = Request { accept: accepted_type(step), ..Request::get(&path) };
        let last = present.json()["metadata"]["resourceVersion"].as_str().map(str::to_owned);
        let is_last = |event: &Event| match last {
            Some(_) => event.resource_version() == last,
            None => event.kind == "DELETED",
        };
        let reading = watch::read(&self.server.client, &request, &step.transport, is_last);
        tokio::time::timeout(limits::WATCH, reading).await.context("the last event did not come")?
    }

    fn narrowed_collection(&self, step: &Step) -> String {
        let name = self.object.rsplit('/').next().unwrap_or_default();
        format!("{}?fieldSelector=metadata.name%3D{name}&{}", self.script.collection, step.query)
    }

    /// The scope and kind of a definition become immutable when it is established, so the next request waits for that.
    async fn await_names(&mut self) -> Result<()> {
        let is_final = |condition: &Value| {
            matches!(
                (text(condition, "/type"), text(condition, "/status")),
                ("Established", "True") | ("NamesAccepted", "False")
            )
        };
        for _ in 0..limits::ESTABLISH_ATTEMPTS {
            let reply = self.server.client.send(&Request::get(&self.object)).await?;
            if !reply.is_success() || items(&reply.json(), "/status/conditions").iter().any(is_final) {
                break;
            }
            tokio::time::sleep(limits::ESTABLISH_INTERVAL).await;
        }
        Ok(())
    }

    async fn send_once(&mut self, step: &Step) -> Result<Reply> {
        let path = match (step.verb, step.subresource.as_str()) {
            (Verb::Create, "") => self.script.collection.clone(),
            (_, "") => self.object.clone(),
            (_, subresource) => format!("{}/{subresource}", self.object),
        };
        let (method, content_type) = method_and_content_type(step.verb);
        let mut request =
            Request { content_type, accept: accepted_type(step), ..Request::new(method, &path, &step.body) };
        if !step.yaml.is_empty() {
            request.body = yaml::write(&step.body, &step.yaml).into();
            if content_type == JSON {
                request.content_type = YAML;
            }
        }
        if matches!(step.verb, Verb::Update | Verb::UpdateProtobuf) {
            let read =
                self.server.client.send(&Request { accept: content_type, ..Request::get(&path) }).await?;
            if !read.is_success() {
                return Ok(read);
            }
            request.body = read.body.clone();
            if step.verb == Verb::Update && !step.body.is_null() {
                let mut object = read.json();
                edit::merge(&mut object, &step.body);
                request.body = object.to_string().into();
            }
        }
        if step.verb == Verb::List {
            request.path = self.narrowed_collection(step);
        } else if !step.query.is_empty() {
            request.path = format!("{path}?{}", step.query);
        }
        if !step.right.is_empty() {
            let (verb, subresource) = split_word(&step.right, '/');
            let right =
                Right { verb, group: self.script.group(), resource: self.script.resource(), subresource };
            request.user = Some(self.server.grant(&right).await?);
        }
        self.server.client.send(&request).await
    }

    async fn clean_up(mut self) -> Result<()> {
        for path in std::mem::take(&mut self.created) {
            self.remove(&path).await?;
        }
        // Fails if the script has crashed the server.
        self.server.client.expect(&Request::get("/livez/ping")).await.map(drop)
    }

    /// No controller manager runs, so finalizers are removed here.
    async fn remove(&mut self, path: &str) -> Result<()> {
        let client = &mut self.server.client;
        for _ in 0..limits::REMOVAL_ATTEMPTS {
            client.send(&Request::new(Method::DELETE, path, &json!({ "gracePeriodSeconds": 0 }))).await?;
            let left = client.send(&Request::get(path)).await?;
            if matches!(left.code, 404 | 405) {
                return Ok(());
            }
            if self.script.resource() == "namespaces" {
                let mut namespace = left.json();
                edit::merge(&mut namespace, &json!({ "spec": { "finalizers": null } }));
                client.send(&Request::new(Method::PUT, &format!("{path}/finalize"), &namespace)).await?;
            }
            let patch = Request::new(Method::PATCH, path, &json!({ "metadata": { "finalizers": null } }));
            client.send(&Request { content_type: MERGE_PATCH, ..patch }).await?;
        }
        bail!("{path} cannot be deleted")
    }
}

fn method_and_content_type(verb: Verb) -> (Method, &'static str) {
    match verb {
        Verb::Create => (Method::POST, JSON),
        Verb::Replace | Verb::Update => (Method::PUT, JSON),
        Verb::UpdateProtobuf => (Method::PUT, PROTOBUF),
        Verb::MergePatch => (Method::PATCH, MERGE_PATCH),
        Verb::StrategicPatch => (Method::PATCH, "application/strategic-merge-patch+json"),
        Verb::JsonPatch => (Method::PATCH, "application/json-patch+json"),
        Verb::Apply => (Method::PATCH, "application/apply-patch+yaml"),
        Verb::Delete => (Method::DELETE, JSON),
        Verb::Get | Verb::GetProtobuf | Verb::List | Verb::Watch | Verb::Evaluate => (Method::GET, JSON),
    }
}

fn accepted_type(step: &Step) -> &'static str {
    match step.form.as_str() {
        _ if step.is_protobuf() => PROTOBUF,
        "table" => "application/json;as=Table;v=v1;g=meta.k8s.io",
        "metadata" if step.verb == Verb::List => {
            "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
        }
        "metadata" => "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
        "yaml" => YAML,
        _ => JSON,
    }
}

fn object_path(script: &Script, name: &str) -> String {
    format!("{}/{}", script.collection, utf8_percent_encode(name, ESCAPED))
}
