//! Policies, bindings and requests as they are written, and what comes of them.

use std::sync::Arc;

use balsa_cel::{Answer, Authorizer, Question};
use serde_json::{Value, json};

use super::{Findings, Params, Policies};
use crate::admission::request::{Form, KindName, Request};
use crate::request::User;

struct Cluster;

impl Params for Cluster {
    fn is_namespaced(&self, _: &str, kind: &str) -> Option<bool> {
        match kind {
            "ConfigMap" => Some(true),
            "Limit" => Some(false),
            _ => None,
        }
    }

    fn list(&self, _: &str, kind: &str, namespace: &str) -> Result<Vec<Value>, String> {
        let most = |name: &str, most: i64| json!({"metadata": {"name": name, "labels": {"set": "a"}}, "data": {"most": most.to_string()}});
        match (kind, namespace) {
            ("ConfigMap", "prod") => Ok(vec![most("small", 2), most("large", 20)]),
            ("ConfigMap", "damaged") => Err("one cannot be read".to_owned()),
            _ => Ok(Vec::new()),
        }
    }
}

/// Allows all but deletions.
struct Allowing;

impl Authorizer for Allowing {
    fn authorize(&self, question: &Question) -> Answer {
        Answer { allowed: question.verb != "delete", ..Answer::default() }
    }
}

fn judge(policy: Value, binding: Value, object: &Value) -> Findings {
    let policy = json!({"metadata": {"name": "p"}, "spec": policy});
    let mut binding = json!({"metadata": {"name": "b"}, "spec": binding});
    binding["spec"]["policyName"] = "p".into();
    let user = User { name: "alice".into(), groups: vec!["dev".into()], ..User::default() };
    let namespace = json!({"metadata": {"name": "prod", "labels": {"env": "prod"}}});
    let kind = KindName { group: "apps", version: "v1", kind: "Deployment" };
    let form = Form { group: "apps", version: "v1", resource: "deployments", kind };
    let request = || Request {
        operation: "CREATE",
        form,
        sent: form,
        others: &[],
        subresource: "",
        namespace: "prod",
        name: "web",
        object: Some(object),
        old_object: None,
        namespace_object: Some(&namespace),
        user: &user,
        dry_run: false,
        options: &Value::Null,
        authorizer: Arc::new(Allowing),
    };
    let policies = Policies::new([&policy], [&binding]);
    super::judge(&policies.choose(&request(), &Cluster), |_| request())
}

fn deployments() -> Value {
    json!({"resourceRules": [{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["deployments"]}]})
}

#[test]
fn validations_deny_with_the_message_that_fits() {
    let web = json!({"metadata": {"name": "web"}, "spec": {"replicas": 7}});
    for (validation, wanted) in [
        (
            json!({"expression": "object.spec.replicas <= 5"}),
            Some("failed expression: object.spec.replicas <= 5"),
        ),
        (json!({"expression": "object.spec.replicas <= 5", "message": "too many"}), Some("too many")),
        (
            json!({"expression": "object.spec.replicas <= 5", "messageExpression": "'at most 5, not ' + string(object.spec.replicas)"}),
            Some("at most 5, not 7"),
        ),
        (
            json!({"expression": "object.spec.nope"}),
            Some("compilation error: must evaluate to bool but got dyn"),
        ),
        (
            json!({"expression": "object.spec.nope == 1"}),
            Some("expression 'object.spec.nope == 1' resulted in error: no such key: nope"),
        ),
        (json!({"expression": "variables.replicas > 5 && variables.double == 14"}), None),
        (json!({"expression": "has(variables.replicas) && variables.?double.orValue(0) == 14"}), None),
        (json!({"expression": "variables.?spec.replicas.value() == 7 && !has(variables.?spec.nope)"}), None),
        (
            json!({"expression": "[{'a': 1}].all(variables, !has(variables.double) && !variables.?double.hasValue())"}),
            None,
        ),
        (
            json!({"expression": "has(variables.broken)"}),
            Some(
                "expression 'has(variables.broken)' resulted in error: composited variable \"broken\" fails to evaluate: no such key: nope",
            ),
        ),
        (
            json!({"expression": "request.userInfo.username == 'alice' && request.operation == 'CREATE' && 'dev' in request.userInfo.groups"}),
            None,
        ),
        (
            json!({"expression": "namespaceObject.metadata.labels['env'] == 'prod' && oldObject == null"}),
            None,
        ),
        (
            json!({"expression": "authorizer.group('apps').resource('deployments').namespace('prod').check('create').allowed()"}),
            None,
        ),
        (json!({"expression": "!authorizer.requestResource.check('delete').allowed()"}), None),
    ] {
        let policy = json!({
            "matchConstraints": deployments(),
            "variables": [
                {"name": "replicas", "expression": "object.spec.replicas"},
                {"name": "double", "expression": "variables.replicas * 2"},
                {"name": "spec", "expression": "object.spec"},
                {"name": "broken", "expression": "object.spec.nope"},
            ],
            "validations": [validation],
        });
        let findings = judge(policy, json!({"validationActions": ["Deny"]}), &web);
        let wanted = wanted
            .map(|wanted| format!("ValidatingAdmissionPolicy 'p' with binding 'b' denied request: {wanted}"));
        assert_eq!(findings.denied.map(|denial| denial.message), wanted, "{validation}");
    }
}

#[test]
fn only_what_matches_is_judged() {
    let web = json!({"metadata": {"name": "web", "labels": {"app": "web"}}});
    let with = |name: &str, value: Value| {
        let mut constraints = deployments();
        constraints[name] = value;
        constraints
    };
    for (constraints, conditions, judged) in [
        (deployments(), json!([]), true),
        (with("namespaceSelector", json!({"matchLabels": {"env": "prod"}})), json!([]), true),
        (with("namespaceSelector", json!({"matchLabels": {"env": "test"}})), json!([]), false),
        (with("objectSelector", json!({"matchLabels": {"app": "db"}})), json!([]), false),
        (
            with(
                "excludeResourceRules",
                json!([{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"], "resourceNames": ["web"]}]),
            ),
            json!([]),
            false,
        ),
        (
            json!({"resourceRules": [{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["*/*"]}]}),
            json!([]),
            false,
        ),
        (deployments(), json!([{"name": "c", "expression": "request.name != 'web'"}]), false),
        (
            deployments(),
            json!([{"name": "c", "expression": "object.nope == 1"}, {"name": "d", "expression": "false"}]),
            false,
        ),
        (deployments(), json!([{"name": "c", "expression": "object.nope == 1"}]), true),
    ] {
        let policy = json!({"matchConstraints": constraints, "matchConditions": conditions, "validations": [{"expression": "false"}]});
        let findings = judge(policy.clone(), json!({"validationActions": ["Deny"]}), &web);
        assert_eq!(findings.denied.is_some(), judged, "{policy}");
    }
}

#[test]
fn parameters_come_from_the_binding() {
    let web = json!({"metadata": {"name": "web"}, "spec": {"replicas": 7}});
    for (reference, wanted) in [
        (json!({"name": "large"}), None),
        (json!({"name": "small"}), Some("at most 2")),
        (json!({"selector": {"matchLabels": {"set": "a"}}}), Some("at most 2")),
        (json!({"name": "other", "parameterNotFoundAction": "Allow"}), None),
        (
            json!({"name": "other", "namespace": "damaged", "parameterNotFoundAction": "Allow"}),
            Some("failed to configure binding: one cannot be read"),
        ),
        (
            json!({"name": "other", "parameterNotFoundAction": "Deny"}),
            Some(
                "failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction",
            ),
        ),
    ] {
        let policy = json!({
            "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
            "matchConstraints": deployments(),
            "validations": [{"expression": "object.spec.replicas <= int(params.data.most)", "messageExpression": "'at most ' + params.data.most"}],
        });
        let findings = judge(policy, json!({"validationActions": ["Deny"], "paramRef": reference}), &web);
        let message = findings.denied.map(|denial| denial.message);
        let wanted = wanted
            .map(|wanted| format!("ValidatingAdmissionPolicy 'p' with binding 'b' denied request: {wanted}"));
        assert_eq!(message, wanted, "{reference}");
    }
}

#[test]
fn a_binding_can_warn_and_audit_instead() {
    let policy = json!({
        "matchConstraints": deployments(),
        "validations": [{"expression": "false", "message": "no"}],
        "auditAnnotations": [{"key": "who", "valueExpression": "request.userInfo.username"}, {"key": "none", "valueExpression": "null"}],
    });
    let findings = judge(policy.clone(), json!({"validationActions": ["Warn", "Audit"]}), &json!({}));
    assert_eq!(findings.denied, None);
    assert_eq!(
        findings.warnings,
        ["Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': no"]
    );
    assert_eq!(findings.audit_annotations["p/who"], "alice");
    let failure: Value = serde_json::from_str(
        &findings.audit_annotations["validation.policy.admission.k8s.io/validation_failure"],
    )
    .expect("JSON");
    assert_eq!(failure[0]["message"], "no");
    assert_eq!(findings.audit_annotations.len(), 2);
}

#[test]
fn a_wrong_policy_refuses_unless_it_says_otherwise() {
    for (failure_policy, denied) in [("Fail", true), ("Ignore", false)] {
        let policy = json!({"matchConstraints": deployments(), "failurePolicy": failure_policy, "validations": [{"expression": "object.("}]});
        let findings = judge(policy, json!({"validationActions": ["Deny"]}), &json!({}));
        assert_eq!(findings.denied.is_some(), denied, "{failure_policy}");
    }
}
