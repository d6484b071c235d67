//! ClusterTrustBundles: CA certificates in PEM. The name of a signer's bundle begins with the signer's name.

use std::collections::BTreeMap;

use balsa_machinery::names;

use super::{CERTIFICATE, certificate, signer_name};
use crate::check::all_immutable;
use crate::kinds::Hooks;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::fields::mirror;

const BUNDLE_BYTES: usize = 1024 * 1024;

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    validate: |bundle| judge(bundle, validate),
    validate_update: |new, old| all_immutable(new, old, &["/spec/signerName"]),
    fields: |bundle| vec![mirror(bundle, "spec.signerName", "/spec/signerName")],
    name: names::path_segment,
    ..Hooks::NONE
};

fn validate(bundle: Cursor) {
    let (name, signer) = (bundle.at("metadata.name"), bundle.at("spec.signerName"));
    name_complaints(name.text(), signer.text()).into_iter().for_each(|why| name.invalid(why));
    if let Some(prefix) = bundle.get("metadata.generateName") {
        // A letter stands for the generated end.
        let generated = format!("{}a", prefix.text());
        name_complaints(&generated, signer.text()).into_iter().for_each(|why| prefix.invalid(why));
    }
    if !signer.is_empty() {
        signer_name(signer);
    }
    let anchors = bundle.at("spec.trustBundle");
    if anchors.at_most_bytes(BUNDLE_BYTES)
        && let Err(why) = check_anchors(anchors.text())
    {
        anchors.invalid_as("<value omitted>", why);
    }
}

fn name_complaints(name: &str, signer: &str) -> Vec<String> {
    if signer.is_empty() && name.contains(':') {
        return vec![r#"ClusterTrustBundle without signer name must not have ":" in its name"#.to_owned()];
    }
    let prefix = if signer.is_empty() { String::new() } else { format!("{}:", signer.replace('/', ":")) };
    match name.strip_prefix(&prefix) {
        Some(rest) => names::dns_subdomain(rest),
        None => {
            vec![format!("ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}")]
        }
    }
}

fn check_anchors(text: &str) -> Result<(), String> {
    let blocks = pem::parse_many(text).map_err(|why| format!("a PEM block is damaged: {why}"))?;
    // Go finds a block only at the start of a line.
    if blocks.is_empty() || !text.lines().any(|line| line.starts_with("-----BEGIN ")) {
        return Err("at least one trust anchor must be provided".to_owned());
    }
    let mut seen = BTreeMap::new();
    for (index, block) in blocks.iter().enumerate() {
        check_anchor(block).map_err(|why| format!("entry {index} {why}"))?;
        if let Some(first) = seen.insert(block.contents(), index) {
            return Err(format!("duplicate trust anchor (indices [{first} {index}])"));
        }
    }
    Ok(())
}

fn check_anchor(block: &pem::Pem) -> Result<(), String> {
    if block.tag() != CERTIFICATE {
        return Err(format!("has bad block type: {}", block.tag()));
    }
    if block.headers().iter().next().is_some() {
        return Err("has PEM block headers".to_owned());
    }
    let anchor = certificate(block).ok_or("does not parse as X.509")?;
    if anchor.is_ca() { Ok(()) } else { Err("does not have the CA bit set".to_owned()) }
}
