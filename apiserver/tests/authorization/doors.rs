//! One request, in the words of RBAC, through either door.

use balsa_apiserver::kinds::Kind;
use balsa_wire::resources as pb;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_request::Request as Watching;
use balsa_wire::resources::watch_response::Response as Told;
use bytes::Bytes;
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::SendRequest;
use serde_json::{Value, json};
use tonic::transport::Channel;

use super::{Right, world};
use crate::grpc::{kept_open, with_header};
use crate::harness::{Client, Cluster};
use crate::{APPLY, MERGE};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Door {
    Rest,
    Grpc,
    /// It asks for the versions of the object, whatever the verb is.
    History,
}

#[derive(Clone)]
pub struct Ask {
    pub kind: &'static Kind,
    pub subresource: &'static str,
    pub verb: &'static str,
    pub namespace: &'static str,
    pub name: &'static str,
    /// A namespace in front of the address of a cluster-scoped kind.
    pub below: &'static str,
    /// A list or watch names its object in the address, not by the selector.
    pub is_named: bool,
    /// What the field selector of a list or watch names.
    pub selects: &'static str,
    /// A patch is an apply.
    pub is_apply: bool,
    /// A past revision.
    pub at: Option<u64>,
}

impl std::fmt::Debug for Ask {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Ask { kind, subresource, verb, namespace, name, below, selects, .. } = self;
        write!(f, "{verb} {}/{subresource} {name} in {below}{namespace}, selecting {selects}", kind.plural)
    }
}

impl Ask {
    pub fn new(right: &Right, namespace: &'static str, name: &'static str) -> Ask {
        let Right { kind, subresource, verb } = *right;
        let selects = if matches!(verb, "list" | "watch") { name } else { "" };
        Ask {
            kind,
            subresource,
            verb,
            namespace,
            name,
            below: "",
            is_named: false,
            selects,
            is_apply: false,
            at: None,
        }
    }

    fn is_collection(&self) -> bool {
        let makes = self.verb == "create" && self.subresource.is_empty();
        makes || (matches!(self.verb, "list" | "watch" | "deletecollection") && !self.is_named)
    }

    fn selector(&self) -> String {
        if self.selects.is_empty() { String::new() } else { format!("metadata.name={}", self.selects) }
    }

    /// None where REST has no such request.
    fn rest(&self) -> Option<(Method, String)> {
        let is_many = matches!(self.verb, "list" | "watch" | "deletecollection");
        if is_many && !self.subresource.is_empty() {
            return None;
        }
        let method = match self.verb {
            "create" => Method::POST,
            "update" => Method::PUT,
            "patch" => Method::PATCH,
            "delete" | "deletecollection" => Method::DELETE,
            _ => Method::GET,
        };
        let mut path =
            self.at.map(|revision| format!("/at/{revision}")).unwrap_or_default() + &group_path(self.kind);
        if self.verb == "watch" && self.is_named {
            path.push_str("/watch");
        }
        for namespace in [self.below, self.namespace].iter().filter(|namespace| !namespace.is_empty()) {
            path.push_str(&format!("/namespaces/{namespace}"));
        }
        path.push_str(&format!("/{}", self.kind.plural));
        if !self.is_collection() {
            path.push_str(&format!("/{}", self.name));
        }
        if !self.subresource.is_empty() {
            path.push_str(&format!("/{}", self.subresource));
        }
        path.push_str(&match self.verb {
            "list" => format!("?fieldSelector={}", self.selector()),
            "watch" => format!(
                "?watch=1&fieldSelector={}&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true",
                self.selector()
            ),
            "deletecollection" => format!("?labelSelector={}", world::LABEL),
            "patch" => "?fieldManager=walker".to_owned(),
            _ => String::new(),
        });
        Some((method, path))
    }

    fn target(&self) -> pb::Target {
        pb::Target {
            group: self.kind.group.to_string(),
            version: self.kind.version.to_string(),
            resource: self.kind.plural.to_string(),
            namespace: format!("{}{}", self.below, self.namespace),
            name: if self.is_collection() { String::new() } else { self.name.to_owned() },
            subresource: self.subresource.to_owned(),
        }
    }

    fn body(&self) -> Bytes {
        let made = if self.verb == "create" { "made" } else { self.name };
        let value = match (self.verb, self.subresource) {
            ("create", "") | ("update", _) => world::object(self.kind, self.namespace, made),
            ("create", "eviction") => {
                json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": self.name}})
            }
            ("create", "binding") => {
                json!({"metadata": {"name": self.name}, "target": {"kind": "Node", "name": "mine"}})
            }
            ("create", _) => json!({}),
            ("patch", _) if self.is_apply => json!({
                "apiVersion": self.kind.api_version(), "kind": self.kind.kind,
                "metadata": {"name": self.name, "labels": {"touched": "yes"}},
            }),
            ("patch", _) => json!({"metadata": {"labels": {"touched": "yes"}}}),
            _ => return Bytes::new(),
        };
        Bytes::from(value.to_string())
    }
}

pub fn group_path(kind: &Kind) -> String {
    let prefix = if kind.group.is_empty() { "/api" } else { "/apis" };
    format!("{prefix}/{}", kind.api_version())
}

/// As HTTP has it; gRPC errors carry the same Status.
pub struct Outcome {
    pub code: u16,
    pub text: String,
}

impl Outcome {
    /// By authorization, not by admission.
    pub fn is_unauthorized(&self) -> bool {
        self.code == 403 && self.text.contains(" cannot ") && self.text.contains(" resource ")
    }
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.code, self.text.chars().take(300).collect::<String>())
    }
}

/// An administrator's connections, on which requests are made as others.
pub struct Doors {
    rest: Client,
    open: Option<SendRequest<Full<Bytes>>>,
    grpc: ResourcesClient<Channel>,
}

impl Doors {
    pub fn new(cluster: &Cluster) -> Doors {
        Doors { rest: cluster.admin(), open: None, grpc: cluster.resources() }
    }

    /// None if the door has no such request.
    pub async fn ask(&mut self, door: Door, user: &str, ask: &Ask) -> Option<Outcome> {
        match door {
            Door::Rest => {
                let (method, path) = ask.rest()?;
                Some(self.rest(method, &path, user, ask).await)
            }
            Door::History => {
                let Ask { kind, name, .. } = ask;
                let scope =
                    if kind.namespaced { format!("/namespaces/{}", ask.namespace) } else { String::new() };
                let path = format!(
                    "/apis/history.balsa.local/v1{scope}/changes?resource={}.{}&name={name}",
                    kind.plural, kind.group
                );
                Some(self.rest(Method::GET, &path, user, ask).await)
            }
            Door::Grpc if ask.verb == "deletecollection" => None,
            Door::Grpc => Some(self.grpc(user, ask).await.unwrap_or_else(|status| failed(&status))),
        }
    }

    async fn rest(&mut self, method: Method, path: &str, user: &str, ask: &Ask) -> Outcome {
        let content_type = match (ask.verb, ask.is_apply) {
            ("patch", true) => APPLY,
            ("patch", false) => MERGE,
            _ => "application/json",
        };
        let request = Request::builder().method(method).uri(path).header("host", "localhost");
        let request = request.header("content-type", content_type).header("impersonate-user", user);
        let request =
            request.header("impersonate-group", world::GROUP).body(Full::new(ask.body())).expect("a request");
        let mut sender = match self.open.take() {
            Some(sender) if !sender.is_closed() => sender,
            _ => self.rest.connect().await,
        };
        sender.ready().await.expect("an open connection");
        let mut response = sender.send_request(request).await.expect("a response");
        let code = response.status().as_u16();
        let mut text = Vec::new();
        // The first objects of a watch end with a bookmark; what would follow is not waited for.
        while !(ask.verb == "watch" && String::from_utf8_lossy(&text).contains("BOOKMARK")) {
            let Some(frame) = response.frame().await else {
                self.open = Some(sender);
                break;
            };
            text.extend_from_slice(&frame.expect("a whole body").into_data().unwrap_or_default());
        }
        Outcome { code, text: String::from_utf8_lossy(&text).into_owned() }
    }

    async fn grpc(&mut self, user: &str, ask: &Ask) -> Result<Outcome, tonic::Status> {
        let (target, json) = (Some(ask.target()), ask.body());
        let answer = match ask.verb {
            "get" => self.grpc.get(by(user, pb::GetRequest { target, ..Default::default() })).await?,
            "create" => {
                self.grpc.create(by(user, pb::CreateRequest { target, json, ..Default::default() })).await?
            }
            "update" => {
                self.grpc.update(by(user, pb::UpdateRequest { target, json, ..Default::default() })).await?
            }
            "delete" => {
                self.grpc.delete(by(user, pb::DeleteRequest { target, ..Default::default() })).await?
            }
            "patch" => {
                use pb::patch_request::Type;
                let r#type = if ask.is_apply { Type::Apply } else { Type::Merge } as i32;
                let request = pb::PatchRequest { target, r#type, body: json, ..Default::default() };
                self.grpc.patch(by(user, request)).await?
            }
            "list" => return self.list(user, ask).await,
            _ => return self.watch(user, ask).await,
        };
        Ok(succeeded(&[answer.into_inner().json]))
    }

    async fn list(&mut self, user: &str, ask: &Ask) -> Result<Outcome, tonic::Status> {
        let field_selector = ask.selector();
        let request = pb::ListRequest { target: Some(ask.target()), field_selector, ..Default::default() };
        let mut chunks = self.grpc.list(by(user, request)).await?.into_inner();
        let mut items = Vec::new();
        while let Some(chunk) = chunks.message().await? {
            items.extend(chunk.items);
        }
        Ok(succeeded(&items))
    }

    async fn watch(&mut self, user: &str, ask: &Ask) -> Result<Outcome, tonic::Status> {
        let create = pb::WatchCreate {
            watch_id: 1,
            target: Some(ask.target()),
            field_selector: ask.selector(),
            ..Default::default()
        };
        self.subscribe(user, create).await
    }

    /// Returns the first state of a watch over gRPC.
    pub async fn subscribe(&mut self, user: &str, create: pb::WatchCreate) -> Result<Outcome, tonic::Status> {
        let first = pb::WatchRequest { request: Some(Watching::Create(create)) };
        let mut answers = self.grpc.watch(by(user, kept_open(vec![first]))).await?.into_inner();
        let mut items = Vec::new();
        while let Some(answer) = answers.message().await? {
            match answer.response {
                Some(Told::Events(events)) => items.extend(events.events.into_iter().map(|event| event.json)),
                Some(Told::Ended(end)) => return Ok(refused(&end.status)),
                _ => break,
            }
        }
        Ok(succeeded(&items))
    }
}

fn by<T>(user: &str, message: T) -> tonic::Request<T> {
    let mut request = with_header("impersonate-user", user, message);
    request.metadata_mut().insert("impersonate-group", world::GROUP.parse().expect("visible ASCII"));
    request
}

fn succeeded(items: &[Bytes]) -> Outcome {
    let text: Vec<_> = items.iter().map(|item| String::from_utf8_lossy(item)).collect();
    Outcome { code: 200, text: text.join("\n") }
}

fn failed(status: &tonic::Status) -> Outcome {
    if status.details().is_empty() {
        return Outcome { code: 500, text: status.to_string() };
    }
    refused(status.details())
}

fn refused(status: &[u8]) -> Outcome {
    let status: Value = serde_json::from_slice(status).expect("a Status");
    let code = status["code"].as_u64().and_then(|code| u16::try_from(code).ok()).expect("a code");
    Outcome { code, text: status.to_string() }
}
