//! The author of a policy or binding reads nothing through its parameters that RBAC keeps from them.

use serde_json::json;

use crate::harness::Cluster;
use crate::{ADMISSION, named};

#[tokio::test(flavor = "multi_thread")]
async fn parameters_take_the_right_to_read_them() {
    let cluster = Cluster::start().await;
    let (admin, author) = (cluster.admin(), cluster.user("author", &[]));
    let rules = json!([
        { "apiGroups": ["admissionregistration.k8s.io"], "resources": ["*"], "verbs": ["*"] },
        { "apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"] },
    ]);
    admin.grant("author", "author", None, rules).await;
    let [policies, bindings] =
        ["policies", "policybindings"].map(|end| format!("{ADMISSION}/validatingadmission{end}"));
    author.until_code(&policies, 200).await;
    let policy = |kind: &str| {
        let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"] });
        json!({ "metadata": { "name": kind.to_lowercase() }, "spec": {
            "paramKind": { "apiVersion": "v1", "kind": kind },
            "matchConstraints": { "resourceRules": [rule] }, "validations": [{ "expression": "true" }],
        } })
    };
    author.post(&policies, &policy("ConfigMap")).await.ok();
    author.post(&policies, &policy("Secret")).await.refused_with("spec.paramKind: Forbidden");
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
    let answer = author.merge(&format!("{bindings}/configmap"), &moved).await;
    assert_eq!(answer.code, 422);

    let reference = json!({ "name": "p", "namespace": "kube-system", "parameterNotFoundAction": "Allow" });
    let spec = json!({ "policyName": "secret", "validationActions": ["Audit"], "paramRef": reference });
    admin.post(&bindings, &named("secret", spec)).await.ok();
    let louder = json!({ "spec": { "validationActions": ["Warn"] } });
    let answer = author.merge(&format!("{bindings}/secret"), &louder).await;
    answer.refused_with("spec.paramRef: Forbidden");
}
