//! The command line tools and the stock server, as child processes.

use std::path::Path;
use std::process::{Command, Output};

use balsa_store::Config;
use balsa_store::config::join;

use crate::harness::servers::Stock;

/// Its stdout. Fails with what it says if it fails.
pub fn etcdctl(args: &[&str]) -> String {
    succeeded(Command::new("etcdctl").env("ETCDCTL_API", "3").args(args))
}

pub fn balsactl(args: &[&str]) -> String {
    succeeded(Command::new(crate::harness::balsactl()).args(args))
}

/// Its stderr.
pub fn balsactl_fails(args: &[&str]) -> String {
    let output = run(Command::new(crate::harness::balsactl()).args(args));
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Makes the data directory that a member of a cluster starts from.
pub fn restore(config: &Config, file: &Path, flags: &[&str]) {
    let cluster: Vec<String> = config
        .initial_cluster
        .iter()
        .flat_map(|(name, urls)| urls.iter().map(move |url| format!("{name}={url}")))
        .collect();
    let mut command = restoring(crate::harness::balsactl(), file, &config.data_dir, &cluster.join(","));
    command.args(["--name", &config.name, "--initial-cluster-token", &config.initial_cluster_token]);
    command.args(["--initial-advertise-peer-urls", &join(&config.initial_advertise_peer_urls)]);
    succeeded(command.args(flags));
}

fn restoring(program: &str, file: &Path, data_dir: &Path, initial_cluster: &str) -> Command {
    let mut command = Command::new(program);
    command.env("ETCDCTL_API", "3").args(["snapshot", "restore"]).arg(file).arg("--data-dir").arg(data_dir);
    command.args(["--initial-cluster", initial_cluster]);
    command
}

fn succeeded(command: &mut Command) -> String {
    let output = run(command);
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn run(command: &mut Command) -> Output {
    let program = command.get_program().to_owned();
    command
        .output()
        .unwrap_or_else(|error| panic!("{program:?} does not start ({error}); etcd-client has etcdctl"))
}

/// A stock server from a snapshot file, by its own tool. It may not serve yet.
pub fn restored_stock(file: &Path) -> Stock {
    Stock::prepared(&[], |data_dir, peer| {
        let mut command = restoring("etcdctl", file, data_dir, &format!("default={peer}"));
        succeeded(command.args(["--initial-advertise-peer-urls", peer]));
    })
}
