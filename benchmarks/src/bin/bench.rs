//! `./dev bench`: what README and docs/reference/benchmarks.md quote.
//!
//! The store is measured beside a stock etcd in the same run, in turns, so that a machine whose speed drifts does not
//! favour one. The cluster is measured as a user meets it: by kubectl and the clock.

use anyhow::Result;
use balsa_benchmarks::{api, cluster, controllers, history, node, proxy, sandbox, scale, scheduler, store};
use balsa_lab::usage;
use clap::Parser;

/// Answers of some megabytes come and go; the system's allocator would ask the kernel for each of them.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Benchmark Balsa. Without a subcommand, run `store --quick` and then `cluster`
#[derive(Parser)]
#[command(name = "bench", args_override_self = true)]
struct Arguments {
    #[command(subcommand)]
    benchmark: Option<Benchmark>,
}

#[derive(clap::Subcommand)]
enum Benchmark {
    /// Compare a three-member store with etcd
    ///
    /// Rewrites docs/reference/benchmarks.md unless --quick, --only, --stock or --tls is given.
    Store(store::Options),
    /// Serve constant answers, for the floor of a row of `store`
    #[command(hide = true)]
    StoreFloor(store::floor::Options),
    /// Compare ways to read current values from an aging RocksDB, without a server
    Layouts,
    /// Measure an idle node, pod start-up and 110 probes a second, with the container runtime's share
    Node(node::Options),
    /// Compare the API server and store with kube-apiserver and etcd
    ///
    /// Rewrites docs/reference/benchmarks-api.md unless --quick or --only is given.
    Api(api::Options),
    /// Compare the scheduler and controllers with upstream's on thousands of simulated nodes (needs Go)
    ///
    /// Rewrites docs/reference/benchmarks-controllers.md unless --quick or --only is given.
    Controllers(controllers::Options),
    /// Compare the service proxy with kube-proxy: memory, and the time to apply one change among many Services
    Proxy(proxy::Options),
    /// Compare the start time and memory of a control plane for tests with etcd and kube-apiserver (needs Go)
    Sandbox,
    /// Measure what the archive of changes costs, and how fast it answers
    History(history::Options),
    /// Measure a whole control plane with up to 5,000 simulated nodes and 150,000 pods (needs Go and 16 GiB)
    Scale(scale::Options),
    /// Measure scheduling decisions per second at 5,000 nodes, without a server
    Scheduler,
    /// Measure a one-node cluster: time to Ready, memory, and time from `kubectl apply` to Running
    Cluster,
}

fn main() -> Result<()> {
    let Some(benchmark) = Arguments::parse().benchmark else {
        store::run(&store::Options { quick: true, ..store::Options::default() })?;
        return run_cluster();
    };
    match benchmark {
        Benchmark::Store(mut options) => {
            if !options.quick && options.only.is_none() && options.stock.is_none() && !options.tls {
                options.write_to = Some("docs/reference/benchmarks.md".into());
            }
            store::run(&options)
        }
        Benchmark::Api(mut options) => {
            if !options.quick && options.only.is_none() {
                options.write_to = Some("docs/reference/benchmarks-api.md".into());
            }
            api::run(&options)
        }
        Benchmark::History(options) => history::run(&options),
        Benchmark::Scale(options) => scale::run(&options),
        Benchmark::StoreFloor(options) => store::floor::serve(&options),
        Benchmark::Layouts => store::layouts::run(),
        Benchmark::Node(options) => node::run(&options),
        Benchmark::Controllers(options) => controllers::run(&options),
        Benchmark::Proxy(options) => proxy::run(&options),
        Benchmark::Sandbox => sandbox::run(),
        Benchmark::Scheduler => scheduler::run(),
        Benchmark::Cluster => run_cluster(),
    }
}

fn run_cluster() -> Result<()> {
    println!("machine: {}", usage::describe());
    cluster::run()
}
