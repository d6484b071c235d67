//! `balsa certs`, and the duty that keeps a machine's certificates valid.
//!
//! ```text
//!  verbs ──Order──► record ──► duty ──► pki/ ──► the parts read a changed leaf at once, and the CAs at their start
//!        ◄─────── Inventory ◄──┘
//! ```

pub mod authorities;
pub mod duty;
mod offline;
mod order;
mod renew;
mod replace_ca;
mod show;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use balsa_base::flags::duration;

use crate::layout::Layout;
use order::Dispatcher;

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    verb: Option<Verb>,

    /// The data directory of `balsa up` on this machine.
    #[arg(long, global = true, value_name = "DIR", default_value = "/var/lib/balsa")]
    data_dir: PathBuf,

    /// The format of the list.
    #[arg(short, long, value_enum, default_value = "table")]
    output: show::Format,
}

#[derive(clap::Subcommand)]
enum Verb {
    /// Renew certificates now. Nothing restarts.
    Renew {
        /// Without a name: all machines.
        #[arg(value_name = "MACHINE")]
        names: Vec<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// Replace the cluster's CAs in two steps. The machines restart their parts in turn; containers keep running.
    #[command(subcommand)]
    ReplaceCa(Step),
    /// On a store machine or witness whose certificates ended while the API is down: print a signing request.
    Request,
    /// On a control plane: read that request from standard input, and print the certificates.
    Sign {
        /// The store machine or witness that made the request.
        machine: String,
    },
    /// On the machine that made the request: install the certificates from standard input.
    Install,
}

#[derive(clap::Subcommand)]
enum Step {
    /// Make new CAs, and have all machines and pods trust them beside the old ones.
    Start(Wait),
    /// Sign with the new CAs, reissue all certificates, and stop trusting the old CAs.
    Finish {
        /// Go on although some nodes did not join with `balsa join`. They need new credentials afterwards.
        #[arg(long)]
        ignore_other_nodes: bool,
        #[command(flatten)]
        wait: Wait,
    },
}

#[derive(clap::Args)]
struct Wait {
    /// How long to wait for one machine.
    #[arg(long, value_name = "DURATION", default_value = "3m", value_parser = duration::parse)]
    timeout: Duration,
}

pub async fn run(args: Args) -> Result<()> {
    let layout = &Layout::under(&args.data_dir)?;
    let open = |wait: Wait| Dispatcher::open(layout, wait.timeout);
    match args.verb {
        None => show::run(layout, args.output).await,
        Some(Verb::Renew { names, wait }) => renew::run(&open(wait)?, &names).await,
        Some(Verb::ReplaceCa(Step::Start(wait))) => replace_ca::start(&open(wait)?).await,
        Some(Verb::ReplaceCa(Step::Finish { ignore_other_nodes, wait })) => {
            replace_ca::finish(&open(wait)?, ignore_other_nodes).await
        }
        Some(Verb::Request) => offline::request(layout),
        Some(Verb::Sign { machine }) => offline::sign(layout, &machine),
        Some(Verb::Install) => offline::install(layout),
    }
}
