//! `top` continuously shows the members' roles, lag, rates and largest prefixes.
//!
//! Plain ANSI on a terminal, until control-C. `--once` prints one picture for scripts.

pub mod prefixes;
pub mod view;

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use balsa_store::cluster::witness;
use balsa_wire::etcd::etcdserverpb as pb;

use super::endpoint::{each, status_of};
use super::failure::Failure;
use super::flags::Flags;
use super::{connect, duration, say, signal};
use prefixes::Prefix;

/// Puts the cursor at the top left and clears what is below it, so that the picture does not flicker.
const HOME: &str = "\x1b[H\x1b[J";

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Print one screen and exit
    #[arg(long)]
    once: bool,
    /// Refresh interval, over which rates are also averaged
    #[arg(long, default_value = "2s", value_parser = duration::parse)]
    interval: Duration,
    /// Group keys by this many leading `/`-separated segments
    #[arg(long, default_value_t = 2)]
    depth: usize,
    /// Maximum number of prefixes to show
    #[arg(long, default_value_t = 10)]
    prefixes: usize,
}

/// What was seen at one moment.
pub struct Sample {
    at: Instant,
    members: Vec<Seen>,
}

struct Seen {
    name: String,
    endpoint: String,
    took: Duration,
    status: Result<pb::StatusResponse, Failure>,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    if args.interval.is_zero() {
        return Err(Failure::bad_args("--interval must be more than 0"));
    }
    let mut before = look(flags).await?;
    loop {
        let asked = tokio::time::sleep(args.interval);
        tokio::select! {
            () = asked => {}
            () = signal::asked_to_stop() => return Ok(()),
        }
        let now = look(flags).await?;
        let found = prefixes::largest(flags, args.depth, args.prefixes).await;
        let picture = view::picture(&before, &now, found.as_deref().map_err(|failure| failure.text.as_str()));
        if args.once {
            return say(picture);
        }
        let separator = if std::io::stdout().is_terminal() { HOME } else { "\n" };
        say(format!("{separator}{picture}"))?;
        before = now;
    }
}

/// All members at once, each at its first client URL.
async fn look(flags: &Flags) -> Result<Sample, Failure> {
    let mut members = connect::members_from_quickest(flags).await?.members;
    // A witness publishes no client URL; `member status` shows it.
    members.retain(|member| !witness::is_witness(&member.name, &member.client_ur_ls));
    let (names, endpoints): (Vec<String>, Vec<String>) = members
        .into_iter()
        .map(|member| (member.name, member.client_ur_ls.into_iter().next().unwrap_or_default()))
        .unzip();
    let asked = each(&endpoints, |endpoint| async move {
        let started = Instant::now();
        let status = if endpoint.is_empty() {
            Err(Failure::error("not started"))
        } else {
            status_of(flags, endpoint).await
        };
        (started.elapsed(), status)
    })
    .await;
    let members = names
        .into_iter()
        .zip(asked)
        .map(|(name, (endpoint, (took, status)))| Seen { name, endpoint, took, status })
        .collect();
    Ok(Sample { at: Instant::now(), members })
}

/// Keys under a prefix.
pub type Prefixes<'a> = Result<&'a [Prefix], &'a str>;
