//! `--cloud-provider=external` and `--provider-id`: the parts of the Node that a cloud controller manager looks at.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::{Node, Taint};
use serde_json::{Value, json};

const UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";
const PROVIDED_IPS: &str = "alpha.kubernetes.io/provided-node-ip";

#[derive(Clone, Debug, Default, clap::Args)]
pub struct CloudFlags {
    /// Set to `external` to taint a new node until a cloud controller manager has initialized it
    #[arg(long, default_value = "", value_parser = provider)]
    pub cloud_provider: String,
    /// The cloud provider's ID for this machine, written to spec.providerID when the Node is created
    #[arg(long, default_value = "")]
    pub provider_id: String,
}

impl CloudFlags {
    pub fn is_external(&self) -> bool {
        !self.cloud_provider.is_empty()
    }

    /// Completes a Node that is about to be created.
    pub fn prepare(&self, node: &mut Node, ips: &[IpAddr]) {
        let spec = node.spec.get_or_insert_default();
        spec.provider_id = Some(self.provider_id.clone()).filter(|id| !id.is_empty());
        let Some(ips) = self.provided_ips(ips) else { return };
        node.metadata.annotations.get_or_insert_default().insert(PROVIDED_IPS.to_owned(), ips);
        let taints = spec.taints.get_or_insert_default();
        taints.retain(|taint| taint.key != UNINITIALIZED);
        let (key, effect) = (UNINITIALIZED.to_owned(), "NoSchedule".to_owned());
        taints.push(Taint { key, effect, value: Some("true".to_owned()), time_added: None });
    }

    /// A merge patch of the annotations of a Node that exists.
    pub fn annotations(&self, ips: &[IpAddr]) -> Value {
        json!({ PROVIDED_IPS: self.provided_ips(ips) })
    }

    fn provided_ips(&self, ips: &[IpAddr]) -> Option<String> {
        self.is_external().then(|| ips.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(","))
    }
}

fn provider(name: &str) -> Result<String, &'static str> {
    match name {
        "" | "external" => Ok(name.to_owned()),
        _ => Err(
            "no provider is built in: use external, and run balsa cloud-controllers or your provider's cloud controller manager",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_external_provider_brings_the_taint_and_the_annotation() {
        let marks = |provider: &str| {
            let mut node = Node::default();
            let flags = CloudFlags { cloud_provider: provider.into(), provider_id: "x://1".into() };
            flags.prepare(&mut node, &["10.0.0.1", "fd00::1"].map(|ip| ip.parse().unwrap()));
            let (spec, annotations) = (json!(node.spec), json!(node.metadata.annotations));
            json!([spec["providerID"], spec["taints"][0]["key"], annotations[PROVIDED_IPS]])
        };
        assert_eq!(marks("external"), json!(["x://1", UNINITIALIZED, "10.0.0.1,fd00::1"]));
        assert_eq!(marks(""), json!(["x://1", null, null]));
    }
}
