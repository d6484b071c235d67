//! Creates the objects that a test needs. Each method waits until admission and authorization see its object.

use serde_json::{Value, json};

use super::Client;
use crate::{ADMISSION, RBAC, named};

impl Client {
    /// Posts the object and then lists its collection: a list waits until the cache has all that is stored.
    pub async fn create(&self, collection: &str, object: Value) -> Value {
        let made = self.post(collection, &object).await.ok();
        self.get(collection).await.ok();
        made
    }

    /// Gives a user the rules in one namespace or in all, through a ClusterRole and a binding called `name`.
    pub async fn grant(&self, name: &str, user: &str, namespace: Option<&str>, rules: Value) {
        let role = json!({ "metadata": { "name": name }, "rules": rules });
        self.create(&format!("{RBAC}/clusterroles"), role).await;
        self.bind_role(name, name, user, namespace).await;
    }

    pub async fn bind_role(&self, name: &str, cluster_role: &str, user: &str, namespace: Option<&str>) {
        let binding = json!({
            "metadata": { "name": name }, "subjects": [{ "kind": "User", "name": user }],
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": cluster_role },
        });
        let bindings = match namespace {
            Some(namespace) => format!("{RBAC}/namespaces/{namespace}/rolebindings"),
            None => format!("{RBAC}/clusterrolebindings"),
        };
        self.create(&bindings, binding).await;
    }

    /// Creates an admission policy and its binding from their specs. `sort` is `validating` or `mutating`.
    pub async fn bind_policy(&self, sort: &str, name: &str, policy: Value, mut binding: Value) {
        binding["policyName"] = json!(name);
        self.create(&format!("{ADMISSION}/{sort}admissionpolicies"), named(name, policy)).await;
        self.create(&format!("{ADMISSION}/{sort}admissionpolicybindings"), named(name, binding)).await;
    }
}
