//! Paths of the agent's own API to verbs.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::Gate;
use balsa_client::ObjectKey;
use balsa_wire::cri as api;
use bytes::Bytes;
use futures::StreamExt;
use http::{Method, Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Incoming;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::ReaderStream;

use super::auth::{self, User};
use super::system_logs::{self, Entry};
use super::websocket::Protocol;
use super::whole_log::WholeLog;
use super::{Context, Restrictions, logs, stream};
use crate::observe::probe_metrics;
use crate::pod::facts::{self, Pods};
use crate::pod::label;
use crate::runtime::Streams;
use crate::usage::{resource_metrics, stats};

pub type Body = BoxBody<Bytes, std::convert::Infallible>;

pub fn full(content: impl Into<Bytes>) -> Body {
    Full::new(content.into()).boxed()
}

pub fn sentence(status: StatusCode, text: &str) -> Response<Body> {
    let mut response = Response::new(full(format!("{text}\n")));
    *response.status_mut() = status;
    response
}

fn typed(content_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response.headers_mut().insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static(content_type));
    response
}

fn json(value: &serde_json::Value) -> Response<Body> {
    typed("application/json", full(value.to_string()))
}

/// A path's words and a query's pairs, decoded.
struct Asked {
    words: Vec<String>,
    query: Vec<(String, String)>,
}

impl Asked {
    fn new(uri: &http::Uri) -> Self {
        let words = uri.path().split('/').filter(|word| !word.is_empty()).map(decode).collect();
        let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decode(name), decode(value))
        };
        Self { words, query: pairs.map(pair).collect() }
    }

    fn all(&self, name: &str) -> Vec<String> {
        self.query.iter().filter(|(have, _)| have == name).map(|(_, value)| value.clone()).collect()
    }

    /// Stream flags have two names: the kubelet's (`input`) and the API server's (`stdin`).
    fn flag(&self, names: [&str; 2]) -> bool {
        self.query.iter().any(|(name, value)| names.contains(&name.as_str()) && logs::is_true(value))
    }

    fn streams(&self) -> Streams {
        let tty = self.flag(["tty", "tty"]);
        Streams {
            stdin: self.flag(["input", "stdin"]),
            stdout: self.flag(["output", "stdout"]),
            // A terminal has one output.
            stderr: self.flag(["error", "stderr"]) && !tty,
            tty,
        }
    }
}

fn decode(text: &str) -> String {
    percent_encoding::percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

pub async fn answer(
    context: Arc<Context>,
    user: Option<&User>,
    request: Request<Incoming>,
) -> Response<Body> {
    answer_within(Restrictions::default(), context, user, request).await
}

pub(super) async fn answer_within(
    restrictions: Restrictions,
    context: Arc<Context>,
    user: Option<&User>,
    request: Request<Incoming>,
) -> Response<Body> {
    let path = request.uri().path().to_owned();
    // Release 0.1 answers without credentials. Those who send some are authorized, as by the kubelet.
    let is_anonymous = user.is_none() && !request.headers().contains_key(http::header::AUTHORIZATION);
    if is_anonymous && (path == "/healthz" || path == "/healthz/ping") {
        return Response::new(full("ok"));
    }
    let by_token = match user {
        Some(_) => None,
        None if restrictions.refuses_tokens => None,
        None => auth::by_token(&context, request.headers()).await,
    };
    let Some(user) = user.or(by_token.as_ref()) else {
        return sentence(StatusCode::UNAUTHORIZED, "Unauthorized");
    };
    if let Err(refused) = auth::authorize(&context, user, request.method(), &decode(&path)).await {
        return sentence(StatusCode::FORBIDDEN, &refused);
    }
    let asked = Asked::new(request.uri());
    let words: Vec<&str> = asked.words.iter().map(String::as_str).collect();
    let is_get = request.method() == Method::GET;
    let gate = match words.first() {
        Some(&"statusz") => Some(Gate::ComponentStatusz),
        Some(&"flagz") => Some(Gate::ComponentFlagz),
        Some(&"checkpoint") => Some(Gate::ContainerCheckpoint),
        _ => None,
    };
    let result = match words.as_slice() {
        _ if gate.is_some_and(|gate| !restrictions.features.is_on(gate)) => {
            Err(not_found("404 page not found".to_owned()))
        }
        ["healthz"] | ["healthz", "ping"] => Ok(Response::new(full("ok"))),
        ["statusz" | "flagz"] => {
            let page =
                balsa_base::zpages::page("nodeagent", &path, &["/healthz", "/metrics"], request.headers());
            page.map(|(media, page)| typed(media, full(page)))
                .ok_or_else(|| not_found("404 page not found".to_owned()))
        }
        ["pods"] => Ok(pods(&context)),
        ["stats", "summary"] => summary(&context, &asked).await,
        ["metrics"] => Ok(metrics(&context).await),
        ["metrics", "cadvisor"] => {
            context.usage.cadvisor(known_pods(&context)).await.map(samples).map_err(broken)
        }
        ["metrics", "probes"] => Ok(samples(probe_metrics::text(&known_pods(&context)))),
        ["metrics", "resource"] => Ok(samples(resource_metrics::text(context.runtime.as_ref()).await)),
        // Every path below reaches into a container or the host.
        _ if restrictions.refuses_debugging => {
            Err((StatusCode::METHOD_NOT_ALLOWED, "Debug endpoints are disabled.".to_owned()))
        }
        ["runningpods"] => running_pods(&context).await,
        ["logs", ..] if restrictions.refuses_system_logs => {
            Err((StatusCode::METHOD_NOT_ALLOWED, "logs endpoint is disabled.".to_owned()))
        }
        ["logs", path @ ..] if is_get => system_log(path.join("/"), &asked).await,
        ["containerLogs", namespace, pod, container] if is_get => {
            let logs = container_logs(&context, (namespace, pod, container), &asked).await;
            Ok(logs.unwrap_or_else(|(status, text)| failure(status, &text)))
        }
        ["wholeLogs", namespace, pod, uid, container] if is_get => {
            let logs = whole_log(&context, [namespace, pod, uid, container], &asked).await;
            Ok(logs.unwrap_or_else(|(status, text)| failure(status, &text)))
        }
        ["exec", namespace, pod, container] | ["exec", namespace, pod, _, container] => {
            exec(&context, (namespace, pod, container), &asked, request).await
        }
        ["attach", namespace, pod, container] | ["attach", namespace, pod, _, container] => {
            attach(&context, (namespace, pod, container), &asked, request).await
        }
        ["checkpoint", namespace, pod, container] if request.method() == Method::POST => {
            checkpoint(&context, (namespace, pod, container), &asked).await
        }
        ["portForward", namespace, pod] | ["portForward", namespace, pod, _] => {
            port_forward(&context, namespace, pod, &asked, request).await
        }
        ["run", namespace, pod, container] | ["run", namespace, pod, _, container] if !is_get => {
            run(&context, (namespace, pod, container), &asked).await
        }
        _ => Err((StatusCode::NOT_FOUND, "404 page not found".to_owned())),
    };
    result.unwrap_or_else(|(status, text)| refusal(status, &text))
}

/// A failure of ours is a Status: kubectl takes a plain "a: b" for YAML, and then shows nothing of it.
pub fn refusal(status: StatusCode, text: &str) -> Response<Body> {
    if status.is_server_error() { failure(status, text) } else { sentence(status, text) }
}

/// `metav1.Status`, as kubectl wants to have it: `Error from server (BadRequest): …`.
fn failure(status: StatusCode, text: &str) -> Response<Body> {
    let reason = match status {
        StatusCode::BAD_REQUEST => "BadRequest",
        StatusCode::NOT_FOUND => "NotFound",
        _ => "InternalError",
    };
    let mut response = json(&json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "reason": reason, "message": text, "code": status.as_u16(),
    }));
    *response.status_mut() = status;
    response
}

type Answer = Result<Response<Body>, (StatusCode, String)>;
/// Namespace, pod and container.
type Name<'a> = (&'a str, &'a str, &'a str);

fn not_found(text: String) -> (StatusCode, String) {
    (StatusCode::NOT_FOUND, text)
}

fn broken(error: impl std::fmt::Display) -> (StatusCode, String) {
    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

fn pods(context: &Context) -> Response<Body> {
    let pods = known_pods(context);
    let items: Vec<&Pod> = pods.values().map(AsRef::as_ref).collect();
    json(&json!({ "kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items }))
}

/// The pods as the runtime knows them, whatever the API server says.
async fn running_pods(context: &Context) -> Answer {
    let mut sandboxes = context.runtime.list_sandboxes(None).await.map_err(broken)?;
    sandboxes.retain(|sandbox| sandbox.state() == api::PodSandboxState::SandboxReady);
    let mut containers = context.runtime.list_containers(None).await.map_err(broken)?;
    containers.retain(|container| container.state() == api::ContainerState::ContainerRunning);
    let brief =
        |it: &api::Container| json!({ "name": it.labels.get(label::CONTAINER_NAME), "image": it.image_ref });
    let items = sandboxes.into_iter().map(|sandbox| {
let own: Vec<_> = containers.iter().filter(|it| it.pod_sandbox_id == sandbox.id).map(brief).collect();
let api::PodSandboxMetadata { name, namespace, uid, .. } = sandbox.metadata.unwrap_or_default();
json!({ "metadata": { "name": name, "namespace": namespace, "uid": uid }, "spec": { "containers": own } })
});
    Ok(json(
        &json!({ "kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items.collect::<Vec<_>>() }),
    ))
}

fn known_pods(context: &Context) -> Pods {
    context.pods.borrow().clone()
}

async fn summary(context: &Context, asked: &Asked) -> Answer {
    let summary = match asked.all("only_cpu_and_memory").iter().any(|value| logs::is_true(value)) {
        true => stats::summary(context.runtime.as_ref(), &context.node_name).await.map_err(broken)?,
        false => context.usage.summary(known_pods(context)).await.map_err(broken)?,
    };
    Ok(json(&summary))
}

async fn metrics(context: &Context) -> Response<Body> {
    let text = context.usage.volume_metrics().await + &crate::metrics::text(&known_pods(context));
    typed(crate::metrics::CONTENT_TYPE, full(text))
}

fn samples(text: String) -> Response<Body> {
    typed(resource_metrics::CONTENT_TYPE, full(text))
}

async fn system_log(path: String, asked: &Asked) -> Answer {
    if !asked.all("query").is_empty() {
        return Err((
            StatusCode::BAD_REQUEST,
            "log queries are not supported: ask for /logs/FILE".to_owned(),
        ));
    }
    let open = balsa_base::task::spawn_blocking(move || system_logs::open(system_logs::ROOT.as_ref(), &path));
    match open.await.map_err(broken)? {
        Ok(Entry::Directory(page)) => Ok(typed("text/html; charset=utf-8", full(page))),
        Ok(Entry::File(file)) => {
            let chunks = ReaderStream::new(tokio::fs::File::from_std(file));
            let frames = chunks.map(|chunk| {
                Ok(Frame::data(chunk.unwrap_or_else(|error| format!("\ncannot read on: {error}\n").into())))
            });
            Ok(typed("text/plain; charset=utf-8", BodyExt::boxed(StreamBody::new(frames))))
        }
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Err(not_found("404 page not found".to_owned()))
        }
        Err(error) => Err(broken(error)),
    }
}

fn find_pod(context: &Context, namespace: &str, name: &str) -> Result<Arc<Pod>, (StatusCode, String)> {
    let found = context.pods.borrow().get(&ObjectKey::new(namespace, name)).cloned();
    found.ok_or_else(|| not_found(format!("pod \"{name}\" not found")))
}

/// The attempts of a container, newest first.
async fn attempts(
    context: &Context,
    (namespace, pod, container): Name<'_>,
) -> Result<(Arc<Pod>, Vec<api::Container>), (StatusCode, String)> {
    let pod = find_pod(context, namespace, pod)?;
    if facts::find_container(&pod, container).is_none() {
        let text =
            format!("container \"{container}\" not found in pod \"{}_{namespace}\"", facts::name(&pod));
        return Err((StatusCode::BAD_REQUEST, text));
    }
    let mut found = context.runtime.list_containers(Some(facts::uid(&pod))).await.map_err(broken)?;
    found.retain(|c| c.labels.get(label::CONTAINER_NAME).is_some_and(|name| name == container));
    found.sort_by_key(|c| std::cmp::Reverse((c.metadata.as_ref().map(|m| m.attempt), c.created_at)));
    Ok((pod, found))
}

async fn running(context: &Context, name: Name<'_>) -> Result<String, (StatusCode, String)> {
    let (_, attempts) = attempts(context, name).await?;
    let newest = attempts.into_iter().next();
    let running = newest.filter(|c| c.state() == api::ContainerState::ContainerRunning);
    running.map(|c| c.id).ok_or_else(|| {
        // kubectl puts "unable to upgrade connection: " before it.
        not_found(format!("container not found (\"{}\")", name.2))
    })
}

async fn container_logs(context: &Arc<Context>, name: Name<'_>, asked: &Asked) -> Answer {
    let options = logs::Options::parse(&asked.query, Timestamp::now());
    let options = options.map_err(|text| (StatusCode::BAD_REQUEST, text))?;
    let (pod, attempts) = attempts(context, name).await?;
    let chosen = match options.previous {
        true => previous(&pod, name.2, attempts),
        false => attempts.into_iter().next(),
    };
    let Some(chosen) = chosen else {
        return Err((StatusCode::BAD_REQUEST, missing_log(&pod, name, options.previous)));
    };
    let attempt = chosen.metadata.map(|m| m.attempt).unwrap_or_default();
    let path = context.paths.log_file(&pod, name.2, attempt);
    if matches!(tokio::fs::try_exists(&path).await, Ok(false)) {
        return Err((StatusCode::BAD_REQUEST, missing_log(&pod, name, options.previous)));
    }
    let (sender, receiver) = logs::channel();
    let source = logs::Source { path, container_id: chosen.id };
    balsa_base::task::spawn(logs::copy(context.clone(), source, options, sender));
    Ok(log_text(receiver))
}

async fn whole_log(context: &Context, name: [&str; 4], asked: &Asked) -> Answer {
    let invalid = |text: String| (StatusCode::BAD_REQUEST, text);
    let options = logs::Options::parse(&asked.query, Timestamp::now()).map_err(invalid)?;
    if options.previous {
        return Err(invalid("a log of the past has all attempts: leave out `previous`".to_owned()));
    }
    let until = asked.all("untilTime").first().map(|time| time.parse::<Timestamp>()).transpose();
    let until = until.map_err(|error| invalid(format!("invalid untilTime: {error}")))?;
    let (paths, name) = (context.paths.clone(), name.map(str::to_owned));
    let log =
        crate::blocking::run(move || WholeLog::find(&paths, name.each_ref().map(String::as_str), until))
            .await;
    let log = log.ok_or_else(|| {
        invalid("the container printed nothing, or its node no longer has the log".to_owned())
    })?;
    let (sender, receiver) = logs::channel();
    balsa_base::task::spawn(log.copy(options, sender));
    Ok(log_text(receiver))
}

fn log_text(chunks: tokio::sync::mpsc::Receiver<Bytes>) -> Response<Body> {
    let frames = ReceiverStream::new(chunks).map(|chunk| Ok(Frame::data(chunk)));
    typed("text/plain", BodyExt::boxed(StreamBody::new(frames)))
}

/// The one that the status shows as `lastState`: in a crash loop that is the newest, else the one before it.
fn previous(pod: &Pod, container: &str, attempts: Vec<api::Container>) -> Option<api::Container> {
    let mut last = facts::told_statuses(pod)
        .filter(|status| status.name == container)
        .filter_map(|status| status.last_state.as_ref()?.terminated.as_ref()?.container_id.clone());
    let id = last.next();
    let is_last = |c: &api::Container| id.as_ref().is_some_and(|id| id.ends_with(&c.id));
    let at = attempts.iter().position(is_last).unwrap_or(1);
    attempts.into_iter().nth(at)
}

/// Stock sentences, which kubectl shows.
fn missing_log(pod: &Pod, (_, pod_name, container): Name<'_>, previous: bool) -> String {
    if previous {
        return format!("previous terminated container \"{container}\" in pod \"{pod_name}\" not found");
    }
    let waiting = facts::told_statuses(pod)
        .filter(|status| status.name == container)
        .find_map(|status| status.state.as_ref()?.waiting.as_ref()?.reason.clone());
    let why = match waiting.as_deref() {
        Some("ErrImagePull") => "image can't be pulled",
        Some("ImagePullBackOff") => "trying and failing to pull image",
        Some(reason) => reason,
        None => "ContainerCreating",
    };
    format!("container \"{container}\" in pod \"{pod_name}\" is waiting to start: {why}")
}

async fn exec(context: &Context, name: Name<'_>, asked: &Asked, request: Request<Incoming>) -> Answer {
    let id = running(context, name).await?;
    let command = asked.all("command");
    let url = context.runtime.exec_url(&id, command, asked.streams()).await.map_err(broken)?;
    Ok(stream::join(request, &url, Protocol::Channels(asked.streams())).await)
}

async fn attach(context: &Context, name: Name<'_>, asked: &Asked, request: Request<Incoming>) -> Answer {
    let id = running(context, name).await?;
    let url = context.runtime.attach_url(&id, asked.streams()).await.map_err(broken)?;
    Ok(stream::join(request, &url, Protocol::Channels(asked.streams())).await)
}

async fn port_forward(
    context: &Context,
    namespace: &str,
    pod: &str,
    asked: &Asked,
    request: Request<Incoming>,
) -> Answer {
    let pod = find_pod(context, namespace, pod)?;
    let sandboxes = context.runtime.list_sandboxes(Some(facts::uid(&pod))).await.map_err(broken)?;
    let ready = sandboxes.into_iter().find(|s| s.state() == api::PodSandboxState::SandboxReady);
    let sandbox = ready.ok_or_else(|| not_found("pod is not running".to_owned()))?;
    let ports = asked.all("port").iter().chain(&asked.all("ports")).filter_map(|p| p.parse().ok()).collect();
    let url = context.runtime.port_forward_url(&sandbox.id, ports).await.map_err(broken)?;
    Ok(stream::tunnel(request, &url).await)
}

async fn checkpoint(
    context: &Context,
    name @ (namespace, pod, container): Name<'_>,
    asked: &Asked,
) -> Answer {
    let id = running(context, name).await?;
    let timeout = match asked.all("timeout").last().map(|text| text.parse::<u16>()) {
        None | Some(Ok(0)) => crate::limits::CHECKPOINT,
        Some(Ok(seconds)) => Duration::from_secs(seconds.into()),
        Some(Err(_)) => {
            return Err((StatusCode::BAD_REQUEST, "timeout must be 0 to 65535 seconds".to_owned()));
        }
    };
    // A checkpoint holds the container's memory.
    let folder = context.paths.root_dir.join("checkpoints");
    tokio::fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder).await.map_err(broken)?;
    let archive =
        format!("{}/checkpoint-{pod}_{namespace}-{container}-{:.0}.tar", folder.display(), Timestamp::now());
    let made = context.runtime.checkpoint(&id, &archive, timeout).await;
    made.map_err(|error| broken(format!("checkpointing of {namespace}/{pod}/{container} failed ({error})")))?;
    Ok(json(&json!({ "items": [archive] })))
}

async fn run(context: &Context, name: Name<'_>, asked: &Asked) -> Answer {
    let id = running(context, name).await?;
    let words = asked.all("cmd").join(" ");
    let command: Vec<String> = words.split_whitespace().map(str::to_owned).collect();
    let answer = context.runtime.exec_sync(&id, &command, Duration::ZERO).await.map_err(broken)?;
    let mut output = answer.stdout.to_vec();
    output.extend_from_slice(&answer.stderr);
    Ok(Response::new(full(output)))
}
