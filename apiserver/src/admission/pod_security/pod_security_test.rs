//! Pods, templates and namespaces against the labels of a namespace: what is refused, and what the client is told.

use serde_json::{Value, json};

use super::super::AdmissionConfig;
use super::super::admission_test::{FakeReader, Fixture};
use super::*;

fn label(mode: &str) -> String {
    format!("pod-security.kubernetes.io/{mode}")
}

fn namespace(name: &str, labels: &[(&str, &str)]) -> Value {
    let labels: serde_json::Map<String, Value> =
        labels.iter().map(|(mode, level)| (label(mode), json!(level))).collect();
    json!({"kind": "Namespace", "metadata": {"name": name, "labels": labels}})
}

fn pod(name: &str, spec: Value) -> Value {
    json!({"kind": "Pod", "metadata": {"name": name, "namespace": "team"}, "spec": spec})
}

/// The refusal, if there is one, and the warnings.
async fn answer(
    cluster: &[Value],
    resource: (&str, &str, &str),
    new: &Value,
    old: Option<&Value>,
) -> Vec<String> {
    configured(&AdmissionConfig::default(), cluster, resource, new, old).await
}

async fn configured(
    config: &AdmissionConfig,
    cluster: &[Value],
    resource: (&str, &str, &str),
    new: &Value,
    old: Option<&Value>,
) -> Vec<String> {
    let operation = if old.is_some() { Operation::Update } else { Operation::Create };
    let place = (text(new, "/metadata/namespace"), text(new, "/metadata/name"));
    let (fixture, reader) = (Fixture::default(), FakeReader(cluster.to_vec()));
    let ctx = AdmissionContext { config, ..fixture.context(&reader, operation, resource, place) };
    let refusal = validate(&ctx, new, old).await.err().map(|error| error.to_string());
    refusal.into_iter().chain(ctx.warnings.take()).collect()
}

#[tokio::test]
async fn a_pod_is_refused_or_its_maker_warned() {
    let shares = pod("p", json!({"hostNetwork": true, "containers": [{"name": "a", "image": "one"}]}));
    let why = "host namespaces (hostNetwork=true)";
    let refused = format!("pods \"p\" is forbidden: violates PodSecurity \"baseline:latest\": {why}");
    type Labels = &'static [(&'static str, &'static str)];
    let cases: [(Labels, Vec<String>); 5] = [
        (&[], vec![]),
        (&[("enforce", "baseline")], vec![refused.clone()]),
        (&[("enforce", "baseline"), ("warn", "restricted")], vec![refused]),
        (
            &[("warn", "baseline"), ("warn-version", "v1.20"), ("audit", "restricted")],
            vec![format!("would violate PodSecurity \"baseline:v1.20\": {why}")],
        ),
        (&[("audit", "baseline")], vec![]),
    ];
    for (labels, expected) in cases {
        assert_eq!(answer(&[namespace("team", labels)], ("", "pods", ""), &shares, None).await, expected);
    }
    let strict = [namespace("team", &[("enforce", "baseline")])];
    let mut changed = shares.clone();
    changed["metadata"]["labels"] = json!({"a": "b"});
    assert!(answer(&strict, ("", "pods", ""), &changed, Some(&shares)).await.is_empty());
    changed["spec"]["containers"][0]["image"] = json!("two");
    assert_eq!(answer(&strict, ("", "pods", ""), &changed, Some(&shares)).await.len(), 1);
    assert!(answer(&strict, ("", "pods", "status"), &changed, Some(&shares)).await.is_empty());
}

#[tokio::test]
async fn a_template_is_made_with_a_warning() {
    let template = json!({"spec": {"hostPID": true}});
    let cluster = [namespace("team", &[("enforce", "baseline")])];
    let expected = "would violate PodSecurity \"baseline:latest\": host namespaces (hostPID=true)";
    let metadata = json!({"name": "w", "namespace": "team"});
    let cases = [
        ("apps", "deployments", json!({"metadata": metadata, "spec": {"template": template}})),
        ("", "podtemplates", json!({"metadata": metadata, "template": template})),
        (
            "batch",
            "cronjobs",
            json!({"metadata": metadata, "spec": {"jobTemplate": {"spec": {"template": template}}}}),
        ),
    ];
    for (group, plural, object) in cases {
        assert_eq!(answer(&cluster, (group, plural, ""), &object, None).await, [expected]);
        assert!(answer(&cluster, (group, plural, "status"), &object, Some(&object)).await.is_empty());
    }
}

#[tokio::test]
async fn a_namespace_that_becomes_stricter_names_its_pods() {
    let owned = |name: &str| {
        let mut pod = pod(name, json!({"hostIPC": true}));
        pod["metadata"]["ownerReferences"] = json!([{"controller": true, "uid": "u"}]);
        pod
    };
    let loud = json!({"containers": [{"name": "a", "securityContext": {"privileged": true}}]});
    let cluster = [owned("b"), owned("a"), owned("c"), pod("x", loud), pod("fine", json!({}))];
    let (before, after) = (namespace("team", &[]), namespace("team", &[("enforce", "baseline")]));
    let told = answer(&cluster, ("", "namespaces", ""), &after, Some(&before)).await;
    let expected = [
        "existing pods in namespace \"team\" violate the new PodSecurity enforce level \"baseline:latest\"",
        "a (and 2 other pods): host namespaces",
        "x: privileged",
    ];
    assert_eq!(told, expected);
    assert!(answer(&cluster, ("", "namespaces", ""), &before, Some(&after)).await.is_empty());
    assert!(answer(&cluster, ("", "namespaces", ""), &after, Some(&after)).await.is_empty());
}

#[tokio::test]
async fn labels_that_say_nothing_are_refused_when_they_are_new() {
    let wrong = namespace("n", &[("enforce", "strict"), ("warn-version", "1.20")]);
    let expected = "Namespace \"n\" is invalid: [metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: \
                    \"strict\": must be one of privileged, baseline, restricted, \
                    metadata.labels[pod-security.kubernetes.io/warn-version]: Invalid value: \"1.20\": must be \"latest\" or \
                    \"v1.x\"]";
    let namespaces = ("", "namespaces", "");
    assert_eq!(answer(&[], namespaces, &wrong, None).await, [expected]);
    assert_eq!(answer(&[], namespaces, &wrong, Some(&namespace("n", &[]))).await, [expected]);
    assert!(answer(&[], namespaces, &wrong, Some(&wrong)).await.is_empty());
}

#[tokio::test]
async fn a_file_says_what_holds_without_labels_and_for_whom_it_does_not() {
    let document = json!({
        "apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration",
        "defaults": {"enforce": "baseline", "enforce-version": "v1.30"},
        "exemptions": {"namespaces": ["free"], "runtimeClasses": ["sandbox"]},
    });
    let mut config = AdmissionConfig::default();
    config.pod_security = PodSecurityConfig::parse(document).expect("a configuration");
    let cluster =
        [namespace("team", &[]), namespace("free", &[]), namespace("open", &[("enforce", "privileged")])];
    let why =
        "pods \"p\" is forbidden: violates PodSecurity \"baseline:v1.30\": host namespaces (hostPID=true)";
    let sandboxed = json!({"hostPID": true, "runtimeClassName": "sandbox"});
    let cases = [
        ("team", json!({"hostPID": true}), vec![why]),
        ("team", sandboxed, vec![]),
        ("free", json!({"hostPID": true}), vec![]),
        ("open", json!({"hostPID": true}), vec![]),
    ];
    for (place, spec, expected) in cases {
        let mut pod = pod("p", spec);
        pod["metadata"]["namespace"] = json!(place);
        assert_eq!(configured(&config, &cluster, ("", "pods", ""), &pod, None).await, expected, "{place}");
    }
    let labelled = namespace("free", &[("warn", "restricted")]);
    let told = configured(&config, &[], ("", "namespaces", ""), &labelled, None).await;
    let expected = "namespace \"free\" is exempt from Pod Security, and the policy (warn=restricted:latest) will be ignored";
    assert_eq!(told, [expected]);
}
