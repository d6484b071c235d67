//! What node `n1` may write, one line each; the texts are the stock ones.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::super::admission_test::{FakeReader, Fixture};
use super::*;

fn reader() -> FakeReader {
    let pod = |name: &str, node: &str| {
        json!({
            "kind": "Pod", "metadata": {"name": name, "namespace": "team", "uid": format!("uid-{name}")},
            "spec": {
                "nodeName": node,
                "volumes": [
                    {"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}},
                    {"name": "v", "projected": {"sources": [{"serviceAccountToken": {"path": "v", "audience": "vault"}}]}},
                    {"name": "c", "csi": {"driver": "csi.example.com"}},
                ],
            },
        })
    };
    FakeReader(vec![
        json!({"kind": "Node", "metadata": {"name": "n1", "uid": "uid-n1"}}),
        json!({
            "kind": "CSIDriver", "metadata": {"name": "csi.example.com"},
            "spec": {"tokenRequests": [{"audience": "storage"}]},
        }),
        pod("mine", "n1"),
        pod("theirs", "n2"),
    ])
}

/// What is refused, without the part that every refusal begins with; empty if nothing is.
fn answer(
    operation: Operation,
    (plural, subresource): (&str, &str),
    new: &Value,
    old: Option<&Value>,
) -> String {
    let group = match plural {
        "certificatesigningrequests" => "certificates.k8s.io",
        "resourceslices" => "resource.k8s.io",
        _ => "",
    };
    let place = (text(new, "/metadata/namespace"), text(new, "/metadata/name"));
    let n1 = Fixture::in_nodes_group("system:node:n1");
    refusal(admit(&n1.context(&reader(), operation, (group, plural, subresource), place), new, old))
}

fn refusal(outcome: Result<(), ApiError>) -> String {
    let text = outcome.map_or_else(|error| error.to_string(), |()| String::new());
    text.split_once(" is forbidden: ").map_or(text.clone(), |(_, why)| why.to_owned())
}

#[test]
fn a_node_gives_itself_no_protected_label() {
    let node = |labels: Value| json!({"metadata": {"name": "n1", "labels": labels}});
    let plain = node(json!({"kubernetes.io/hostname": "n1", "rack": "7"}));
    let free = json!({
        "kubernetes.io/hostname": "n2", "rack": "8", "node.kubernetes.io/speed": "fast", "a.kubelet.kubernetes.io/b": "",
        "topology.kubernetes.io/zone": "z", "notkubernetes.io/a": "b",
    });
    let cases = [
        (free, ""),
        (json!({}), ""),
        (
            json!({"node-role.kubernetes.io/control-plane": "", "node-restriction.kubernetes.io/pci": "yes"}),
            "node-restriction.kubernetes.io/pci, node-role.kubernetes.io/control-plane",
        ),
        (json!({"k8s.io/a": "b"}), "k8s.io/a"),
    ];
    for (labels, protected) in cases {
        let new = node(labels);
        let expected =
            |start: &str| if protected.is_empty() { String::new() } else { format!("{start}{protected}") };
        let created = answer(Operation::Create, ("nodes", ""), &new, None);
        assert_eq!(created, expected("node \"n1\" is not allowed to set the following labels: "));
        for subresource in ["", "status"] {
            let updated = answer(Operation::Update, ("nodes", subresource), &new, Some(&plain));
            assert_eq!(updated, expected("is not allowed to modify labels: "));
            let taken_away = answer(Operation::Update, ("nodes", subresource), &plain, Some(&new));
            assert_eq!(taken_away, expected("is not allowed to modify labels: "));
        }
    }
    let tainted =
        json!({"metadata": {"name": "n1"}, "spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}});
    let bare = json!({"metadata": {"name": "n1"}});
    assert_eq!(
        answer(Operation::Update, ("nodes", ""), &bare, Some(&tainted)),
        "node \"n1\" is not allowed to modify taints"
    );
}

#[test]
fn a_mirror_pod_is_owned_by_its_node_and_reads_nothing() {
    let mirror = |change: &dyn Fn(&mut Value)| {
        let mut pod = json!({
            "metadata": {
                "name": "static-n1", "namespace": "team", "annotations": {MIRROR: "hash"},
                "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "uid-n1", "controller": true}],
            },
            "spec": {"nodeName": "n1", "containers": [{"name": "c"}], "volumes": [{"name": "h", "hostPath": {"path": "/etc"}}]},
        });
        change(&mut pod);
        answer(Operation::Create, ("pods", ""), &pod, None)
    };
    assert_eq!(mirror(&|_| {}), "");
    let owner = "/metadata/ownerReferences/0";
    assert_eq!(
        mirror(&|pod| pod["metadata"]["ownerReferences"] = json!([])),
        "node \"n1\" can only create pods with an owner reference set to itself"
    );
    assert_eq!(
        mirror(&|pod| pod.pointer_mut(owner).expect("an owner")["uid"] = json!("old")),
        "node n1 UID mismatch: expected old got uid-n1"
    );
    assert_eq!(
        mirror(&|pod| pod["spec"]["volumes"] = json!([{"name": "s", "secret": {"secretName": "s"}}])),
        "node \"n1\" can not create pods that reference secrets"
    );
    assert_eq!(
        mirror(&|pod| {
            let token = json!({"serviceAccountToken": {"path": "t"}});
            pod["spec"]["volumes"] = json!([{"name": "p", "projected": {"sources": [token]}}]);
        }),
        "node \"n1\" can not create pods that reference serviceaccounts (via projected volumes)"
    );
}

#[test]
fn a_node_gets_tokens_for_its_own_pods_and_their_audiences() {
    let token = |bound: Value, audiences: Value| {
        let (n1, cluster) = (Fixture::in_nodes_group("system:node:n1"), reader());
        let reader = std::sync::Arc::new(crate::authz::fake::FakeReader::default());
        let ctx = n1.context(&cluster, Operation::Create, ("", "serviceaccounts", "token"), ("team", "bot"));
        let request = json!({"spec": {"audiences": audiences, "boundObjectRef": bound}});
        refusal(crate::authz::fake::now(admit_token(&ctx, &Authorizer::new(reader), &request)))
    };
    let pod =
        |name: &str| json!({"apiVersion": "v1", "kind": "Pod", "name": name, "uid": format!("uid-{name}")});
    let mut renewed = pod("mine");
    renewed["uid"] = json!("old");
    let cases = [
        (pod("mine"), json!([]), ""),
        (pod("mine"), json!(["vault"]), ""),
        (pod("mine"), json!(["storage"]), ""),
        (Value::Null, json!([]), "node requested token not bound to a pod"),
        (
            json!({"apiVersion": "v1", "kind": "Node", "name": "n1"}),
            json!([]),
            "node requested token not bound to a pod",
        ),
        (
            json!({"apiVersion": "v1", "kind": "Pod", "name": "mine"}),
            json!([]),
            "node requested token with a pod binding without a uid",
        ),
        (pod("theirs"), json!([]), "node requested token bound to a pod scheduled on a different node"),
        (pod("gone"), json!([]), "pods \"gone\" not found"),
        (
            renewed,
            json!([]),
            "the UID in the bound object reference (old) does not match the UID in record. The object might have been \
             deleted and then recreated",
        ),
        (pod("mine"), json!(["vault", "storage"]), "node may only request 0 or 1 audiences"),
        (
            pod("mine"),
            json!(["bank"]),
            "audience \"bank\" not found in pod spec volume, system:node:n1 is not authorized to request tokens for this \
             audience",
        ),
    ];
    for (bound, audiences, expected) in cases {
        assert_eq!(token(bound.clone(), audiences), expected, "{bound}");
    }
}

#[test]
fn a_certificate_for_a_node_is_asked_for_in_its_name() {
    let request = |names: &[&str]| {
        let mut params = rcgen::CertificateParams::default();
        for name in names {
            params.distinguished_name.push(rcgen::DnType::CommonName, *name);
        }
        let key = rcgen::KeyPair::generate().expect("a key");
        let pem = params.serialize_request(&key).and_then(|request| request.pem()).expect("a request");
        let spec = json!({"signerName": NODE_SIGNERS[1], "request": STANDARD.encode(pem)});
        let csr = json!({"metadata": {"name": "csr"}, "spec": spec});
        answer(Operation::Create, ("certificatesigningrequests", ""), &csr, None)
    };
    assert_eq!(request(&["system:node:n1"]), "");
    assert_eq!(request(&["system:node:n2"]), "can only create a node CSR with CN=system:node:n1");
}
