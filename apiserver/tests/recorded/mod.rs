//! What the audit log says of requests at both doors.

use std::path::Path;

use balsa_wire::resources as pb;
use http::Method;
use serde_json::{Value, json};

use crate::grpc::maps;
use crate::harness::Cluster;
use crate::{MAPS, config_map};

const POLICY: &str = r#"
apiVersion: audit.k8s.io/v1
kind: Policy
omitManagedFields: true
rules:
- {level: None, users: [system:apiserver], nonResourceURLs: ["/healthz*"]}
- {level: None, verbs: [list]}
- {level: Metadata, omitStages: [RequestReceived], resources: [{resources: [secrets]}]}
- {level: RequestResponse, omitStages: [RequestReceived], resources: [{resources: [configmaps]}]}
- {level: Metadata, omitStages: [RequestReceived], userGroups: [team]}
- {level: Metadata, nonResourceURLs: ["/version"]}
"#;

/// Writes the policy into the directory, and has the server log to `audit.log` beside it.
pub fn audit_flags(directory: &Path, policy: &str) -> Vec<String> {
    let (file, log) = (directory.join("policy.yaml"), directory.join("audit.log"));
    std::fs::write(&file, policy).expect("a policy");
    vec![format!("--audit-policy-file={}", file.display()), format!("--audit-log-path={}", log.display())]
}

/// An event in a line: what was asked, by whom, and how it ended.
fn line(event: &Value) -> String {
    let text = |place: &str| event.pointer(place).and_then(Value::as_str).unwrap_or_default();
    let mut line = format!("{} {} {}", text("/stage"), text("/user/username"), text("/verb"));
    line.extend(event["impersonatedUser"]["username"].as_str().map(|user| format!(" as {user}")));
    let object = [text("/objectRef/resource"), text("/objectRef/name")].join("/");
    line.push_str(&format!(" {object} {}", event["responseStatus"]["code"]));
    let said = text("/annotations/authorization.k8s.io~1decision");
    line.push_str(&format!(" {said}"));
    for (member, sign) in [("requestObject", "sent"), ("responseObject", "answered")] {
        let object = &event[member];
        if !object.is_null() {
            let data = object.get("data").unwrap_or(object);
            line.push_str(&format!(" {sign} {data}"));
            assert_eq!(object["metadata"]["managedFields"], Value::Null, "{event}");
        }
    }
    line
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_is_recorded_as_the_policy_says() {
    let mut cluster = Cluster::start().await;
    cluster.flags = audit_flags(&cluster.path(""), POLICY);
    cluster.restart_server().await;
    let (admin, jane) = (cluster.admin(), cluster.user("jane", &["team"]));

    admin.post(MAPS, &config_map("a", json!({}))).await.ok();
    admin.get(MAPS).await.ok();
    admin.merge(&format!("{MAPS}/a"), &json!({ "data": { "a": "2" } })).await.ok();
    let secret = json!({ "metadata": { "name": "s" }, "stringData": { "a": "hush" } });
    admin.post("/api/v1/namespaces/default/secrets", &secret).await.ok();
    let as_joe = [("impersonate-user", "joe")];
    assert_eq!(admin.send(Method::GET, &format!("{MAPS}/a"), &as_joe, "").await.code, 403);
    assert_eq!(jane.get("/api/v1/namespaces/default/pods/p").await.code, 403);
    assert_eq!(admin.delete(&format!("{MAPS}/a"), &json!({})).await.code, 200);
    let mut watch = admin.watch(&format!("{MAPS}?watch=1&timeoutSeconds=1")).await;
    while watch.next().await.is_some() {}
    admin.get("/version").await.ok();
    let token = [("authorization", "Bearer nonsense")];
    assert_eq!(cluster.nobody().send(Method::GET, "/version", &token, "").await.code, 401);
    let create = pb::CreateRequest {
        target: maps("default", ""),
        json: config_map("b", json!({})).to_string().into(),
        ..pb::CreateRequest::default()
    };
    cluster.resources().create(create).await.expect("created");

    let text = std::fs::read_to_string(cluster.path("audit.log")).expect("a log");
    assert!(!text.contains("hush") && !text.contains("aHVzaA"), "{text}");
    let events: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("an event")).collect();
    let lines = events.iter().map(line).filter(|line| !line.contains(" system:"));
    // The end of a watch is seen by its client and by the server, in either order.
    let (watches, lines): (Vec<String>, Vec<String>) = lines.partition(|line| line.contains(" watch "));
    assert_eq!(
        watches,
        ["Started", "Complete"].map(|stage| format!("Response{stage} admin watch configmaps/ 200 allow"))
    );
    let expected = [
        r#"ResponseComplete admin create configmaps/a 201 allow sent {"a":"1"} answered {"a":"1"}"#,
        r#"ResponseComplete admin patch configmaps/a 200 allow sent {"a":"2"} answered {"a":"2"}"#,
        "ResponseComplete admin create secrets/s 201 allow",
        "ResponseComplete admin get as joe configmaps/a 403 forbid answered {",
        "ResponseComplete jane get pods/p 403 forbid",
        r#"ResponseComplete admin delete configmaps/a 200 allow sent {} answered"#,
        "RequestReceived admin get / null ",
        "ResponseComplete admin get / 200 allow",
        "ResponseStarted  get / 401 ",
        r#"ResponseComplete admin create configmaps/b 201 allow sent {"a":"1"} answered {"a":"1"}"#,
    ];
    assert_eq!(lines.len(), expected.len(), "{lines:#?}");
    for (line, expected) in lines.iter().zip(expected) {
        assert!(line.starts_with(expected), "{line}\n{expected}");
    }
}
