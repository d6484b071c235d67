//! Finds the pods of the operator's service account, and waits until they work again after a kill.

use anyhow::{Result, ensure};
use balsa_history::cluster::{Cluster, path, unless};
use balsa_history::resources::{items, text};
use http::Method;
use serde_json::{Value, json};

use super::until;

pub struct Account {
    pub namespace: String,
    pub name: String,
}

impl Account {
    pub fn of_user(user: &str) -> Option<Self> {
        let (namespace, name) = user.strip_prefix("system:serviceaccount:")?.split_once(':')?;
        Some(Self { namespace: namespace.to_owned(), name: name.to_owned() })
    }

    /// Replaces the pods that have restarted at least so often, and returns all when they are ready.
    pub async fn fresh_pods(&self, cluster: &Cluster, least_restarts: u64) -> Result<Vec<Value>> {
        let mut pods = self.pods(cluster).await?;
        let count = pods.iter().filter(|pod| pod["metadata"]["deletionTimestamp"].is_null()).count();
        ensure!(
            count > 0,
            "no pod has the service account {}: leave out the kill with --faults lost-answer,stale-cache",
            self.name
        );
        let has_owner = |pod: &Value| {
            items(&pod["metadata"]["ownerReferences"])
                .any(|owner| owner["controller"] == true && owner["apiVersion"] == "apps/v1")
        };
        for pod in pods.iter().filter(|pod| restarts(pod) >= least_restarts && has_owner(pod)) {
            let options = json!({ "preconditions": { "uid": pod["metadata"]["uid"] } });
            unless(
                &[404, 409],
                cluster
                    .send::<Value>(
                        Method::DELETE,
                        &path("v1", &self.namespace, "pods", name(pod)),
                        Some(&options),
                    )
                    .await,
            )?;
        }
        let are_ready = async || {
            pods = self.pods(cluster).await?;
            Ok(pods.len() >= count && pods.iter().all(is_ready))
        };
        until("the operator's pods are ready", are_ready).await.map(|()| pods)
    }

    /// By convention, the identity of a leader starts with its pod's name.
    pub async fn await_restart(&self, cluster: &Cluster, killed: &[Value]) -> Result<()> {
        let leases = async |namespace| {
            unless(
                &[403],
                cluster.get::<Value>(&path("coordination.k8s.io/v1", namespace, "leases", "")).await,
            )
        };
        let held = async || {
            let lists = [leases(&self.namespace).await?, leases("kube-system").await?];
            let specs =
                lists.iter().flatten().flat_map(|list| items(&list["items"])).map(|lease| &lease["spec"]);
            anyhow::Ok(Vec::from_iter(
                specs
                    .filter(|spec| {
                        killed.iter().any(|pod| text(&spec["holderIdentity"]).starts_with(name(pod)))
                    })
                    .cloned(),
            ))
        };
        let before = held().await?;
        let is_back = |pod: &Value| {
            is_ready(pod)
                && killed.iter().all(|old| {
                    old["metadata"]["uid"] != pod["metadata"]["uid"] || restarts(old) < restarts(pod)
                })
        };
        until("the operator has restarted", async || Ok(self.pods(cluster).await?.iter().all(is_back)))
            .await?;
        until("the operator leads again", async || Ok(before.is_empty() || held().await? != before)).await
    }

    async fn pods(&self, cluster: &Cluster) -> Result<Vec<Value>> {
        let list: Value = cluster.get(&path("v1", &self.namespace, "pods", "")).await?;
        let is_own = |pod: &&Value| {
            pod["spec"]["serviceAccountName"] == self.name
                && pod["spec"]["restartPolicy"] == "Always"
                && !matches!(text(&pod["status"]["phase"]), "Failed" | "Succeeded")
        };
        Ok(items(&list["items"]).filter(is_own).cloned().collect())
    }
}

pub fn name(pod: &Value) -> &str {
    text(&pod["metadata"]["name"])
}

fn restarts(pod: &Value) -> u64 {
    items(&pod["status"]["containerStatuses"])
        .filter_map(|container| container["restartCount"].as_u64())
        .sum()
}

fn is_ready(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_null()
        && items(&pod["status"]["conditions"]).any(|one| one["type"] == "Ready" && one["status"] == "True")
}
