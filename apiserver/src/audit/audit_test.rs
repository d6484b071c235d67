//! From a request's arrival to lines in a file, and to a server that fails at first. The device `/dev/full` is a disk without room.

use std::path::Path;

use clap::Parser;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::*;

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    args: AuditArgs,
}

const ALL: &str = "[{level: RequestResponse, omitManagedFields: true}]";

/// `rules` of the policy; the backends are not running yet.
fn auditor(folder: &Path, rules: &str, flags: &[String]) -> (Auditor, Vec<Backend>) {
    let policy = folder.join("policy.yaml");
    std::fs::write(&policy, format!("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: {rules}\n"))
        .expect("written");
    let words = ["apiserver".to_owned(), format!("--audit-policy-file={}", policy.display())];
    let args = Cli::parse_from(words.iter().chain(flags)).args;
    Auditor::new(args.into_config().expect("a configuration").expect("a backend"))
}

fn arrival() -> Arc<Arrival> {
    Arc::new(Arrival {
        audit_id: "id".into(),
        uri: "/api/v1/namespaces/a/pods?dryRun=All".into(),
        user_agent: "test".into(),
        source_ips: vec!["10.0.0.1".into()],
        ..Arrival::default()
    })
}

fn creation() -> RequestInfo {
    RequestInfo::parse("POST", "/api/v1/namespaces/a/pods", "")
}

/// The events in a batched log with these further `--audit-log-` flags. Its backend runs only after `requests`.
async fn logged(rules: &str, more: &[&str], requests: impl AsyncFnOnce(&Auditor)) -> Vec<Value> {
    let folder = tempfile::tempdir().expect("a folder");
    let log = folder.path().join("audit.log");
    let mut flags = vec![format!("--audit-log-path={}", log.display()), "--audit-log-mode=batch".to_owned()];
    flags.extend(more.iter().map(|flag| format!("--audit-log-{flag}")));
    let (auditor, backends) = auditor(folder.path(), rules, &flags);
    requests(&auditor).await;
    let end = CancellationToken::new();
    let tasks: JoinSet<()> = backends.into_iter().map(|backend| backend.run(end.clone())).collect();
    end.cancel();
    tasks.join_all().await;
    let text = std::fs::read_to_string(&log).expect("a log");
    text.lines().map(|line| serde_json::from_str(line).expect("an event")).collect()
}

#[tokio::test]
async fn a_flood_of_one_user_leaves_room_for_the_events_of_others() {
    let requests = async |auditor: &Auditor| {
        let jane = User { name: "jane".into(), ..User::default() };
        for user in std::iter::repeat_n(&User::anonymous(), 2048).chain([&jane]) {
            auditor.begin(Some(user), &creation(), &arrival()).reach(Stage::ResponseComplete).await;
        }
    };
    let events = logged("[{level: Metadata}]", &["batch-buffer-size=2048"], requests).await;
    assert!(events.iter().any(|event| event["user"]["username"] == "jane"));
}

#[tokio::test]
async fn a_request_leaves_an_event_for_each_stage() {
    let requests = async |auditor: &Auditor| {
        let user = User { name: "jane".into(), groups: vec!["team".into()], ..User::default() };
        let audit = auditor.begin_for(Some(&user), &creation(), &arrival()).await.expect("begun");
        audit.impersonates(&User { name: "joe".into(), ..User::default() });
        audit.annotate("authorization.k8s.io/decision", "allow");
        let pod = json!({"metadata": {"name": "p", "managedFields": []}, "spec": {}});
        audit.sends(pod.to_string().as_bytes(), "application/json");
        audit.answers_code(201);
        audit.answers(pod.to_string().as_bytes(), "application/json");
        audit.reach(Stage::ResponseComplete).await;
        drop(audit);
        // The client of this request disconnects before the response.
        drop(auditor.begin(None, &creation(), &arrival()));
    };
    let mut events = logged(ALL, &[], requests).await;
    for event in &mut events {
        let event = event.as_object_mut().expect("an object");
        let received = event.remove("requestReceivedTimestamp").expect("a time");
        assert_eq!(received, "1970-01-01T00:00:00.000000Z");
        event.remove("stageTimestamp").expect("a time");
    }
    let object = json!({"resource": "pods", "namespace": "a", "apiVersion": "v1"});
    let first = json!({
        "kind": "Event", "apiVersion": "audit.k8s.io/v1", "level": "RequestResponse", "auditID": "id",
        "stage": "RequestReceived", "requestURI": "/api/v1/namespaces/a/pods?dryRun=All", "verb": "create",
        "user": {"username": "jane", "groups": ["team"]}, "sourceIPs": ["10.0.0.1"], "userAgent": "test",
        "objectRef": object,
    });
    let mut second = first.clone();
    let trimmed = json!({"metadata": {"name": "p"}, "spec": {}});
    let more = json!({
        "stage": "ResponseComplete", "impersonatedUser": {"username": "joe"},
        "responseStatus": {"metadata": {}, "code": 201}, "requestObject": trimmed, "responseObject": trimmed,
        "annotations": {"authorization.k8s.io/decision": "allow"},
    });
    second.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    second["objectRef"]["name"] = "p".into();
    let mut third = first.clone();
    third["stage"] = "ResponseComplete".into();
    third["user"] = json!({});
    third["responseStatus"] =
        json!({"metadata": {}, "status": "Success", "message": "Connection closed early", "code": 200});
    assert_eq!(events, [first, second, third]);
}

#[tokio::test]
async fn only_the_strict_mode_refuses_requests_when_the_disk_is_full() {
    let folder = tempfile::tempdir().expect("a folder");
    for (mode, expected) in [("batch", true), ("blocking", true), ("blocking-strict", false)] {
        let flags = ["--audit-log-path=/dev/full".to_owned(), format!("--audit-log-mode={mode}")];
        let (auditor, backends) = auditor(folder.path(), ALL, &flags);
        let end = CancellationToken::new();
        let tasks: JoinSet<()> = backends.into_iter().map(|backend| backend.run(end.clone())).collect();
        let begun = auditor.begin_for(None, &creation(), &arrival()).await;
        assert_eq!(begun.is_ok(), expected, "{mode}");
        drop(begun);
        end.cancel();
        tasks.join_all().await;
        let Some(recorder) = &auditor.0 else { panic!("it is on") };
        assert!(recorder.states[0].1.lost.get() > 0, "{mode}");
    }
}

#[tokio::test]
async fn a_queue_is_bounded_and_large_objects_are_left_out() {
    let requests = async |auditor: &Auditor| {
        for _ in 0..3 {
            let audit = auditor.begin(None, &creation(), &arrival());
            audit.sends(json!({"data": "x".repeat(1000)}).to_string().as_bytes(), "json");
        }
    };
    let flags = ["batch-buffer-size=1", "truncate-enabled", "truncate-max-event-size=1000"];
    let events = logged(ALL, &flags, requests).await;
    assert_eq!(events.len(), 1);
    assert_eq!(events[0]["annotations"], json!({"audit.k8s.io/truncated": "true"}));
    assert_eq!(events[0]["requestObject"], Value::Null);
}

/// Reads a request, answers with the code, and returns the body.
async fn serve_one(listener: &TcpListener, code: u16) -> Value {
    let (mut stream, _) = listener.accept().await.expect("a connection");
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.expect("a request"));
    }
    let head = String::from_utf8(head).expect("text");
    assert!(head.starts_with("POST /events?timeout=30s HTTP/1.1"), "{head}");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).expect("a length");
    let mut body = vec![0; length.parse().expect("a number")];
    stream.read_exact(&mut body).await.expect("a body");
    let answer = format!("HTTP/1.1 {code} x\r\ncontent-length: 0\r\n\r\n");
    stream.write_all(answer.as_bytes()).await.expect("it is read");
    serde_json::from_slice(&body).expect("JSON")
}

#[tokio::test]
async fn a_webhook_that_fails_gets_the_batch_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("its address");
    let kubeconfig = folder.path().join("kubeconfig");
    let text = format!(
        "current-context: a\ncontexts: [{{name: a, context: {{cluster: a, user: ''}}}}]\n\
         clusters: [{{name: a, cluster: {{server: 'http://{address}/events'}}}}]\n"
    );
    std::fs::write(&kubeconfig, text).expect("written");
    let flags = [
        format!("--audit-webhook-config-file={}", kubeconfig.display()),
        "--audit-webhook-batch-max-size=2".to_owned(),
        "--audit-webhook-initial-backoff=1ms".to_owned(),
    ];
    let (auditor, backends) =
        auditor(folder.path(), "[{level: Metadata, omitStages: [RequestReceived]}]", &flags);
    let end = CancellationToken::new();
    let tasks: JoinSet<()> = backends.into_iter().map(|backend| backend.run(end.clone())).collect();
    for _ in 0..2 {
        drop(auditor.begin(None, &creation(), &arrival()));
    }
    let first = serve_one(&listener, 500).await;
    assert_eq!(serve_one(&listener, 200).await, first);
    assert_eq!((&first["kind"], first["items"].as_array().map(Vec::len)), (&json!("EventList"), Some(2)));
    assert_eq!(first["items"][1]["stage"], "ResponseComplete");
    end.cancel();
    tasks.join_all().await;
}
