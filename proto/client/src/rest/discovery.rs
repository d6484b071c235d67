//! Aggregated discovery (`apidiscovery.k8s.io/v2`, KEP-3352): all resources in two requests.

use balsa_base::json::{items, text};
use serde_json::Value;

use super::RestTransport;
use super::call::Call;
use crate::error::Error;
use crate::json::decode;
use balsa_wire::resources::ResourceType;

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// What a server offers, aggregated APIs included.
#[derive(Clone, Debug, Default)]
pub struct Discovery {
    /// Each resource once, in the most preferred version that has it.
    pub types: Vec<ResourceType>,
    /// `group/version` of each API whose server does not answer. Its resources are missing from `types`.
    pub stale: Vec<String>,
}

impl RestTransport {
    pub async fn discovery(&self) -> Result<Discovery, Error> {
        let mut discovery = Discovery::default();
        for root in ["api", "apis"] {
            let body = Call::path(&[root]).accept(AGGREGATED).read(&self.connection).await?;
            let document: Value = decode("discovery", &body)?;
            if document["kind"] != "APIGroupDiscoveryList" {
                let message =
                    "it is not aggregated; use an API server of Kubernetes 1.30 or later".to_owned();
                return Err(Error::Decode { what: "discovery", message });
            }
            items(&document["items"]).for_each(|group| discovery.add(group));
        }
        Ok(discovery)
    }
}

impl Discovery {
    fn add(&mut self, group: &Value) {
        let name = text(&group["metadata"]["name"]).to_owned();
        let first = self.types.len();
        for version in items(&group["versions"]) {
            if version["freshness"] == "Stale" {
                self.stale.push(format!("{name}/{}", text(&version["version"])));
                continue;
            }
            for resource in items(&version["resources"]) {
                if self.types[first..].iter().all(|known| resource["resource"] != known.resource) {
                    self.types.push(ResourceType {
                        group: name.clone(),
                        version: text(&version["version"]).to_owned(),
                        resource: text(&resource["resource"]).to_owned(),
                        kind: text(&resource["responseKind"]["kind"]).to_owned(),
                        namespaced: resource["scope"] == "Namespaced",
                        verbs: items(&resource["verbs"]).map(text).map(str::to_owned).collect(),
                    });
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_appears_in_its_first_fresh_version() {
        let mut discovery = Discovery::default();
        discovery.add(&serde_json::json!({ "metadata": { "name": "g" }, "versions": [
            { "version": "v3", "freshness": "Stale", "resources": [{ "resource": "a" }] },
            { "version": "v2", "resources": [{ "resource": "a" }] },
            { "version": "v1", "resources": [{ "resource": "a" }, { "resource": "b" }] },
        ]}));
        let found: Vec<_> = discovery.types.iter().map(|ty| (&*ty.resource, &*ty.version)).collect();
        assert_eq!(found, [("a", "v2"), ("b", "v1")]);
        assert_eq!(discovery.stale, ["g/v3"]);
    }
}
