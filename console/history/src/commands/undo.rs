//! `balsa undo`.

use anyhow::Result;
use serde_json::json;

use super::confirm::Confirmation;
use crate::cluster::ClusterFlags;
use crate::moment::Moment;
use crate::output::{self, Output};
use crate::resources::{ObjectArgs, Resources};
use crate::undo::Undo;

#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    object: ObjectArgs,
    /// Bring back the version of this time: 14:05, "10m ago", an RFC 3339 time or a revision. Default: the one before the last edit
    #[arg(long, value_name = "TIME")]
    to: Option<Moment>,
    /// Only show the difference
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: Args) -> Result<()> {
    let cluster = args.cluster.connect().await?;
    let resources = Resources::discover(&cluster).await?;
    let object = args.object.resolve(&resources, &cluster.namespace)?;
    let undo = Undo::plan(&cluster, &resources, &object, args.to).await?;
    let (Undo { wanted, fields, .. }, name) = (&undo, output::object(&object, ""));
    let effect = if undo.creates { "creates" } else { "updates" };
    args.output
        .print(&json!({ "object": wanted, "differences": fields }), fields.iter().map(ToString::to_string))?;
    if fields.is_empty() {
        eprintln!("{name} is already as it was then");
        return Ok(());
    }
    undo.check(&cluster).await?;
    if !args.dry_run {
        args.confirmation.ask(&format!("{effect} {name}"))?;
        undo.write(&cluster).await?;
        eprintln!("{name} restored");
    }
    Ok(())
}
