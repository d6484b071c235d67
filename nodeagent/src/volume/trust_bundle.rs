//! Builds the file of a projected `clusterTrustBundle` source (KEP-3257).

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_machinery::labels;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::ClusterTrustBundleProjection;
use pem::{EncodeConfig, LineEnding, Pem};

/// Each certificate of the selected bundles once, in a stable order, so that only a real change rewrites the file.
pub(super) fn anchors(
    source: &ClusterTrustBundleProjection,
    mut bundles: Vec<Arc<ClusterTrustBundle>>,
) -> Result<String, String> {
    bundles.retain(|bundle| selects(source, bundle));
    if bundles.is_empty() && source.optional != Some(true) {
        return Err(match &source.name {
            Some(name) => format!("clustertrustbundle {name:?} not found"),
            None => "combination of signerName and labelSelector matched zero ClusterTrustBundles".to_owned(),
        });
    }
    let mut certificates = BTreeSet::new();
    for bundle in &bundles {
        certificates.extend(pem_blocks(&bundle.spec.trust_bundle)?);
    }
    Ok(certificates.into_iter().collect())
}

/// Without a label selector, a signer's name selects nothing.
fn selects(source: &ClusterTrustBundleProjection, bundle: &ClusterTrustBundle) -> bool {
    if source.name.is_some() {
        return source.name == bundle.metadata.name;
    }
    source.signer_name == bundle.spec.signer_name
        && source
            .label_selector
            .as_ref()
            .is_some_and(|selector| labels::matches(selector, bundle.metadata.labels.as_ref()))
}

/// The blocks without their headers and without the text between them.
pub(super) fn pem_blocks(text: &str) -> Result<Vec<String>, String> {
    let blocks =
        pem::parse_many(text).map_err(|error| format!("the certificates are not valid PEM: {error}"))?;
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    Ok(blocks
        .iter()
        .map(|block| pem::encode_config(&Pem::new(block.tag(), block.contents()), config))
        .collect())
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn blocks(bodies: &str) -> String {
        let block = |body| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
        bodies.split_whitespace().map(block).collect()
    }

    #[test]
    fn a_source_gets_each_selected_certificate_once() {
        let bundles = [("a", "x/1", "BBBB AAAA"), ("b", "x/1", "BBBB CCCC"), ("c", "x/2", "DDDD")].map(
            |(name, signer, bodies)| {
                let spec =
                    json!({"signerName": signer, "trustBundle": format!("a comment\n{}", blocks(bodies))});
                Arc::new(
                    from_value(json!({"metadata": {"name": name, "labels": {"name": name}}, "spec": spec}))
                        .unwrap(),
                )
            },
        );
        for (source, expected) in [
            (json!({"name": "c"}), Some("DDDD")),
            (json!({"name": "d"}), None),
            (json!({"name": "d", "optional": true}), Some("")),
            (json!({"signerName": "x/1"}), None),
            (json!({"signerName": "x/1", "labelSelector": {}}), Some("AAAA BBBB CCCC")),
            (
                json!({"signerName": "x/1", "labelSelector": {"matchLabels": {"name": "b"}}}),
                Some("BBBB CCCC"),
            ),
        ] {
            assert_eq!(
                anchors(&from_value(source.clone()).unwrap(), bundles.to_vec()).ok(),
                expected.map(blocks),
                "{source}"
            );
        }
    }
}
