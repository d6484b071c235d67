//! `balsa at` runs a command against the past of a cluster, or against a backup in a sandbox.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::{Context, Result};
use balsa_history::{ClusterFlags, Moment};

use super::command::{self, Signals};
use super::directory::Directory;
use crate::backup::IdentityFile;

#[derive(clap::Args)]
#[group(id = "AtArgs")]
#[command(mut_arg("identity", |identity| identity.conflicts_with("time")))]
pub struct Args {
    /// 14:05, "10m ago", an RFC 3339 time or a revision
    #[arg(required_unless_present = "backup", num_args = 1..)]
    time: Vec<String>,

    /// Show a backup instead, without a cluster: a path or s3://BUCKET/KEY
    #[arg(long, conflicts_with_all = ["time", "namespace", "kubeconfig", "context", "impersonate"])]
    backup: Option<String>,

    #[command(flatten)]
    identity: IdentityFile,

    #[command(flatten)]
    cluster: ClusterFlags,

    /// Run this with KUBECONFIG set, then exit with its code
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

pub async fn run(args: Args) -> Result<ExitCode> {
    if args.backup.is_some() {
        let sandbox = super::Args {
            verb: None,
            controllers: Vec::new(),
            apply: Vec::new(),
            from: args.backup,
            identity: args.identity,
            apiserver_arg: Vec::new(),
            temp_dir: std::env::temp_dir(),
            log_level: "error".to_owned(),
            nodes: None,
            node_profile: None,
            is_read_only: true,
            command: args.command,
        };
        return super::run(sandbox).await;
    }
    let time = args.time.join(" ");
    let moment: Moment = time.parse().map_err(anyhow::Error::msg).context(time)?;
    let text = balsa_history::past_kubeconfig(&args.cluster, moment).await?;
    let (mut signals, directory) = (Signals::listen()?, Directory::create(&std::env::temp_dir())?);
    let kubeconfig = directory.path().join("kubeconfig");
    std::fs::write(&kubeconfig, text).context("write a kubeconfig")?;
    let (program, arguments) = args.command.split_first().expect("clap requires a command");
    command::run(program, arguments, &kubeconfig, &mut signals).await
}
