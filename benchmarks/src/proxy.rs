//! Compares the service proxy with kube-proxy on a host with many Services.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_lab::{Host, usage};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::connection::Write;
use crate::endpoint_probe::{ENDPOINTS_EACH, Probe, Proxy, node_agent};
use crate::requests::send_all;
use crate::servers::{Program, Side, given_or_built};

#[derive(clap::Parser)]
pub struct Options {
    /// Number of Services, each with five endpoints
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    services: u32,
    /// The kube-proxy to compare with [default: built with Go]
    #[arg(long)]
    stock: Option<PathBuf>,
    /// Proxy modes of the node agent to measure
    #[arg(long, default_value = "nftables", value_delimiter = ',')]
    modes: Vec<String>,
    /// Modes of kube-proxy to measure; give no value to skip kube-proxy
    #[arg(long, default_value = "nftables,iptables", value_delimiter = ',', num_args = 0..)]
    stock_modes: Vec<String>,
    /// Seconds to wait for a proxy to install its first rules
    #[arg(long, default_value_t = 70)]
    patience: u64,
}

struct Bench {
    side: Side,
    probe: Probe,
}

pub fn run(options: &Options) -> Result<()> {
    let dir = tempfile::Builder::new().prefix("balsa-").tempdir_in("/tmp")?;
    let mut proxies = Vec::new();
    for mode in &options.modes {
        let command = node_agent(mode, dir.path())?;
        proxies.push((format!("balsa nodeagent, {mode}"), command));
    }
    for mode in &options.stock_modes {
        let mut command = Command::new(given_or_built(&options.stock, "kube-proxy")?);
        // The size of the conntrack table belongs to the whole machine.
        command.args(["--conntrack-max-per-core=0", "--oom-score-adj=0", "--proxy-mode", mode]);
        proxies.push((format!("kube-proxy, {mode}"), command));
    }
    let (services, endpoints) = (options.services, options.services * ENDPOINTS_EACH);
    println!("Machine: {}. {services} Services, {endpoints} endpoints.\n", usage::describe());
    println!(
        "| proxy | start to rules in force, s | one change, ms | resident MiB | of it anonymous |\n|---|---|---|---|---|"
    );
    let host = Host::create()?;
    host.run_inside(|| {
        let bench = Bench::start(options, dir.path())?;
        proxies.into_iter().try_for_each(|(name, command)| bench.turn(&name, command, dir.path()))
    })?
}

impl Bench {
    fn start(options: &Options, dir: &Path) -> Result<Self> {
        let runtime = Runtime::new()?;
        let side = Side::start(Program::Balsa, dir, &runtime)?;
        let status = json!({"addresses": [{"type": "InternalIP", "address": Host::ADDRESS}]});
        runtime.block_on(send_all(
            &side.access,
            [Write::create("/api/v1/nodes", &json!({"metadata": {"name": "node-0"}, "status": status}))],
        ))?;
        Ok(Self {
            probe: Probe::create(&side.access, options.services, Duration::from_secs(options.patience))?,
            side,
        })
    }

    fn turn(&self, name: &str, command: Command, dir: &Path) -> Result<()> {
        ensure!(Command::new("nft").args(["flush", "ruleset"]).status()?.success(), "the last rules stay");
        self.probe.change(0)?;
        let Proxy(process) = &Proxy::start(command, &self.side, &dir.join(format!("{name}.log")))?;
        match self.measure(process.pid()) {
            Ok(cells) => println!("| {name} | {cells} |"),
            Err(error) => {
                println!("| {name} | {error:#} | | {:.0} | |", usage::resident_mib(process.pid()));
                eprintln!("{}", process.log_tail(3));
            }
        }

        Ok(())
    }

    fn measure(&self, pid: u32) -> Result<String> {
        let (start, changes) = (self.probe.seconds_until_first_rules()?, self.probe.changes_ms()?);
        Ok(format!(
            "{start:.1} | {changes} | {:.0} | {:.0}",
            usage::resident_mib(pid),
            usage::anonymous_mib(pid)
        ))
    }
}
