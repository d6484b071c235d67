//! Lists and renews certificates and rotates the CAs, for `balsa certs` and in the background.
//!
//! ```text
//!  verbs ──Order──► record ──► duty ──► pki/ ──► the parts read a changed leaf at once, and the CAs at their start
//!        ◄─────── Inventory ◄──┘
//! ```

pub mod authorities;
pub mod duty;
mod offline;
pub mod order;
mod renew;
mod replace_ca;
mod show;
mod token_key;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_base::flags::duration;

use crate::host::layout::Layout;
use order::Dispatcher;

#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    verb: Option<Verb>,

    /// Data directory of this machine, as given to `balsa up` or `balsa join`.
    #[arg(long, global = true, value_name = "DIR", default_value = "/var/lib/balsa")]
    data_dir: PathBuf,

    /// Output format.
    #[arg(short, long, value_enum, default_value = "table")]
    output: show::Format,
}

#[derive(clap::Subcommand)]
enum Verb {
    /// Renew certificates now, without restarting anything.
    Renew {
        /// Machines to renew. Default: all.
        #[arg(value_name = "MACHINE")]
        names: Vec<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// Rotate the cluster's CAs, the service account key and the machines' keys in two steps. Machines restart their components one after another; containers keep running.
    #[command(subcommand)]
    ReplaceCa(Step),
    /// Offline renewal, step 1: print a signing request. Run it on a store-only machine or witness whose certificates expired while the
    /// API is down.
    Request,
    /// Offline renewal, step 2: sign the request on stdin and print the certificates. Run it on a control plane.
    Sign {
        /// Name of the machine that made the request.
        machine: String,
    },
    /// Offline renewal, step 3: install the certificates on stdin. Run it on the machine that made the request.
    Install,
}

#[derive(clap::Subcommand)]
enum Step {
    /// Create new CAs, and make all machines and pods trust them in addition to the old ones.
    Start(Wait),
    /// Sign with the new CAs, reissue all certificates, and stop trusting the old CAs.
    Finish {
        /// Continue even if some nodes were not added with `balsa join`. They will need new credentials.
        #[arg(long)]
        ignore_other_nodes: bool,
        #[command(flatten)]
        wait: Wait,
    },
}

#[derive(clap::Args)]
pub struct Wait {
    /// How long to wait for one machine.
    #[arg(long, value_name = "DURATION", default_value = "3m", value_parser = duration::parse)]
    pub timeout: Duration,
}

pub async fn run(args: Args) -> Result<()> {
    ensure!(
        args.verb.is_none() || matches!(args.output, show::Format::Table),
        "--output applies only to the list of certificates: leave out the flag or the subcommand"
    );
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
