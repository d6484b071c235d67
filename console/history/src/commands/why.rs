//! `balsa why`.

use anyhow::Result;
use serde_json::json;

use crate::causes::{Chain, Search, is_decision, last_decision};
use crate::cluster::ClusterFlags;
use crate::moment::{Moment, span};
use crate::output::{self, Output};
use crate::resources::{ObjectArgs, Resources};
use crate::{difference, waiting};

#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    object: ObjectArgs,
    /// Explain the last change up to this: 14:05, "10m ago", an RFC 3339 time or a revision
    #[arg(long, value_name = "TIME")]
    until: Option<Moment>,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: Args) -> Result<()> {
    let cluster = &args.cluster.connect().await?;
    let resources = &Resources::discover(cluster).await?;
    let object = args.object.resolve(resources, &cluster.namespace)?;
    let mut last = last_decision(cluster, &object, span(None, args.until), is_decision).await?;
    let chain = match last.items.pop() {
        Some(change) => Search { cluster, resources }.chain(change).await?,
        None => Chain::default(),
    };
    let waits =
        if args.until.is_none() { waiting::find(cluster, resources, &object).await? } else { Vec::new() };
    let mut lines = chain_lines(&chain, &cluster.namespace);
    for wait in &waits {
        let lead = if wait.depth == 0 { "Now".to_owned() } else { format!("{}←", "  ".repeat(wait.depth)) };
        lines.push(format!("{lead} {} {}", output::object(&wait.object, &cluster.namespace), wait.reason));
    }
    lines.push(output::reach(last.reaches_back_to));
    args.output
        .print(&json!({ "chain": chain, "waits": waits, "reachesBackTo": last.reaches_back_to }), lines)
}

fn chain_lines(chain: &Chain, namespace: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for link in &chain.links {
        let arrow = if lines.is_empty() { " " } else { "←" };
        let basis = if link.is_inferred { ", inferred from the owner" } else { "" };
        lines.push(format!("{arrow} {}{basis}", output::headline(&link.change, namespace)));
        let fields = difference::of(&link.change)
            .into_iter()
            .filter(|field| !field.is_below("metadata") && !field.is_below("status"));
        lines.extend(
            fields
                .map(|field| field.to_string())
                .chain(link.evidence.clone())
                .map(|line| format!("      {line}")),
        );
    }
    match chain.links.len() {
        0 => lines.push("No changes found. Check the name and the namespace.".to_owned()),
        _ if chain.is_cut_short => {
            lines.push("← a change that is not in the archive, or that you may not read".to_owned())
        }
        _ => {}
    }
    if chain.links.iter().skip(1).any(|link| !link.is_inferred) {
        lines.push("Users are authenticated. Causes are as the writers reported them.".to_owned());
    }
    lines
}
