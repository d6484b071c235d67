//! Builds a test server whose store never responds, so its cache stays empty.

use balsa_kinds::kinds;
use clap::Parser;

use crate::Args;
use crate::audit::Auditor;
use crate::cache::Cache;
use crate::pipeline::SharedApi;
use crate::storage::Store;

#[derive(Parser)]
pub struct Cli {
    #[command(flatten)]
    pub args: Args,
}

/// Its certificates are made in `directory`.
pub fn api(directory: &std::path::Path) -> SharedApi {
    build(directory, None)
}

/// The same on a store that responds. Its cache stays empty until the test runs a reflector.
pub fn api_on(directory: &std::path::Path, store: Store) -> SharedApi {
    build(directory, Some(store))
}

fn build(directory: &std::path::Path, given: Option<Store>) -> SharedApi {
    let store =
        std::net::TcpListener::bind("127.0.0.1:0").expect("a port").local_addr().expect("its address");
    let words = [
        "apiserver".to_owned(),
        format!("--etcd-servers=http://{store}"),
        "--bind-address=127.0.0.1".to_owned(),
        format!("--cert-dir={}", directory.display()),
    ];
    let config = Cli::parse_from(words).args.load_direct().expect("a configuration");
    let store = given.unwrap_or_else(|| Store::connect(&config.etcd).expect("an address"));
    crate::run::api(
        config,
        Auditor::default(),
        store,
        Cache::with_overrides(kinds::all(), &[]),
        &Default::default(),
    )
    .expect("a server")
    .0
}
