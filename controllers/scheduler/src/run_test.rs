//! The scheduler's I/O: watches and writes over a server in memory, and extenders on a port of the test's own.

use std::convert::Infallible;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_testing::server::Server;
use bytes::Bytes;
use expect_test::expect;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use crate::act::Actor;
use crate::config::{File, Policy};
use crate::parse::decode;
use crate::run::schedule;
use crate::script_test::{object, run};

#[tokio::test(start_paused = true)]
async fn a_victim_gets_its_condition_and_the_preemptor_its_room() {
    let server = start(
        Policy::default(),
        &[
            ("Node", "a", ""),
            ("Pod", "low", "{cpu: 4, nodeName: a, finalizers: [example.com/hold]}"),
            ("Pod", "high", "{cpu: 4, priority: 1}"),
        ],
    );
    let (low, high) = (ObjectKey::new("default", "low"), ObjectKey::new("default", "high"));
    server.wait_until("the event", |cluster| cluster.all().any(|event| event["reason"] == "Preempted")).await;
    server.as_user(|cluster| {
        let victim = cluster.existing("Pod", &low);
        assert!(victim["metadata"]["deletionTimestamp"].is_string());
        assert_eq!(victim["status"]["conditions"][0]["type"], "DisruptionTarget");
        assert_eq!(victim["status"]["conditions"][0]["reason"], "PreemptionByScheduler");
        assert_eq!(cluster.existing("Pod", &high)["status"]["nominatedNodeName"], "a");
        cluster.patch("Pod", &low, &json!({ "status": { "phase": "Failed" } }));
    });
    server
        .wait_until("the binding", |cluster| cluster.existing("Pod", &high)["spec"]["nodeName"] == "a")
        .await;
}

#[tokio::test(start_paused = true)]
async fn claims_are_written_before_the_binding_and_undone_when_the_pod_ends() {
    let devices = "devices: [{name: d0, bindingConditions: [Attached]}, {name: d1}]";
    let needs =
        "resourceClaims: [{resourceClaimName: c}], containers: [{resources: {requests: {d.io/gpu: '1'}}}]";
    let server = start(
        Policy::default(),
        &[
            ("Node", "a", ""),
            ("DeviceClass", "gpu", "{extendedResourceName: d.io/gpu}"),
            ("ResourceSlice", "a", &format!("{{nodeName: a, pool: {{resourceSliceCount: 1}}, {devices}}}")),
            ("ResourceClaim", "c", "{devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}"),
            ("Pod", "p", &format!("{{{needs}}}")),
        ],
    );
    let (pod, claim) = (ObjectKey::new("default", "p"), ObjectKey::new("default", "c"));
    let is_reserved = |claim: &&Value| claim["status"]["reservedFor"][0]["name"] == "p";
    server
        .wait_until("both claims and the pod's status", |cluster| {
            cluster.all().filter(is_reserved).count() == 2
                && cluster.existing("Pod", &pod)["status"]["extendedResourceClaimStatus"].is_object()
        })
        .await;
    server.as_user(|cluster| {
        let claim = cluster.existing("ResourceClaim", &claim);
        assert_eq!(claim["metadata"]["finalizers"][0], "resource.kubernetes.io/delete-protection");
        assert_eq!(claim["status"]["allocation"]["devices"]["results"][0]["device"], "d0");
        assert!(cluster.existing("Pod", &pod)["spec"]["nodeName"].is_null());
        cluster.patch("Pod", &pod, &json!({ "status": { "phase": "Failed" } }));
    });
    server
        .wait_until("one claim deleted and the other free", |cluster| {
            cluster.keys("ResourceClaim").len() == 1
                && cluster.existing("ResourceClaim", &claim)["status"]["allocation"].is_null()
        })
        .await;
}

#[tokio::test]
async fn an_extender_binds_in_place_of_the_scheduler() {
    let file: File =
        decode(json!({ "extenders": [{ "urlPrefix": serve(None).await, "bindVerb": "bind" }] })).unwrap();
    let server = start(file.policy().unwrap(), &[("Node", "a", ""), ("Pod", "p", "{cpu: 1}")]);
    let tells = |event: &Value| {
        event["message"].as_str().is_some_and(|text| text.ends_with(r#"asked for "p" on "a""#))
    };
    server.wait_until("the extender's answer", |cluster| cluster.all().any(tells)).await;
}

#[tokio::test]
async fn extenders_narrow_and_score_and_may_fail() {
    let full = "Pod on-a {cpu: 4, nodeName: a} ; Pod on-b {cpu: 4, nodeName: b, priority: 1} ; Pod peer {nodeName: b, priority: 9} ; ";
    let cases = [
        ("", ""),
        ("filterVerb: only-b", ""),
        ("filterVerb: only-b, nodeCacheCapable: true", "delete Node b ; "),
        ("prioritizeVerb: prefer-b, weight: 1", ""),
        ("prioritizeVerb: nonsense, weight: 1", ""),
        ("filterVerb: nonsense", ""),
        ("filterVerb: hang, httpTimeout: 10ms", ""),
        ("filterVerb: nonsense, ignorable: true", ""),
        ("filterVerb: nonsense, managedResources: [{name: example.com/gpu}]", ""),
        ("preemptVerb: spare-a, nodeCacheCapable: true", full),
        ("preemptVerb: take-peer", full),
    ];
    let url = serve(None).await;
    let mut output = String::new();
    for (fields, commands) in cases {
        output += &format!("[{fields}] {}\n", outcome(&url, fields, commands).await);
    }
    expect![[r#"
        [] > p on a
        [filterVerb: only-b] > p on b
        [filterVerb: only-b, nodeCacheCapable: true] > p Unschedulable: 0/1 nodes are available: 1 no licence. no new claims to deallocate, preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.
        [prioritizeVerb: prefer-b, weight: 1] > p on b
        [prioritizeVerb: nonsense, weight: 1] > p on a
        [filterVerb: nonsense] > p SchedulerError: failed nonsense with extender at URL URL: expected value at line 1 column 1
        [filterVerb: hang, httpTimeout: 10ms] > p SchedulerError: failed hang with extender at URL URL: no answer within 10ms
        [filterVerb: nonsense, ignorable: true] > p on a
        [filterVerb: nonsense, managedResources: [{name: example.com/gpu}]] > p on a
        [preemptVerb: spare-a, nodeCacheCapable: true] > p Unschedulable, nominated for b, preempts ["on-b"]: 0/2 nodes are available: 2 Insufficient cpu.
        [preemptVerb: take-peer] > p SchedulerError: an extender named a victim that is no pod of lower priority on node b
    "#]].assert_eq(&output);
}

#[tokio::test]
async fn an_extenders_certificate_is_checked() {
    let made = rcgen::generate_simple_self_signed(["extender".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let builder = rustls::ServerConfig::builder().with_no_client_auth();
    let config = builder.with_single_cert(vec![made.cert.der().clone()], key).unwrap();
    let url = serve(Some(Arc::new(config).into())).await;
    let ca = json!(k8s_openapi::ByteString(made.cert.pem().into()));
    for (tls, expected) in [
        (format!("caData: {ca}, serverName: extender"), "p on b"),
        (format!("caData: {ca}"), "invalid peer certificate"),
        ("insecure: true".to_owned(), "p on b"),
    ] {
        let outcome = outcome(&url, &format!("filterVerb: only-b, tlsConfig: {{{tls}}}"), "").await;
        assert!(outcome.contains(expected), "{outcome}");
    }
}

#[tokio::test]
async fn attempts_are_counted_under_the_names_of_stock() {
    run("new {profiles: [{schedulerName: counted}]} ; Node a ; fail ; Pod p {schedulerName: counted} ; Pod q {cpu: 9, schedulerName: counted}\nwait 1").await;
    let text = balsa_controller_runtime::metrics::text();
    let counts = text
        .lines()
        .filter(|line| line.contains("counted") && (line.contains("_count{") || line.contains("_total{")));
    let mut counts: Vec<_> = counts.collect();
    counts.sort_unstable();
    expect![[r#"
        scheduler_framework_extension_point_duration_seconds_count{extension_point="Filter",profile="counted",status="Success"} 3
        scheduler_framework_extension_point_duration_seconds_count{extension_point="PostFilter",profile="counted",status="Unschedulable"} 1
        scheduler_framework_extension_point_duration_seconds_count{extension_point="PreBind",profile="counted",status="Success"} 2
        scheduler_framework_extension_point_duration_seconds_count{extension_point="PreFilter",profile="counted",status="Success"} 3
        scheduler_framework_extension_point_duration_seconds_count{extension_point="Reserve",profile="counted",status="Success"} 2
        scheduler_schedule_attempts_total{profile="counted",result="error"} 1
        scheduler_schedule_attempts_total{profile="counted",result="scheduled"} 1
        scheduler_schedule_attempts_total{profile="counted",result="unschedulable"} 1
        scheduler_scheduling_attempt_duration_seconds_count{profile="counted",result="error"} 1
        scheduler_scheduling_attempt_duration_seconds_count{profile="counted",result="scheduled"} 1
        scheduler_scheduling_attempt_duration_seconds_count{profile="counted",result="unschedulable"} 1"#]].assert_eq(&counts.join("\n"));
}

/// Each object is a kind, a name and fields, as in scripts.
fn start(policy: Policy, objects: &[(&str, &str, &str)]) -> Server {
    let server = Server::default();
    for &(kind, name, fields) in objects {
        let mut object = object(kind, name, fields);
        let is_core = kind == "Pod" || kind == "Node";
        object["apiVersion"] = json!(if is_core { "v1" } else { "resource.k8s.io/v1" });
        server.as_user(|cluster| cluster.put(object));
    }
    let actor = Actor { client: server.client(), recorder: server.recorder(), policy: Arc::new(policy) };
    tokio::spawn(schedule(actor, None, CancellationToken::new()));
    server
}

/// The fate of a pod that the plugins would put on node `a`.
async fn outcome(url: &str, fields: &str, commands: &str) -> String {
    let cluster = "Node a ; Node b {status: {allocatable: {memory: 1Gi}}}";
    let script = format!(
        "new {{extenders: [{{urlPrefix: '{url}', {fields}}}]}} ; {cluster} ; {commands}Pod p {{cpu: 1, priority: 9}}"
    );
    run(&script).await.lines().skip(1).collect::<String>().replace(url, "URL")
}

async fn serve(tls: Option<tokio_rustls::TlsAcceptor>) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url =
        format!("{}://{}/x", if tls.is_some() { "https" } else { "http" }, listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((tcp, _)) = listener.accept().await {
            let stream = match &tls {
                Some(tls) => tls.accept(tcp).await.map(Either::Left),
                None => Ok(Either::Right(tcp)),
            };
            let Ok(stream) = stream else { continue };
            let service = hyper::service::service_fn(answer);
            tokio::spawn(
                hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service),
            );
        }
    });
    url
}

async fn answer(
    request: http::Request<hyper::body::Incoming>,
) -> Result<http::Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let asked: Value = serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap();
    let answer = match head.uri.path() {
        "/x/only-b" => {
            json!({ "nodenames": ["b"], "Nodes": { "items": [asked["Nodes"]["items"][1]] }, "failedNodes": { "a": "no licence" } })
        }
        "/x/prefer-b" => json!([{ "Host": "b", "Score": i64::MAX }]),
        "/x/spare-a" => json!({ "NodeNameToMetaVictims": { "b": asked["NodeNameToMetaVictims"]["b"] } }),
        "/x/take-peer" => json!({ "NodeNameToMetaVictims": { "b": { "Pods": [{ "UID": "peer" }] } } }),
        "/x/bind" => json!({ "Error": format!("asked for {} on {}", asked["PodName"], asked["Node"]) }),
        "/x/hang" => std::future::pending().await,
        _ => return Ok(http::Response::new(Full::from("<html>"))),
    };
    Ok(http::Response::new(Full::from(answer.to_string())))
}
