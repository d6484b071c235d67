//! `balsa history policy`.

use std::time::Duration;

use anyhow::Result;
use balsa_base::flags::duration;
use balsa_machinery::Quantity;
use balsa_machinery::history::{Keep, Policy, PolicyStatus};
use http::Method;

use super::confirm::Confirmation;
use crate::cluster::{Cluster, policy_path, qualified};
use crate::output::{self, Output};
use crate::resources::Resources;

const MEBIBYTE: u64 = 1 << 20;

#[derive(clap::Args)]
pub struct Args {
    /// Remove changes that are older than this, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    max_age: Option<Duration>,
    /// Remove the oldest changes when the archive is larger than this, such as 4Gi
    #[arg(long, value_name = "SIZE", value_parser = size)]
    max_size: Option<u64>,
    /// Keep a resource's versions, origins (only who and when) or nothing. `*` stands for all without a rule
    #[arg(long, value_name = "TYPE=WHAT", value_delimiter = ',', value_parser = rule)]
    keep: Vec<(String, Keep)>,
    #[command(flatten)]
    confirmation: Confirmation,
}

fn size(text: &str) -> Result<u64, String> {
    let quantity = Quantity::parse(text.replace(' ', "").trim_end_matches('B')).ok();
    let bytes = quantity.and_then(|quantity| u64::try_from(quantity.value()).ok());
    bytes
        .filter(|bytes| *bytes >= MEBIBYTE)
        .ok_or_else(|| "write a size of at least 1Mi, like 500Mi or 4Gi".to_owned())
}

fn rule(text: &str) -> Result<(String, Keep), String> {
    let (name, keep) = text.split_once('=').ok_or("write it like secrets=versions")?;
    let keep = serde_json::from_value(keep.trim().to_lowercase().into())
        .map_err(|_| "keep versions, origins or nothing")?;
    Ok((name.trim().to_owned(), keep))
}

pub async fn run(args: Args, cluster: &Cluster, resources: &Resources, output: Output) -> Result<()> {
    let mut patch = Policy {
        max_age_seconds: args.max_age.map(|age| age.as_secs()),
        max_bytes: args.max_size,
        ..Policy::default()
    };
    for (name, keep) in args.keep {
        patch
            .keep
            .insert(if name == "*" { name } else { qualified(&resources.subject(&name, "", "")?) }, keep);
    }
    let mut status: PolicyStatus = cluster.get(&policy_path()).await?;
    if patch != Policy::default() {
        if loses_history(&status.policy, &patch) {
            args.confirmation.ask(
                "discards history: a changed rule starts without a past, and a lower limit applies at once",
            )?;
        }
        status = cluster.send(Method::PATCH, &policy_path(), Some(&serde_json::to_value(patch)?)).await?;
    }
    let Policy { max_age_seconds, max_bytes, keep } = &status.policy;
    let limits = [
        format!("size: {} of {} MiB", status.bytes.div_ceil(MEBIBYTE), max_bytes.unwrap_or(0) / MEBIBYTE),
        format!("max age: {}", duration::print(Duration::from_secs(max_age_seconds.unwrap_or(0)))),
    ];
    let rules = keep.iter().map(|(name, keep)| format!("keep {name}={keep:?}").to_lowercase());
    output.print(&status, limits.into_iter().chain(rules).chain([output::reach(status.reaches_back_to)]))
}

fn loses_history(old: &Policy, patch: &Policy) -> bool {
    let is_lower = |new: Option<u64>, old: Option<u64>| new.is_some() && new < old;
    let restarts = |(name, new): (&String, &Keep)| {
        old.keep.get(name).or(old.keep.get("*")).is_some_and(|old| ![*new, Keep::Nothing].contains(old))
    };
    is_lower(patch.max_age_seconds, old.max_age_seconds)
        || is_lower(patch.max_bytes, old.max_bytes)
        || patch.keep.iter().any(restarts)
}
