//! What REST checks and records, gRPC checks and records too.

use balsa_wire::resources as pb;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_response::Response as Told;
use http::Method;
use serde_json::{Value, json};
use tokio_stream::wrappers::ReceiverStream;

use super::{code_of, maps, next, on_maps, subscribe, with_header};
use crate::harness::{Cluster, until};
use crate::recorded::audit_flags;
use crate::{ACCOUNTS, MAPS, bare, config_map};

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_account_opens_no_watch_on_its_old_stream() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("bot")).await.ok();
    admin.grant("bot", "system:serviceaccount:default:bot", None, json!([on_maps("*")])).await;
    let issued = admin.post(&format!("{ACCOUNTS}/bot/token"), &json!({ "spec": {} })).await.ok();
    let bearer = format!("Bearer {}", issued["status"]["token"].as_str().expect("a token"));
    let (requests, sent) = tokio::sync::mpsc::channel(1);
    let request = with_header("authorization", &bearer, ReceiverStream::new(sent));
    let mut answers =
        ResourcesClient::new(cluster.channel(None)).watch(request).await.expect("a stream").into_inner();
    requests.send(subscribe(1, "default")).await.expect("it is open");
    let first = next(&mut answers).await;
    assert!(matches!(first, Some(Told::Synced(_))), "{first:?}");

    admin.delete(&format!("{ACCOUNTS}/bot"), &json!({})).await.ok();
    until("the token is refused over REST", async || {
        let reply = cluster.nobody().send(Method::GET, MAPS, &[("authorization", &bearer)], "").await;
        (reply.code == 401).then_some(())
    })
    .await;
    requests.send(subscribe(2, "default")).await.expect("it is open");
    assert_eq!(answers.message().await.expect_err("the stream ends").code(), tonic::Code::Unauthenticated);
}

async fn let_agent_list_as_others(cluster: &Cluster) {
    let users = json!({ "verbs": ["impersonate:user-info"], "apiGroups": ["authentication.k8s.io"], "resources": ["users"] });
    let rules = json!([users, on_maps("impersonate-on:user-info:list")]);
    cluster.admin().grant("agent", "agent", None, rules).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn impersonation_is_constrained_and_audited_for_each_request() {
    let rules = "rules: [{level: Metadata, omitStages: [RequestReceived], users: [agent]}]";
    let policy = format!("apiVersion: audit.k8s.io/v1\nkind: Policy\n{rules}");
    let cluster = Cluster::start_with(async |_, directory| audit_flags(directory, &policy)).await;
    let_agent_list_as_others(&cluster).await;
    cluster.admin().grant("jane", "jane", None, json!([on_maps("*")])).await;

    let (rest, as_jane) = (cluster.user("agent", &[]), [("impersonate-user", "jane")]);
    assert_eq!(rest.send(Method::GET, MAPS, &as_jane, "").await.code, 200);
    assert_eq!(rest.send(Method::GET, &format!("{MAPS}/m"), &as_jane, "").await.code, 403);
    let mut grpc = ResourcesClient::new(cluster.channel(Some(("agent", &[]))));
    let list = pb::ListRequest { target: maps("default", ""), ..Default::default() };
    grpc.list(with_header("impersonate-user", "jane", list)).await.expect("a list");
    let get = pb::GetRequest { target: maps("default", "m"), ..Default::default() };
    let refused = grpc.get(with_header("impersonate-user", "jane", get)).await.expect_err("only lists");
    assert_eq!(code_of(refused.details()), 403);

    let line = |line: &str| {
        let event: Value = serde_json::from_str(line).expect("an event");
        let parts =
            ["/verb", "/responseStatus/code", "/impersonatedUser/username", "/authenticationMetadata"];
        parts.iter().filter_map(|part| Some(event.pointer(part)?.to_string())).collect::<Vec<_>>().join(" ")
    };
    let log = std::fs::read_to_string(cluster.path("audit.log")).expect("a log");
    let each = [r#""list" 200 "jane" {"impersonationConstraint":"impersonate:user-info"}"#, r#""get" 403"#];
    assert_eq!(log.lines().map(line).collect::<Vec<_>>(), each.repeat(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_its_gate_constrained_impersonation_gives_no_right() {
    let flags = vec!["--feature-gates=ConstrainedImpersonation=false".to_owned()];
    let cluster = Cluster::start_with(async |_, _| flags).await;
    let_agent_list_as_others(&cluster).await;
    let refused =
        cluster.user("agent", &[]).send(Method::GET, MAPS, &[("impersonate-user", "jürgen")], "").await;
    assert_eq!(
        refused.failure(),
        r#"403 Forbidden: users "jürgen" is forbidden: User "agent" cannot impersonate resource "users" in API group "" at the cluster scope"#
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn options_that_rest_refuses_are_refused() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(MAPS, &config_map("m", json!({}))).await.ok();
    let long_name = "m".repeat(129);
    let reply = admin.post(&format!("{MAPS}?fieldManager={long_name}"), &config_map("n", json!({}))).await;
    assert_eq!(reply.code, 422);
    let valid = pb::PatchRequest { target: maps("default", "m"), body: "[]".into(), ..Default::default() };
    let rows = [
        (pb::PatchRequest { field_manager: long_name, ..valid.clone() }, 422),
        (pb::PatchRequest { force: true, ..valid.clone() }, 422),
        (pb::PatchRequest { r#type: 9, ..valid.clone() }, 415),
    ];
    cluster.resources().patch(valid).await.expect("an empty patch");
    for (patch, code) in rows {
        assert_eq!(code_of(cluster.resources().patch(patch).await.expect_err("refused").details()), code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_content_type_of_grpc_skips_no_authorization_on_other_paths() {
    let cluster = Cluster::start().await;
    let reply = cluster.nobody().send(Method::POST, MAPS, &[("content-type", "application/grpc")], "").await;
    assert_eq!(reply.code, 403);
}
