//! `./dev bench`: what README and docs/benchmarks.md quote.
//!
//! The store is measured beside a stock etcd in the same run, in turns, so that a machine whose speed drifts does not
//! favour one. The cluster is measured as a user meets it: by kubectl and the clock.

use anyhow::{Result, bail};
use balsa_benchmarks::{api, cluster, controllers, node, proxy, scheduler, store};
use balsa_lab::usage;
use clap::Parser;

/// Answers of some megabytes come and go; the system's allocator would ask the kernel for each of them.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const USAGE: &str = "\
bench                              store --quick, then cluster
bench store                        three members beside three of stock etcd; rewrites docs/benchmarks.md
bench store [--quick] [--only PART] [--stock PATH] [--tls] [--profile]
                                   the same, but short rounds and no large state (under three minutes), only the rows
                                   whose name holds PART, beside another etcd than the one on the path, or with members
                                   and clients that talk over TLS, which all write nothing; --profile adds where the members' time goes,
                                   and needs perf
bench layouts                      ways to read current values from RocksDB as they age, without a server
bench node [--quick]               an idle node, the start of pods and 110 probes a second, with the runtime's share
bench api [--stock PATH] [--etcd PATH] [--quick] [--only PART]
                                   our API server and store beside a kube-apiserver and its etcd, which Go builds unless
                                   they are named; rewrites docs/benchmarks-api.md unless it is quick or in part
bench controllers [--quick] [--only decisions|binding|rest]
                                   scheduler and controllers on thousands of hollow nodes, beside stock programs that Go
                                   builds; rewrites docs/benchmarks-controllers.md unless it is quick (a tenth) or in part
bench proxy [--services N] [--stock PATH]
                                   one change among 10,000 Services, and memory, beside a kube-proxy; more in --help
bench scheduler                    decisions per second at 5,000 nodes, without a server
bench cluster                      a one-node cluster: time to Ready, memory, apply to Running";

fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match words.first().map(String::as_str) {
        None => {
            store::run(&store::Options { quick: true, ..store::Options::default() })?;
            run_cluster()
        }
        Some("store") => store::run(&store_options(&words[1..])?),
        Some("node") => node::run(&node::Options::parse_from(&words)),
        Some("api") => api::run(&api_options(&words[1..])?),
        Some("proxy") => proxy::run(&proxy::Options::parse_from(&words)),
        Some("controllers") => controllers::run(&controllers::Options::parse_from(&words)),
        Some("layouts") if words.len() == 1 => store::layouts::run(),
        Some("scheduler") if words.len() == 1 => scheduler::run(),
        Some("cluster") if words.len() == 1 => run_cluster(),
        Some(_) => bail!("these arguments are not understood; the usage is\n{USAGE}"),
    }
}

fn run_cluster() -> Result<()> {
    println!("machine: {}", usage::describe());
    cluster::run()
}

fn api_options(words: &[String]) -> Result<api::Options> {
    let mut options = api::Options::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if word == "--quick" {
            options.quick = true;
            continue;
        }
        match (word.as_str(), words.next()) {
            ("--stock", Some(path)) => options.stock = Some(path.into()),
            ("--etcd", Some(path)) => options.etcd = Some(path.into()),
            ("--only", Some(part)) => options.only = Some(part.clone()),
            _ => bail!("{word} is not understood or lacks its value; the usage is\n{USAGE}"),
        }
    }
    if !options.quick && options.only.is_none() {
        options.write_to = Some("docs/benchmarks-api.md".into());
    }
    Ok(options)
}

fn store_options(words: &[String]) -> Result<store::Options> {
    let mut options = store::Options::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match (word.as_str(), words.clone().next()) {
            ("--quick", _) => options.quick = true,
            ("--profile", _) => options.profile = true,
            ("--tls", _) => options.tls = true,
            ("--only", Some(part)) => {
                options.only = Some(part.clone());
                words.next();
            }
            ("--stock", Some(path)) => {
                options.stock = Some(path.into());
                words.next();
            }
            _ => bail!("{word} is not understood or lacks its value; the usage is\n{USAGE}"),
        }
    }
    if !options.quick && options.only.is_none() && options.stock.is_none() && !options.tls {
        options.write_to = Some("docs/benchmarks.md".into());
    }
    Ok(options)
}
