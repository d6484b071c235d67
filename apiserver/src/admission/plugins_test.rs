//! Small plugins as data: what becomes of an object, or why it is refused.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::admission_test::{FakeReader, Fixture, merged};
use super::{AdmissionConfig, Operation, admit, validate};

/// By `group/plural[/subresource]`.
type Resource = &'static str;

const CLAIMS: Resource = "/persistentvolumeclaims";

/// `old` makes it an update. `Err` is the refusal without what it is about.
async fn write(
    enable: &[&str],
    resource: Resource,
    mut object: Value,
    old: Option<Value>,
) -> Result<Value, String> {
    let mut words = resource.split('/');
    let mut word = || words.next().unwrap_or_default();
    let (group, plural, subresource) = (word(), word(), word());
    let enable: Vec<String> = enable.iter().map(|name| (*name).to_owned()).collect();
    let config = AdmissionConfig::from_flags(&enable, &[], None).expect("known plugins");
    object["metadata"] = merged(&object["metadata"], &json!({"name": "x", "namespace": "team"}));
    let operation = if old.is_some() { Operation::Update } else { Operation::Create };
    let (fixture, reader) = (Fixture::default(), cluster());
    let mut ctx = fixture.context(&reader, operation, (group, plural, subresource), ("team", "x"));
    ctx.config = &config;
    let refusal = |error: balsa_schema::error::ApiError| {
        let text = error.to_string();
        text.split_once(" is forbidden: ").map(|(_, why)| why.to_owned()).unwrap_or(text)
    };
    admit(&ctx, &mut object, old.as_ref()).await.map_err(refusal)?;
    validate(&ctx, &object, old.as_ref()).await.map_err(refusal)?;
    Ok(object)
}

fn cluster() -> FakeReader {
    let class = |kind: &str, name: &str, created: &str, rest: Value| {
        let group = if kind == "StorageClass" { "storageclass" } else { "ingressclass" };
        let mark = format!("{group}.kubernetes.io/is-default-class");
        let metadata = json!({"name": name, "creationTimestamp": created, "annotations": {mark: "true"}});
        merged(&json!({"kind": kind, "metadata": metadata}), &rest)
    };
    let limits = json!([
        {"type": "Container", "max": {"cpu": "2"}, "min": {"cpu": "100m"}, "maxLimitRequestRatio": {"cpu": "4"}},
        {"type": "Pod", "max": {"cpu": "3"}},
        {"type": "PersistentVolumeClaim", "min": {"storage": "1Gi"}, "max": {"storage": "10Gi"}},
    ]);
    FakeReader(vec![
        json!({"kind": "Namespace", "metadata": {"name": "team"}}),
        json!({"kind": "ServiceAccount", "metadata": {"name": "default", "namespace": "team"}, "automountServiceAccountToken": false}),
        json!({"kind": "LimitRange", "metadata": {"name": "l", "namespace": "team"}, "spec": {"limits": limits}}),
        class("StorageClass", "old", "2025-01-01T00:00:00Z", json!({"allowVolumeExpansion": true})),
        class("StorageClass", "new", "2026-01-01T00:00:00Z", json!({})),
        class("IngressClass", "b", "2025-01-01T00:00:00Z", json!({})),
        class("IngressClass", "a", "2025-01-01T00:00:00Z", json!({})),
        json!({"kind": "PriorityClass", "metadata": {"name": "usual"}, "value": 7, "globalDefault": true}),
        json!({"kind": "Node", "metadata": {"name": "n1", "labels": {
            "topology.kubernetes.io/zone": "z1", "kubernetes.io/os": "linux",
        }}}),
    ])
}

fn claim(class: Option<&str>, size: &str, phase: &str) -> Value {
    let mut claim =
        json!({"spec": {"resources": {"requests": {"storage": size}}}, "status": {"phase": phase}});
    if let Some(class) = class {
        claim["spec"]["storageClassName"] = json!(class);
    }
    claim
}

fn pod(rest: Value) -> Value {
    let container = json!({"name": "a", "image": "i", "resources": {
        "requests": {"cpu": "1"}, "limits": {"cpu": "1"},
    }});
    json!({"spec": merged(&json!({"containers": [container]}), &rest)})
}

#[tokio::test]
async fn objects_get_what_the_cluster_has_for_them() {
    let asked = |name: &str| {
        pod(json!({"containers": [{"name": "a", "resources": {
            "requests": {"cpu": "1", name: "1"}, "limits": {"cpu": "1"},
        }}]}))
    };
    let cases: Vec<(&[&str], Resource, Value, &str, Value)> = vec![
        (&[], CLAIMS, claim(None, "1Gi", ""), "/spec/storageClassName", json!("new")),
        (&[], CLAIMS, claim(Some(""), "1Gi", ""), "/spec/storageClassName", json!("")),
        (
            &[],
            CLAIMS,
            claim(None, "1Gi", ""),
            "/metadata/finalizers",
            json!(["kubernetes.io/pvc-protection"]),
        ),
        (
            &[],
            "/persistentvolumes",
            json!({}),
            "/metadata/finalizers",
            json!(["kubernetes.io/pv-protection"]),
        ),
        (&[], "networking.k8s.io/ingresses", json!({}), "/spec/ingressClassName", json!("a")),
        (&[], "/pods", pod(json!({})), "/spec/priority", json!(7)),
        (
            &[],
            "/pods",
            pod(json!({"nodeName": "n1"})),
            "/metadata/labels",
            json!({"topology.kubernetes.io/zone": "z1"}),
        ),
        (
            &["AlwaysPullImages"],
            "/pods",
            pod(json!({})),
            "/spec/containers/0/imagePullPolicy",
            json!("Always"),
        ),
        (
            &["ExtendedResourceToleration"],
            "/pods",
            asked("example.com/gpu"),
            "/spec/tolerations/2",
            json!({"key": "example.com/gpu", "operator": "Exists", "effect": "NoSchedule"}),
        ),
    ];
    for (enable, resource, object, place, expected) in cases {
        let made = write(enable, resource, object, None).await.expect("admitted");
        assert_eq!(made.pointer(place), Some(&expected), "{resource} {place}");
    }
}

#[tokio::test]
async fn refusals_name_the_rule() {
    let sized = |request: &str, limit: &str| {
        pod(json!({"containers": [{"name": "a", "resources": {
            "requests": {"cpu": request}, "limits": {"cpu": limit},
        }}]}))
    };
    let two = json!({"name": "a", "resources": {"requests": {"cpu": "2"}, "limits": {"cpu": "2"}}});
    let far = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}});
    let default_class = json!({"value": 1, "globalDefault": true});
    let refused = async |enable: &[&str], resource, object, old, expected: &str| {
        let refusal = write(enable, resource, object, old).await.expect_err(expected);
        assert!(refusal.starts_with(expected), "{refusal}");
    };
    for (pod, why) in [
        (sized("50m", "200m"), "minimum cpu usage per Container is 100m, but request is 50m"),
        (sized("1", "3"), "maximum cpu usage per Container is 2, but limit is 3"),
        (
            sized("200m", "1"),
            "cpu max limit to request ratio per Container is 4, but provided ratio is 5.000000",
        ),
        (pod(json!({"containers": [two, two]})), "maximum cpu usage per Pod is 3, but limit is 4"),
        (
            pod(json!({"preemptionPolicy": "Never"})),
            "the string value of PreemptionPolicy (Never) must not be provided in pod spec; priority admission controller \
             computed PreemptLowerPriority from the given PriorityClass name",
        ),
    ] {
        refused(&[], "/pods", pod, None, why).await;
    }
    let why = "maximum storage usage per PersistentVolumeClaim is 10Gi, but request is 20Gi";
    refused(&[], CLAIMS, claim(None, "20Gi", ""), None, why).await;
    let why = "PriorityClass usual is already marked as default. Only one default can exist";
    refused(&[], "scheduling.k8s.io/priorityclasses", default_class, None, why).await;
    let exposed = json!({"spec": {"externalIPs": ["192.0.2.1"]}});
    let why = "Use of external IPs is denied by admission control";
    refused(&["DenyServiceExternalIPs"], "/services", exposed, None, why).await;
    let why = "affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey rack but only key kubernetes.io/hostname is \
             allowed";
    refused(&["LimitPodHardAntiAffinityTopology"], "/pods", pod(json!({"affinity": far})), None, why).await;
    for (class, phase, why) in [
        ("old", "Pending", "Only bound persistent volume claims can be expanded"),
        (
            "new",
            "Bound",
            "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support \
             resize",
        ),
    ] {
        let [before, grown] = ["1Gi", "2Gi"].map(|size| claim(Some(class), size, phase));
        refused(&[], CLAIMS, grown, Some(before), why).await;
    }
    let grown = claim(Some("old"), "2Gi", "Bound");
    let before = claim(Some("old"), "1Gi", "Bound");
    write(&[], CLAIMS, grown, Some(before)).await.expect("its class allows it");
}

#[tokio::test]
async fn nobody_asks_for_a_superusers_certificate() {
    let asked = |signer: &str, group: &str| {
        let mut params = rcgen::CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::OrganizationName, group);
        let key = rcgen::KeyPair::generate().expect("a key");
        let pem = params.serialize_request(&key).and_then(|request| request.pem()).expect("a request");
        json!({"spec": {"signerName": signer, "request": STANDARD.encode(pem)}})
    };
    let signer = "kubernetes.io/kube-apiserver-client";
    let resource = "certificates.k8s.io/certificatesigningrequests";
    write(&[], resource, asked(signer, "team"), None).await.expect("admitted");
    write(&[], resource, asked("example.com/other", "system:masters"), None).await.expect("admitted");
    assert_eq!(
        write(&[], resource, asked(signer, "system:masters"), None).await.expect_err("refused"),
        "use of kubernetes.io/kube-apiserver-client signer with system:masters group is not allowed"
    );
    let nonsense = json!({"spec": {"signerName": signer, "request": STANDARD.encode("x")}});
    assert_eq!(
        write(&[], resource, nonsense, None).await.expect_err("refused"),
        "failed to parse CSR: PEM block type must be CERTIFICATE REQUEST"
    );
}
