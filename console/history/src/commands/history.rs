//! `balsa history` and `balsa history forget`.

use std::num::NonZeroUsize;

use anyhow::{Context, Result, ensure};
use balsa_machinery::history::Change;
use http::Method;
use serde_json::Value;

use super::confirm::Confirmation;
use super::policy;
use crate::cluster::{ClusterFlags, changes_path, naming, without_status};
use crate::difference;
use crate::moment::{Moment, span};
use crate::output::{self, Output};
use crate::resources::{ObjectArgs, Resources, text};

#[derive(clap::Args)]
#[command(subcommand_negates_reqs = true, subcommand_value_name = "SUBCOMMAND")]
pub struct Args {
    #[command(subcommand)]
    subcommand: Option<Subcommand>,
    #[command(flatten)]
    object: Option<ObjectArgs>,
    /// Leave out changes before this: 14:05, "10m ago", an RFC 3339 time or a revision
    #[arg(long, value_name = "TIME")]
    since: Option<Moment>,
    /// Leave out changes after this
    #[arg(long, value_name = "TIME")]
    until: Option<Moment>,
    /// Show at most this many changes, the newest ones
    #[arg(long, default_value = "50")]
    limit: NonZeroUsize,
    /// Leave out updates of the status
    #[arg(long)]
    no_status: bool,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

#[derive(clap::Subcommand)]
enum Subcommand {
    /// Erase an object's past from the archive. The object itself stays.
    Forget {
        #[command(flatten)]
        object: ObjectArgs,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Show or change what the archive keeps.
    Policy(policy::Args),
}

pub async fn run(args: Args) -> Result<()> {
    let has_filter = args.since.is_some() || args.until.is_some() || args.no_status;
    ensure!(
        args.subcommand.is_none() || !has_filter,
        "--since, --until and --no-status do not apply to a subcommand"
    );
    let cluster = args.cluster.connect().await?;
    let resources = Resources::discover(&cluster).await?;
    match args.subcommand {
        Some(Subcommand::Policy(policy)) => policy::run(policy, &cluster, &resources, args.output).await,
        Some(Subcommand::Forget { object, confirmation }) => {
            let object = object.resolve(&resources, &cluster.namespace)?;
            confirmation.ask(&format!("erases the past of {} for good", output::object(&object, "")))?;
            let status: Value = cluster
                .send(Method::DELETE, &changes_path(&object.namespace, &naming(&object)), None)
                .await?;
            args.output.print(&status, [text(&status["message"]).to_owned()])
        }
        None => {
            let object = args
                .object
                .context("name one object, like deploy/web")?
                .resolve(&resources, &cluster.namespace)?;
            let mut query = span(args.since, args.until);
            query.extend(args.no_status.then(without_status));
            let list = cluster.history(&object, query, args.limit.get(), |_| true).await?;
            let lines = list.items.iter().rev().flat_map(|change| lines(change, &cluster.namespace));
            args.output.print(&list, lines.chain([output::footer(&list)]))
        }
    }
}

fn lines(change: &Change, namespace: &str) -> Vec<String> {
    let fields = difference::of(change).into_iter().map(|field| format!("    {field}"));
    let note = (!change.note.is_empty()).then(|| format!("    ({})", change.note));
    [output::headline(change, namespace)].into_iter().chain(fields).chain(note).collect()
}
