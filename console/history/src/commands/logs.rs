//! `balsa logs`.

use std::io::{self, ErrorKind, Write};

use anyhow::{Result, ensure};
use regex::Regex;

use crate::cluster::ClusterFlags;
use crate::logs::{Filter, Line, Logs};
use crate::moment::Moment;
use crate::output::{self, Output};
use crate::resources::{ObjectArgs, Resources};

#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    object: ObjectArgs,
    /// Leave out lines before this: 2h, 14:05, an RFC 3339 time or a revision
    #[arg(long, value_name = "TIME")]
    since: Option<Moment>,
    /// Leave out lines after this
    #[arg(long, value_name = "TIME", conflicts_with = "follow")]
    until: Option<Moment>,
    /// Go on with new lines, also of new pods
    #[arg(long, short)]
    follow: bool,
    /// Show only the lines that match this regular expression
    #[arg(long, value_name = "REGEX")]
    grep: Option<Regex>,
    /// Show only this container. Default: all
    #[arg(long, short)]
    container: Option<String>,
    /// Show only the last lines, counted over all pods; -1 shows all
    #[arg(long, value_name = "COUNT", default_value_t = -1, allow_negative_numbers = true)]
    tail: i64,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: Args) -> Result<()> {
    match print(args).await {
        Err(error)
            if error
                .downcast_ref()
                .is_some_and(|error: &io::Error| error.kind() == ErrorKind::BrokenPipe) =>
        {
            Ok(())
        }
        result => result,
    }
}

async fn print(args: Args) -> Result<()> {
    let cluster = args.cluster.connect().await?;
    let resources = Resources::discover(&cluster).await?;
    let object = args.object.or_pod().resolve(&resources, &cluster.namespace)?;
    let filter = Filter {
        since: cluster.time_of(args.since).await?,
        until: cluster.time_of(args.until).await?,
        container: args.container,
        grep: args.grep,
        tail: args.tail.try_into().ok(),
    };
    let mut logs = Logs::of(&cluster, &resources, &object, filter).await?;
    let backlog = logs.backlog().await?;
    for item in backlog.lines.into_iter().map(Ok).chain(backlog.gaps.into_iter().map(Err)) {
        show(item, args.output)?;
    }
    if args.follow {
        return logs.follow(async |item| show(item, args.output)).await;
    }
    ensure!(!backlog.has_failed, "some logs could not be read");
    Ok(())
}

fn show(item: Result<Line, String>, format: Output) -> Result<()> {
    let written = match item {
        Err(gap) => writeln!(io::stderr(), "warning: {}", output::harmless(&gap)),
        Ok(line) if format.is_json() => writeln!(io::stdout(), "{}", serde_json::to_string(&line)?),
        Ok(Line { time, pod, container, text, .. }) => {
            writeln!(
                io::stdout(),
                "{} {}",
                output::local(time),
                output::log_text(&format!("{pod}/{container}  {text}"))
            )
        }
    };
    Ok(written?)
}
