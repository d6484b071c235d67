//! The author of a policy or binding reads nothing through its parameters that RBAC keeps from them.

use serde_json::json;

use super::grant;
use crate::harness::{Cluster, until};

const API: &str = "/apis/admissionregistration.k8s.io/v1";

#[tokio::test(flavor = "multi_thread")]
async fn parameters_take_the_right_to_read_them() {
    let cluster = Cluster::start().await;
    let (admin, author) = (cluster.admin(), cluster.user("author", &[]));
    let rules = json!([
        { "apiGroups": ["admissionregistration.k8s.io"], "resources": ["*"], "verbs": ["*"] },
        { "apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"] },
    ]);
    grant(&admin, "author", "author", rules).await;
    let [policies, bindings] =
        ["policies", "policybindings"].map(|end| format!("{API}/validatingadmission{end}"));
    until("the rights count", async || (author.get(&policies).await.code == 200).then_some(())).await;
    let policy = |kind: &str| {
        let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"] });
        json!({ "metadata": { "name": kind.to_lowercase() }, "spec": {
            "paramKind": { "apiVersion": "v1", "kind": kind },
            "matchConstraints": { "resourceRules": [rule] }, "validations": [{ "expression": "true" }],
        } })
    };
    author.post(&policies, &policy("ConfigMap")).await.ok();
    let refusal = author.post(&policies, &policy("Secret")).await.failure();
    assert!(refusal.contains("spec.paramKind: Forbidden"), "{refusal}");
    admin.post(&policies, &policy("Secret")).await.ok();

    let bind = async |policy: &str| {
        let binding = json!({ "metadata": { "name": policy }, "spec": {
            "policyName": policy, "validationActions": ["Deny"],
            "paramRef": { "name": "p", "namespace": "kube-system", "parameterNotFoundAction": "Allow" },
        } });
        author.post(&bindings, &binding).await.code
    };
    assert_eq!([bind("configmap").await, bind("secret").await, bind("absent").await], [201, 422, 422]);
    let moved = json!({ "spec": { "policyName": "secret" } });
    let answer = author.patch(&format!("{bindings}/configmap"), "application/merge-patch+json", &moved).await;
    assert_eq!(answer.code, 422);

    let reference = json!({ "name": "p", "namespace": "kube-system", "parameterNotFoundAction": "Allow" });
    let spec = json!({ "policyName": "secret", "validationActions": ["Audit"], "paramRef": reference });
    admin.post(&bindings, &json!({ "metadata": { "name": "secret" }, "spec": spec })).await.ok();
    let louder = json!({ "spec": { "validationActions": ["Warn"] } });
    let answer = author.patch(&format!("{bindings}/secret"), "application/merge-patch+json", &louder).await;
    assert!(answer.failure().contains("spec.paramRef: Forbidden"));
}
