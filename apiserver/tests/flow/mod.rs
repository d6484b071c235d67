//! Priority and fairness on a running server: its objects, what they do to requests, and what is refused.

use http::Method;
use serde_json::{Value, json};

use crate::harness::{Client, Cluster, until};

const SCHEMAS: &str = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
const LEVELS: &str = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations";

fn level(name: &str, shares: i64) -> Value {
    let limited = json!({
        "nominalConcurrencyShares": shares, "borrowingLimitPercent": 0, "limitResponse": { "type": "Reject" },
    });
    json!({
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1", "kind": "PriorityLevelConfiguration",
        "metadata": { "name": name }, "spec": { "type": "Limited", "limited": limited },
    })
}

fn schema(name: &str, level: &str, user: &str) -> Value {
    let rule = json!({
        "subjects": [{ "kind": "User", "user": { "name": user } }],
        "resourceRules": [{ "verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": true }],
        "nonResourceRules": [{ "verbs": ["*"], "nonResourceURLs": ["*"] }],
    });
    json!({
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1", "kind": "FlowSchema", "metadata": { "name": name },
        "spec": { "matchingPrecedence": 500, "priorityLevelConfiguration": { "name": level }, "rules": [rule] },
    })
}

async fn dangling(admin: &Client, schema: &str, expect: &str) {
    until("the condition is told", async || {
        let schema = admin.get(&format!("{SCHEMAS}/{schema}")).await.ok();
        (schema["status"]["conditions"][0]["status"] == expect).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn schemas_and_levels_sort_requests() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let count = async |path| admin.get(path).await.ok()["items"].as_array().map_or(0, Vec::len);
    assert_eq!((count(SCHEMAS).await, count(LEVELS).await), (11, 8));
    dangling(&admin, "global-default", "False").await;

    let made = admin.post(SCHEMAS, &schema("mine", "mine", "jane")).await.ok();
    dangling(&admin, "mine", "True").await;
    let own = admin.post(LEVELS, &level("mine", 10)).await.ok();
    dangling(&admin, "mine", "False").await;

    let jane = cluster.user("jane", &[]);
    let uid = |object: &Value| object["metadata"]["uid"].as_str().expect("a uid").to_owned();
    let reply = until("requests are sorted anew", async || {
        let reply = jane.get("/version").await;
        (reply.header("x-kubernetes-pf-flowschema-uid") == uid(&made)).then_some(reply)
    })
    .await;
    assert_eq!(reply.header("x-kubernetes-pf-prioritylevel-uid"), uid(&own));
    let page = admin.get("/debug/api_priority_and_fairness/dump_priority_levels").await.text();
    assert!(page.starts_with("PriorityLevelName,") && page.contains("\nmine, "), "{page}");

    // Without seats all are refused, through both doors.
    admin.put(&format!("{LEVELS}/mine"), &level("mine", 0)).await.ok();
    let refused = jane.until_code("/version", 429).await;
    assert_eq!(refused.body, "Too many requests, please try again later.\n");
    assert!(refused.header("retry-after").parse::<u32>().is_ok_and(|seconds| seconds > 0));
    assert_eq!(refused.header("x-kubernetes-pf-flowschema-uid"), uid(&made));
    assert_eq!(cluster.user("joe", &[]).get("/version").await.code, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_server_needs_cannot_be_changed() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let more_shares = json!({ "spec": { "limited": { "nominalConcurrencyShares": 7 } } });
    let reply = admin.merge(&format!("{LEVELS}/catch-all"), &more_shares).await;
    reply.refused_with("spec of 'catch-all' must equal the fixed value");
    let lends = json!({ "spec": { "exempt": { "lendablePercent": 50 } } });
    let path = format!("{LEVELS}/exempt");
    admin.merge(&path, &lends).await.ok();

    let mut wrong = schema("wrong", "exempt", "jane");
    wrong["spec"]["rules"][0]["subjects"] = json!([{ "kind": "Group" }]);
    let expect = "422 Invalid: FlowSchema.flowcontrol.apiserver.k8s.io \"wrong\" is invalid: \
                  spec.rules[0].subjects[0].group: Required value: group is required when subject kind is 'Group'";
    assert!(admin.post(SCHEMAS, &wrong).await.failure().starts_with(expect));
    let reply = admin.send(Method::DELETE, &format!("{SCHEMAS}/exempt"), &[], "").await;
    assert_eq!(reply.code, 200, "it is made again");
}
