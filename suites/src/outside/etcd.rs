//! etcd's end-to-end tests, with `balsa` under etcd's names.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use balsa_lab::{binary, process};

use super::go_test::{Module, Test};

#[derive(Clone, Copy, PartialEq)]
pub enum Client {
    Etcdctl,
    Balsactl,
}

/// These tests demand a habit of etcd that costs time, and that Balsa has only behind a flag. All others run with the defaults.
const FLAGS: [(&str, &str, &str); 3] = [
    ("TestMemberAdd", "ETCD_RECONFIG_SETTLE_TIME", "5s"),
    ("TestMemberRemove", "ETCD_RECONFIG_SETTLE_TIME", "5s"),
    ("TestVerifyHashKVAfter", "ETCD_HASH_COMPACTIONS", "true"),
];

pub fn tests(
    builds: &Path,
    folder: &Path,
    package: &'static str,
    client: Client,
    on_upstream: bool,
) -> Result<Vec<Test>> {
    let module = Module::fetch("etcd", "go.etcd.io/etcd/tests/v3", builds)?;
    let links = folder.join("bin");
    std::fs::create_dir_all(&links).with_context(|| format!("create {}", links.display()))?;
    for (name, source, is_ours) in [
        ("etcd", "go.etcd.io/etcd/server/v3", true),
        ("etcdctl", "go.etcd.io/etcd/etcdctl/v3", client == Client::Balsactl),
        ("etcdutl", "go.etcd.io/etcd/etcdutl/v3", false),
    ] {
        let program =
            if is_ours && !on_upstream { binary("balsa")? } else { module.program(name, source)? };
        process::run(Command::new("ln").arg("-sf").arg(std::path::absolute(program)?).arg(links.join(name)))?;
    }
    let mut tests = module.tests(package, "e2e")?;
    // It checks nothing of the proxy that it starts, and its search for leaked goroutines races with the exit of that process.
    tests.retain(|test| test.name != "TestGrpcproxyAndListenCipherSuite");
    if client == Client::Balsactl && package == "e2e" {
        tests.retain(|test| test.name.starts_with("TestCtl"));
    }
    tests.iter_mut().for_each(|test| test.arguments.push(format!("-bin-dir={}", links.display())));
    for test in &mut tests {
        let flags = FLAGS.iter().filter(|(prefix, ..)| package == "common" && test.name.starts_with(prefix));
        test.variables.extend(flags.map(|(_, variable, value)| (*variable, value.into())));
    }
    if package == "e2e" {
        // Some of these wait for a line of etcd's log without a deadline.
        tests.iter_mut().for_each(|test| test.arguments.push("-test.timeout=3m".to_owned()));
    }
    Ok(tests)
}

/// Whether the test demands a rate of requests or limits a delay, and so must run alone.
pub fn is_timed(test: &Test) -> bool {
    test.title().starts_with("robustness") || test.name.starts_with("TestWatchDelay")
}
