//! Admission webhooks: what they see, change and refuse, and what happens when they are gone.

use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Method;
use serde_json::{Value, json};

use super::{post_scaler, rules};
use crate::harness::webhook::Webhook;
use crate::harness::{Client, Cluster};
use crate::{ACCOUNTS, ADMISSION, MAPS, PODS, bare, named};

fn answer(path: &str, request: &Value) -> Value {
    let patch = |operations: Value| json!({ "allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(operations.to_string()) });
    let data = &request["object"]["data"];
    match path {
        "second" => patch(json!([{ "op": "add", "path": "/data/second", "value": "yes" }])),
        // Only when it is asked again.
        "first" if data["second"] == "yes" => {
            patch(json!([{ "op": "add", "path": "/data/first", "value": "saw second" }]))
        }
        "image" => patch(json!([
            { "op": "add", "path": "/spec/initContainers", "value": [{ "name": "added", "image": "x" }] },
            { "op": "add", "path": "/status", "value": { "phase": "Running" } },
        ])),
        "deny" if data["deny"].is_string() || request["operation"] != "CREATE" => {
            let why = format!("{} of {} {}", request["operation"], request["kind"]["kind"], request["name"]);
            json!({ "allowed": false, "status": { "message": why, "code": 403, "reason": "Forbidden" } })
        }
        "version" => {
            let seen = [&request["object"]["apiVersion"], &request["requestKind"]["version"]];
            json!({ "allowed": false, "status": { "message": json!(seen).to_string() } })
        }
        "null" => patch(Value::Null),
        "replace" => patch(json!([{ "op": "replace", "path": "/data/absent", "value": "added" }])),
        "garbage" => patch(json!("no list")),
        "warn" | "moved/" => json!({ "allowed": true, "warnings": ["think twice"] }),
        _ => json!({ "allowed": true }),
    }
}

fn hook(name: &str, client: Value, rule: [&str; 4], more: Value) -> Value {
    let mut hook = json!({
        "name": format!("{name}.example.com"), "clientConfig": client, "admissionReviewVersions": ["v1"],
        "sideEffects": "None", "timeoutSeconds": 2,
        "rules": rules(rule),
    });
    hook.as_object_mut().expect("an object").extend(more.as_object().cloned().unwrap_or_default());
    hook
}

/// One configuration, in force when this returns.
async fn configure(admin: &Client, plural: &str, name: &str, hooks: Value) {
    let configuration = json!({ "metadata": { "name": name }, "webhooks": hooks });
    admin.create(&format!("{ADMISSION}/{plural}"), configuration).await;
}

fn map(name: &str, data: Value) -> Value {
    json!({ "metadata": { "name": name }, "data": data })
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_change_objects_and_see_later_changes() {
    let cluster = Cluster::start().await;
    let (admin, server) = (cluster.admin(), Webhook::serve(&cluster, answer).await);
    let maps = ["", "v1", "configmaps", "CREATE"];
    let again = json!({ "reinvocationPolicy": "IfNeeded" });
    let hooks = json!([
        hook("first", server.at("first"), maps, again),
        hook("second", server.at("second"), maps, json!({})),
        hook("image", server.at("image"), ["", "v1", "pods", "CREATE"], json!({})),
    ]);
    configure(&admin, "mutatingwebhookconfigurations", "change", hooks).await;
    let made = admin.post(MAPS, &map("m", json!({ "own": "1" }))).await.ok();
    assert_eq!(made["data"], json!({ "own": "1", "second": "yes", "first": "saw second" }));

    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let pod = named("p", json!({ "containers": [{ "name": "main", "image": "x" }] }));
    let made = admin.post(PODS, &pod).await.ok();
    let added = &made["spec"]["initContainers"][0];
    assert_eq!((&added["name"], &added["terminationMessagePolicy"]), (&json!("added"), &json!("File")));
    assert!(added["volumeMounts"][0]["name"].is_string(), "plugins see what was added: {added}");
    assert_eq!(made["status"]["phase"], "Pending");
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_judge_what_they_match() {
    let cluster = Cluster::start().await;
    let (admin, server) = (cluster.admin(), Webhook::serve(&cluster, answer).await);
    let scalers = ["autoscaling", "v2", "horizontalpodautoscalers", "CREATE"];
    let not_free = json!({ "matchConditions": [{ "name": "c", "expression": "request.namespace == 'default' && request.name != 'free'" }] });
    let hooks = json!([
        hook("warn", server.at("warn"), ["", "v1", "configmaps", "CREATE"], json!({})),
        hook("deny", server.at("deny"), ["", "v1", "configmaps", "CREATE DELETE"], not_free),
        hook("connect", server.at("deny"), ["", "v1", "pods/attach", "CONNECT"], json!({})),
        hook("version", server.at("version"), scalers, json!({})),
    ]);
    configure(&admin, "validatingwebhookconfigurations", "judge", hooks).await;
    let made = admin.post(MAPS, &map("m", json!({}))).await;
    assert_eq!((made.code, made.header("warning")), (201, "299 - \"think twice\""));
    let denied = |webhook: &str, why: &str| {
        format!("admission webhook \"{webhook}.example.com\" denied the request: {why}")
    };
    let wrong = admin.post(MAPS, &map("wrong", json!({ "deny": "" }))).await.failure();
    assert_eq!(wrong, format!("403 Forbidden: {}", denied("deny", r#""CREATE" of "ConfigMap" "wrong""#)));
    admin.post(MAPS, &map("free", json!({ "deny": "" }))).await.ok();
    let deleted = admin.delete(&format!("{MAPS}/m"), &json!({})).await.failure();
    assert_eq!(deleted, format!("403 Forbidden: {}", denied("deny", r#""DELETE" of "ConfigMap" "m""#)));
    admin.delete(&format!("{MAPS}/free"), &json!({})).await.ok();

    let attached =
        admin.send(Method::POST, "/api/v1/namespaces/default/pods/p/attach", &[], "").await.failure();
    assert_eq!(
        attached,
        format!("403 Forbidden: {}", denied("connect", r#""CONNECT" of "PodAttachOptions" "p""#))
    );

    // A webhook for one version sees requests in the others, in its own.
    let seen = post_scaler(&admin).await.failure();
    assert_eq!(seen, format!("400 : {}", denied("version", r#"["autoscaling/v2","v1"]"#)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_that_is_gone_refuses_only_what_it_matches() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let listen = || std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = |listener: &std::net::TcpListener| listener.local_addr().expect("its address").to_string();
    // An address where nothing is served any more, and one where nobody answers.
    let gone = address(&listen());
    let closed = json!({ "url": format!("https://{gone}/") });
    let listener = listen();
    let silent = json!({ "url": format!("https://{}/", address(&listener)) });
    let only = |name: &str| json!({ "objectSelector": { "matchLabels": { "for": name } } });
    let mut open = only("open");
    open["failurePolicy"] = json!("Ignore");
    let maps = ["", "v1", "configmaps", "*"];
    let mut hanging = only("hanging");
    hanging["timeoutSeconds"] = json!(1);
    let hooks = json!([
        hook("closed", closed.clone(), maps, only("closed")),
        hook("open", closed, maps, open),
        hook("hanging", silent, maps, hanging),
    ]);
    configure(&admin, "validatingwebhookconfigurations", "gone", hooks).await;
    let make = async |label: &str| {
        admin.post(MAPS, &json!({ "metadata": { "name": label, "labels": { "for": label } } })).await
    };
    make("nobody").await.ok();
    make("open").await.ok();
    assert_eq!(
        make("closed").await.failure(),
        format!(
            "500 InternalError: Internal error occurred: failed calling webhook \"closed.example.com\": failed to call \
             webhook: Post \"https://{gone}/?timeout=2s\": dial tcp {gone}: connect: connection refused"
        )
    );
    let started = Instant::now();
    make("hanging").await.refused_ending("?timeout=1s\": context deadline exceeded");
    assert!(started.elapsed() < Duration::from_secs(10));

    // Whoever laid it down can take it back.
    let path = format!("{ADMISSION}/validatingwebhookconfigurations/gone");
    admin.delete(&path, &json!({})).await.ok();
    admin.get(&format!("{ADMISSION}/validatingwebhookconfigurations")).await.ok();
    make("closed").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_configuration_is_told_all_that_is_wrong() {
    let cluster = Cluster::start().await;
    let wrong = json!({ "metadata": { "name": "w" }, "webhooks": [{
        "name": "short.name", "clientConfig": {}, "admissionReviewVersions": ["v9"], "sideEffects": "Some",
        "timeoutSeconds": 31, "matchConditions": [{ "name": "a b", "expression": "object." }],
        "rules": [{ "apiGroups": ["*", "a"], "apiVersions": ["v1"], "operations": ["READ"], "resources": ["*", "pods"] }],
    }] });
    let refusal = cluster.admin().post(&format!("{ADMISSION}/validatingwebhookconfigurations"), &wrong).await;
    let status = refusal.json();
    let causes = status["details"]["causes"].as_array().expect("causes");
    let fields: Vec<&str> = causes.iter().filter_map(|cause| cause["field"].as_str()).collect();
    assert_eq!(
        fields.iter().map(|field| field.trim_start_matches("webhooks[0].")).collect::<Vec<_>>(),
        [
            "name",
            "rules[0].operations[0]",
            "rules[0].apiGroups",
            "rules[0].resources",
            "sideEffects",
            "timeoutSeconds",
            "clientConfig",
            "matchConditions[0].expression",
            "matchConditions[0].name",
            "admissionReviewVersions",
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_webhook_for_everything_can_be_removed() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let hook = json!({
        "name": "all.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "clientConfig": { "service": { "namespace": "default", "name": "gone" } },
        "rules": [{ "apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"] }],
    });
    for sort in ["mutating", "validating"] {
        let all = format!("/apis/admissionregistration.k8s.io/v1/{sort}webhookconfigurations");
        admin.create(&all, json!({ "metadata": { "name": "all" }, "webhooks": [hook] })).await;
        assert_eq!(admin.post(MAPS, &crate::config_map("one", json!({}))).await.code, 500);
        admin.delete(&format!("{all}/all"), &json!({})).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_aggregator_routing_a_webhook_is_called_at_an_endpoint() {
    let cluster = Cluster::start_with(async |_, _| vec!["--enable-aggregator-routing".into()]).await;
    let (admin, webhook) = (cluster.admin(), Webhook::serve(&cluster, answer).await);
    // The webhook's certificate is for the Service `kubernetes`. The API takes no loopback endpoints, so etcd gets them.
    let metadata = json!({ "name": "kubernetes", "namespace": "default", "labels": { "kubernetes.io/service-name": "kubernetes" } });
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": metadata,
        "spec": { "type": "ClusterIP", "clusterIP": "None", "ports": [{ "port": 443 }] },
    });
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4",
        "endpoints": [{ "addresses": ["127.0.0.1"] }], "ports": [{ "port": webhook.port }],
    });
    for (prefix, object) in [("services/specs", service), ("endpointslices", slice)] {
        cluster.etcdctl(
            &["put", &format!("/registry/{prefix}/default/kubernetes")],
            object.to_string().as_bytes(),
        );
    }
    let place = json!({ "namespace": "default", "name": "kubernetes", "path": "/warn" });
    let client = json!({ "service": place, "caBundle": webhook.at("")["caBundle"] });
    let hooks =
        json!([hook("warn", client, ["", "v1", "configmaps", "CREATE"], json!({ "timeoutSeconds": 30 }))]);
    configure(&admin, "validatingwebhookconfigurations", "routed", hooks).await;
    let reply = admin.post(MAPS, &bare("a")).await;
    reply.ok();
    assert_eq!(reply.headers["warning"], r#"299 - "think twice""#);
    // Each call looks for an endpoint, although a connection is kept. The list waits until the cache has the deletion.
    cluster.etcdctl(&["del", "/registry/endpointslices/default/kubernetes"], b"");
    admin.get("/apis/discovery.k8s.io/v1/endpointslices").await.ok();
    assert!(!admin.post(MAPS, &bare("b")).await.headers.contains_key("warning"));
}

#[tokio::test(flavor = "multi_thread")]
async fn patches_are_taken_as_webhooks_in_go_write_them() {
    let cluster = Cluster::start().await;
    let (admin, server) = (cluster.admin(), Webhook::serve(&cluster, answer).await);
    let maps = |operations| ["", "v1", "configmaps", operations];
    let hooks = json!([
        hook("null", server.at("null"), maps("CREATE DELETE"), json!({ "timeoutSeconds": 30 })),
        hook("replace", server.at("replace"), maps("CREATE"), json!({ "timeoutSeconds": 30 })),
        hook("garbage", server.at("garbage"), maps("CREATE"), json!({ "failurePolicy": "Ignore" })),
    ]);
    configure(&admin, "mutatingwebhookconfigurations", "go", hooks).await;
    let made = admin.post(MAPS, &map("m", json!({ "own": "1" }))).await.ok();
    assert_eq!(made["data"], json!({ "own": "1", "absent": "added" }));
    admin.delete(&format!("{MAPS}/m"), &json!({})).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn paths_are_cleaned_and_redirects_stay_on_the_server() {
    let cluster = Cluster::start().await;
    let (admin, server) = (cluster.admin(), Webhook::serve(&cluster, answer).await);
    for (name, path, expected) in [
        ("envtest", "/warn", "think twice"),
        ("slash", "moved/", "think twice"),
        ("away", "moved-away", "answered 308"),
        ("circles", "moved-in-circles", "stopped after 10 redirects"),
    ] {
        let only = json!({ "matchConditions": [{ "name": "c", "expression": format!("request.name == '{name}'") }] });
        let hooks = json!([hook(name, server.at(path), ["", "v1", "configmaps", "CREATE"], only)]);
        configure(&admin, "validatingwebhookconfigurations", name, hooks).await;
        let made = admin.post(MAPS, &map(name, json!({}))).await;
        let said = if made.code == 201 { made.header("warning").to_owned() } else { made.failure() };
        assert!(said.contains(expected), "{path}: {said}");
    }
}
