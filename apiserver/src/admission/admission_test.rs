//! Each plugin on the smallest request that concerns it, against a cache of a few objects.

use std::sync::Arc;

use balsa_kinds::kinds::{Kind, lookup_resource};
use balsa_kinds::warnings::Warnings;
use balsa_schema::error::ApiError;
use bytes::Bytes;
use serde_json::{Value, json};

use super::{AdmissionConfig, AdmissionContext, Operation, Options, admit, validate};
use crate::audit::AuditContext;
use crate::cache::{ApiObject, Reader};
use crate::request::User;

/// Objects by kind; each has a name and, if namespaced, the namespace `team`.
pub(crate) struct FakeReader(pub(crate) Vec<Value>);

impl FakeReader {
    fn of(&self, kind: &Kind) -> impl Iterator<Item = Arc<ApiObject>> {
        let mine = self.0.iter().filter(|object| object["kind"] == kind.kind.as_str());
        mine.map(|object| {
            let text = format!(r#"{{"metadata":{},"rest":0"#, object["metadata"]);
            let rest = object.as_object().expect("an object").iter().filter(|(key, _)| *key != "metadata");
            let text = rest.fold(text, |text, (key, member)| format!("{text},\"{key}\":{member}")) + "}";
            Arc::new(ApiObject::decode(kind, Bytes::from(text), 1).expect("a stored object"))
        })
    }
}

impl Reader for FakeReader {
    crate::cache::released_reads!();

    fn object(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        self.of(kind).find(|object| object.namespace == namespace && object.name == name)
    }
    fn objects(&self, kind: &Kind, namespace: &str) -> Vec<Arc<ApiObject>> {
        self.of(kind).filter(|object| namespace.is_empty() || object.namespace == namespace).collect()
    }
    fn version(&self, _kind: &Kind) -> u64 {
        1
    }
}

/// Owns what an [`AdmissionContext`] borrows.
#[derive(Default)]
pub(super) struct Fixture {
    user: User,
    config: AdmissionConfig,
    warnings: Warnings,
    audit: AuditContext,
}

impl Fixture {
    /// For a user in the group `system:nodes`.
    pub(super) fn in_nodes_group(name: &str) -> Fixture {
        let user = User { name: name.into(), groups: vec!["system:nodes".into()], ..User::default() };
        Fixture { user, ..Fixture::default() }
    }

    pub(super) fn context<'a>(
        &'a self,
        reader: &'a dyn Reader,
        operation: Operation,
        (group, plural, subresource): (&str, &str, &'a str),
        (namespace, name): (&'a str, &'a str),
    ) -> AdmissionContext<'a> {
        AdmissionContext {
            options: Options::Own,
            operation,
            kind: lookup_resource(group, plural).expect("a known resource"),
            subresource,
            namespace,
            name,
            user: &self.user,
            dry_run: false,
            config: &self.config,
            reader,
            warnings: &self.warnings,
            audit: &self.audit,
        }
    }
}

pub(super) fn merged(one: &Value, other: &Value) -> Value {
    let mut all = one.as_object().cloned().unwrap_or_default();
    all.extend(other.as_object().cloned().unwrap_or_default());
    Value::Object(all)
}

/// An object in the namespace `team`.
pub(super) fn object(kind: &str, name: &str, rest: Value) -> Value {
    merged(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "team"}}), &rest)
}

fn cluster() -> FakeReader {
    FakeReader(vec![
        json!({"kind": "Namespace", "metadata": {"name": "team"}}),
        json!({"kind": "Namespace", "metadata": {"name": "ending", "deletionTimestamp": "2026-01-01T00:00:00Z"}}),
        object("ServiceAccount", "default", json!({"imagePullSecrets": [{"name": "registry"}]})),
        json!({
            "kind": "RuntimeClass", "metadata": {"name": "gvisor"}, "handler": "runsc",
            "overhead": {"podFixed": {"memory": "100Mi"}},
            "scheduling": {
                "nodeSelector": {"runtime": "gvisor"},
                "tolerations": [{"key": "runtime", "operator": "Exists"}],
            },
        }),
        json!({"kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000, "preemptionPolicy": "Never"}),
        object(
            "LimitRange",
            "small",
            json!({"spec": {"limits": [
                {"type": "Container", "default": {"cpu": "500m"}, "defaultRequest": {"cpu": "100m"}, "max": {"cpu": "1"}},
            ]}}),
        ),
    ])
}

async fn run(
    (operation, plural, namespace, name): (Operation, &str, &str, &str),
    user: &str,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let reader = cluster();
    let group = if plural == "leases" { "coordination.k8s.io" } else { "" };
    let fixture = Fixture::in_nodes_group(user);
    let ctx = fixture.context(&reader, operation, (group, plural, ""), (namespace, name));
    admit(&ctx, object, old).await?;
    validate(&ctx, object, old).await
}

fn pod(spec: Value) -> Value {
    json!({"kind": "Pod", "metadata": {"name": "web", "namespace": "team"}, "spec": spec})
}

#[tokio::test]
async fn a_pod_is_given_what_its_cluster_provides() {
    let mut pod =
        pod(json!({"priorityClassName": "high", "containers": [{"name": "web", "image": "nginx"}]}));
    run((Operation::Create, "pods", "team", "web"), "jane", &mut pod, None).await.expect("admitted");
    let spec = &pod["spec"];
    assert_eq!(
        (&spec["serviceAccountName"], &spec["serviceAccount"]),
        (&json!("default"), &json!("default"))
    );
    assert_eq!(spec["imagePullSecrets"], json!([{"name": "registry"}]));
    assert_eq!((&spec["priority"], &spec["preemptionPolicy"]), (&json!(1000), &json!("Never")));
    assert_eq!(spec["tolerations"].as_array().map(Vec::len), Some(2));
    let volume = spec["volumes"][0]["name"].as_str().expect("a volume");
    assert!(volume.starts_with("kube-api-access-") && volume.len() == "kube-api-access-".len() + 5);
    assert_eq!(spec["containers"][0]["volumeMounts"][0]["name"], volume);
    assert_eq!(
        spec["containers"][0]["resources"],
        json!({"limits": {"cpu": "500m"}, "requests": {"cpu": "100m"}})
    );
    assert_eq!(pod["status"]["qosClass"], "Burstable");
}

#[tokio::test]
async fn a_pod_takes_over_what_its_runtime_class_says() {
    let containers = json!([{"name": "web", "image": "nginx"}]);
    let own = json!([{"key": "runtime", "operator": "Equal", "value": "x", "effect": "NoSchedule"}]);
    let mut sandboxed =
        pod(json!({"runtimeClassName": "gvisor", "containers": containers, "tolerations": own}));
    let request = (Operation::Create, "pods", "team", "web");
    run(request, "jane", &mut sandboxed, None).await.expect("admitted");
    let spec = &sandboxed["spec"];
    assert_eq!(
        (&spec["overhead"], &spec["nodeSelector"]),
        (&json!({"memory": "100Mi"}), &json!({"runtime": "gvisor"}))
    );
    let tolerations = spec["tolerations"].as_array().expect("tolerations");
    let of_class: Vec<_> = tolerations.iter().filter(|toleration| toleration["key"] == "runtime").collect();
    assert_eq!(of_class, [&json!({"key": "runtime", "operator": "Exists"})]);

    let refusals = [
        (json!({"runtimeClassName": "none"}), "pod rejected: RuntimeClass \"none\" not found"),
        (
            json!({"overhead": {"memory": "1Mi"}}),
            "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead",
        ),
        (
            json!({"runtimeClassName": "gvisor", "overhead": {"memory": "1Mi"}}),
            "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
        ),
        (
            json!({"runtimeClassName": "gvisor", "nodeSelector": {"runtime": "runc"}}),
            "conflict: runtimeClass.scheduling.nodeSelector[runtime] = gvisor; pod.spec.nodeSelector[runtime] = runc",
        ),
    ];
    for (mut spec, why) in refusals {
        spec["containers"] = containers.clone();
        let error = run(request, "jane", &mut pod(spec), None).await.expect_err(why);
        assert_eq!((error.code(), error.to_string()), (403, format!("pods \"web\" is forbidden: {why}")));
    }
}

#[tokio::test]
async fn refusals_speak_the_stock_texts() {
    let web = || pod(json!({"containers": [{"name": "web", "resources": {"limits": {"cpu": "2"}}}]}));
    let named = |field: &str, value: &str| pod(json!({field: value, "containers": []}));
    let refusal = async |request, user, mut object: Value| {
        let old = object.clone();
        let error = run(request, user, &mut object, Some(&old)).await.expect_err("refused");
        (error.code(), error.to_string())
    };
    for (user, pod, why) in [
        ("jane", web(), "maximum cpu usage per Container is 1, but limit is 2"),
        (
            "jane",
            named("serviceAccountName", "absent"),
            "error looking up service account team/absent: serviceaccount \"absent\" not found",
        ),
        ("jane", named("priorityClassName", "absent"), "no PriorityClass with name absent was found"),
        (
            "system:node:n1",
            named("nodeName", "n1"),
            "pod does not have \"kubernetes.io/config.mirror\" annotation, node \"n1\" can only \
             create mirror pods",
        ),
    ] {
        let refused = refusal((Operation::Create, "pods", "team", "web"), user, pod).await;
        assert_eq!(refused, (403, format!("pods \"web\" is forbidden: {why}")));
    }
    for (request, user, object, code, message) in [
        (
            (Operation::Create, "pods", "nowhere", "web"),
            "jane",
            web(),
            404,
            "namespaces \"nowhere\" not found",
        ),
        (
            (Operation::Create, "pods", "ending", "web"),
            "jane",
            web(),
            403,
            "pods \"web\" is forbidden: unable to create new content in namespace ending because it is being terminated",
        ),
        (
            (Operation::Delete, "namespaces", "default", "default"),
            "jane",
            json!({}),
            403,
            "namespaces \"default\" is forbidden: this namespace may not be deleted",
        ),
        (
            (Operation::Update, "nodes", "", "n2"),
            "system:node:n1",
            json!({"metadata": {"name": "n2"}}),
            403,
            "nodes \"n2\" is forbidden: node \"n1\" is not allowed to modify node \"n2\"",
        ),
    ] {
        assert_eq!(refusal(request, user, object).await, (code, message.to_owned()));
    }
}

/// The cluster, with one object of a resource that cannot be read.
pub(crate) struct Damaged(pub(crate) &'static str);

impl Reader for Damaged {
    crate::cache::released_reads!();

    fn object(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        cluster().object(kind, namespace, name).filter(|_| kind.plural != self.0)
    }
    fn objects(&self, kind: &Kind, namespace: &str) -> Vec<Arc<ApiObject>> {
        if kind.plural == self.0 { Vec::new() } else { cluster().objects(kind, namespace) }
    }
    fn version(&self, _kind: &Kind) -> u64 {
        1
    }
    fn complete(&self, kind: &Kind) -> Result<(), ApiError> {
        if kind.plural == self.0 { Err(ApiError::internal("unreadable")) } else { Ok(()) }
    }
}

#[tokio::test]
async fn an_object_that_cannot_be_read_is_not_taken_for_absent() {
    for plural in
        ["namespaces", "limitranges", "serviceaccounts", "priorityclasses", "runtimeclasses", "nodes"]
    {
        let (fixture, reader) = (Fixture::default(), Damaged(plural));
        let ctx = fixture.context(&reader, Operation::Create, ("", "pods", ""), ("team", "web"));
        let account = if plural == "serviceaccounts" { "named" } else { "default" };
        let mut pod = pod(json!({
            "serviceAccountName": account, "priorityClassName": "high", "runtimeClassName": "gvisor", "nodeName": "n1",
        }));
        let error = admit(&ctx, &mut pod, None).await.expect_err(plural);
        assert_eq!(error.code(), 500, "{plural}: {error}");
    }
}

#[tokio::test]
async fn a_new_node_is_tainted_and_a_known_one_is_not() {
    let mut node = json!({"metadata": {"name": "n1"}});
    run((Operation::Create, "nodes", "", "n1"), "system:node:n1", &mut node, None).await.expect("admitted");
    assert_eq!(
        node["spec"]["taints"],
        json!([{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}])
    );
    let old = json!({"metadata": {"name": "n1"}});
    let mut same = old.clone();
    run((Operation::Update, "nodes", "", "n1"), "system:node:n1", &mut same, Some(&old))
        .await
        .expect("admitted");
    assert_eq!(same, old);
}
