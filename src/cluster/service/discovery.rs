//! The objects that let a new machine in: RBAC for the service and for stock kubelets, and kubeadm's `cluster-info`.

use anyhow::{Context, Result};
use balsa_client::{Client, ObjectRef, Patch, Resource};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::api::rbac::v1 as rbac;
use serde_json::{Value, json};

use crate::cluster::machines::Role;
use crate::cluster::machines::protocol::{CLUSTER_INFO, KUBELET_GROUP, PUBLIC_NAMESPACE};

const RBAC: &str = "rbac.authorization.k8s.io";
const SIGNING: &str = "system:certificates.k8s.io:certificatesigningrequests";

pub async fn grant_access(api: &Client) -> Result<()> {
    for (name, urls) in
        [("balsa:machine", &["/balsa/v1/*"][..]), ("balsa:join", &["/balsa/v1/invitation", "/balsa/v1/join"])]
    {
        let role = json!({ "rules": [{ "nonResourceURLs": urls, "verbs": ["get", "post"] }] });
        apply::<rbac::ClusterRole>(api, ObjectRef::new("", name), role).await?;
    }
    for (name, role, groups) in [
        ("balsa:machine", "balsa:machine", Role::ALL.map(Role::group).to_vec()),
        ("balsa:join", "balsa:join", vec!["system:bootstrappers".to_owned()]),
        ("balsa:kubelet-bootstrap", "system:node-bootstrapper", vec![KUBELET_GROUP.to_owned()]),
        ("balsa:kubelet-approval", &format!("{SIGNING}:nodeclient"), vec![KUBELET_GROUP.to_owned()]),
        ("balsa:kubelet-rotation", &format!("{SIGNING}:selfnodeclient"), vec!["system:nodes".to_owned()]),
    ] {
        apply::<rbac::ClusterRoleBinding>(
            api,
            ObjectRef::new("", name),
            binding::<rbac::ClusterRole>(role, &groups),
        )
        .await?;
    }
    let name = "balsa:cluster-info";
    let rule = json!({ "apiGroups": [""], "resources": ["configmaps"], "resourceNames": [CLUSTER_INFO], "verbs": ["get"] });
    apply::<rbac::Role>(api, ObjectRef::new(PUBLIC_NAMESPACE, name), json!({ "rules": [rule] })).await?;
    let everybody = ["system:unauthenticated", "system:authenticated"].map(str::to_owned);
    apply::<rbac::RoleBinding>(
        api,
        ObjectRef::new(PUBLIC_NAMESPACE, name),
        binding::<rbac::Role>(name, &everybody),
    )
    .await
}

/// Returns a kubeconfig without credentials, whose one cluster has no name, as kubeadm expects it.
pub fn kubeconfig(server: &str, ca_pem: &str) -> String {
    let ca = STANDARD.encode(ca_pem);
    format!(
        "apiVersion: v1\nkind: Config\nclusters:\n- name: \"\"\n  cluster:\n    certificate-authority-data: {ca}\n    server: {server}\n"
    )
}

/// The bootstrap signer adds a signature for each token beside it.
pub async fn publish(api: &Client, kubeconfig: &str) -> Result<()> {
    let object = json!({ "data": { "kubeconfig": kubeconfig } });
    apply::<ConfigMap>(api, ObjectRef::new(PUBLIC_NAMESPACE, CLUSTER_INFO), object).await
}

pub fn binding<K: Resource>(role: &str, groups: &[String]) -> Value {
    let subjects: Vec<Value> =
        groups.iter().map(|name| json!({ "apiGroup": RBAC, "kind": "Group", "name": name })).collect();
    json!({ "roleRef": { "apiGroup": RBAC, "kind": K::KIND, "name": role }, "subjects": subjects })
}

pub async fn apply<K: Resource>(api: &Client, target: ObjectRef, mut intent: Value) -> Result<()> {
    intent["apiVersion"] = json!(K::API_VERSION);
    intent["kind"] = json!(K::KIND);
    intent["metadata"] = json!({ "name": target.name });
    let applied = api.patch::<K>(&target, &Patch::Apply { intent, force: true }).await;
    applied.map(drop).with_context(|| format!("apply the {} {}", K::KIND, target.name))
}
