//! Warns of fields that do nothing but cannot be refused, because release 0.1 starts with them.
//!
//! Release 0.1 accepts every field whose value is `0` or `false`, even if its name is misspelt.

use serde_json::Value;

use crate::config::SERVER_GATES;
use crate::config_file::{self, Document};

const UPSTREAM_FIELDS: &str = include_str!("upstream_fields.txt");

/// The fields in which `0` or `false` does not mean the default, and why it has no effect.
const ZERO_IS_A_CHOICE: [(&str, &str); 7] = [
    ("cgroupsPerQOS", "pods always get cgroups"),
    ("enableControllerAttachDetach", "the controllers attach volumes"),
    ("imageGCHighThresholdPercent", "it must be above the low threshold"),
    ("iptables.masqueradeBit", "the bit is always 14"),
    ("nftables.masqueradeBit", "the bit is always 14"),
    ("nodeStatusMaxImages", "the Node always lists up to 50 images"),
    ("oomScoreAdj", "the systemd unit decides this"),
];

/// The lines of `upstream_fields.txt` for one kind.
pub fn rows(kind: &str) -> impl Iterator<Item = &'static str> {
    UPSTREAM_FIELDS.lines().skip_while(move |line| *line != kind).skip(1).take_while(|line| !line.is_empty())
}

pub fn warnings(document: &Document) -> Vec<String> {
    let kind = config_file::kind(document);
    let known: Vec<_> =
        rows(kind).filter_map(|row| row.split(' ').next()).chain(["kind", "apiVersion"]).collect();
    let warnings = document.iter().flat_map(|(name, value)| of_field(&known, name, value));
    warnings.map(|warning| format!("{kind}: {warning}")).collect()
}

fn of_field(known: &[&str], name: &str, value: &Value) -> Vec<String> {
    let prefix = format!("{name}.");
    let inner = value.as_object().into_iter().flatten();
    if known.iter().any(|field| field.starts_with(&prefix)) {
        return inner
            .flat_map(|(field, value)| of_field(known, &format!("{prefix}{field}"), value))
            .collect();
    }
    if !known.contains(&name) {
        return vec![format!("upstream has no field {name}: check its spelling")];
    }
    if name == "featureGates" {
        let acts = |gate: &str| gate == "MemoryQoS" || SERVER_GATES.iter().any(|known| known.name() == gate);
        let ignored = inner.filter(|(gate, value)| **value == false && !acts(gate));
        return ignored
            .map(|(gate, _)| format!("featureGates: {gate}: false has no effect on the agent: remove it"))
            .collect();
    }
    let is_zero = value == 0 || value == false;
    let ignored = ZERO_IS_A_CHOICE.iter().filter(|(field, _)| is_zero && *field == name);
    ignored.map(|(_, reason)| format!("{name}: {value} has no effect, because {reason}: remove it")).collect()
}
