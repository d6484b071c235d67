//! `balsa restore --rehearse` restores a backup in a sandbox, and lists every resource through an API server.
//!
//! No controller and no pod runs. The machine's own data is only read.

use std::net::{Ipv4Addr, Ipv6Addr};

use anyhow::{Result, ensure};
use balsa_client::ListOptions;
use balsa_network::dual_stack::PerFamily;

use super::former::Former;
use super::plan::Plan;
use super::sandbox::{Sandbox, with_server};
use super::{Args, files, read_backup};
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::machines::{Admin, certificates};
use crate::cluster::settings::{self, Settings};
use crate::host::layout::Layout;
use crate::machine::up::flags;

/// The components' flags that decide how the data is read. Others could name the running machine's store or logs.
pub const READING_FLAGS: [&str; 5] =
    ["encryption-provider-config", "etcd-prefix", "feature-gates", "runtime-config", "quota-backend-bytes"];

pub async fn run(args: Args, layout: &Layout) -> Result<()> {
    let sandbox = Sandbox::create(layout)?;
    let former = Former::read(layout)?;
    let backup = read_backup(&args.file, &args.identity, &args.up, &former).await?;
    println!("rehearsing {backup}");
    // A backup must suffice on a new machine. A plain snapshot needs the keys and settings of this one.
    let (has_ipv6, former) = match &backup.manifest {
        Some(manifest) => (manifest.cluster.has_ipv6(), Former::default()),
        None => (former.state.as_ref().is_some_and(|state| state.cluster.has_ipv6()), former),
    };
    let mut plan = Plan::make(backup, former, confined(args.up, has_ipv6), layout.clone(), args.loss)?;
    let Settings { layout, state, .. } = &mut plan.settings;
    layout.data_dir.clone_from(&sandbox.dir);
    (state.is_open, state.cluster.exposes_metrics) = (false, false);
    files::write(&plan)?;
    let mut shared = SharedConfig::load(&plan.settings.layout)?;
    shared
        .flags
        .retain(|name, _| name.strip_prefix("apiserver.").is_some_and(|name| READING_FLAGS.contains(&name)));
    shared.prepare_start(&plan.settings.layout)?;
    plan.settings.args.shared = shared;
    let objects = sandbox.run(async || serve_and_read(&plan.settings).await)?;
    println!("the rehearsal passed: {objects} objects were read, and the restored copy is deleted");
    Ok(())
}

fn confined(mut args: settings::Args, has_ipv6: bool) -> settings::Args {
    for flags in [&mut args.store_arg, &mut args.apiserver_arg] {
        flags.retain(|flag| {
            flag.trim_start_matches('-').split('=').next().is_some_and(|name| READING_FLAGS.contains(&name))
        });
    }
    // The API server only advertises these documentation addresses.
    let secondary = has_ipv6.then(|| Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into());
    args.node_ip = Some(PerFamily { primary: Ipv4Addr::new(192, 0, 2, 1).into(), secondary });
    args.backup = Default::default();
    args.cluster.forget_etcd();
    args
}

async fn serve_and_read(settings: &Settings) -> Result<usize> {
    certificates::sign_own(&settings.layout)?;
    certificates::write_kubeconfigs(&settings.layout)?;
    let (store, apiserver) = (flags::store(settings)?, flags::apiserver(settings)?);
    let start_apiserver =
        |ready, stop| balsa_apiserver::run_apiserver(apiserver, Default::default(), ready, stop);
    let read = with_server("the API server", start_apiserver, read_all(&settings.layout));
    with_server(
        "the store",
        |ready, stop| {
            balsa_store::run::run_member(balsa_store::config::Settings::new(store.config), ready, stop)
        },
        read,
    )
    .await
}

/// Returns the number of objects.
async fn read_all(layout: &Layout) -> Result<usize> {
    let api = Admin::open(&layout.data_dir)?.api;
    let (mut objects, mut failures) = (0, Vec::new());
    for kind in api.discover().await?.iter().filter(|kind| kind.verbs.iter().any(|verb| verb == "watch")) {
        let name = format!("{}.{}", kind.resource, kind.group);
        let name = name.trim_end_matches('.');
        match api.list_metadata(kind, "", &ListOptions::default()).await {
            Ok(listed) if listed.items.is_empty() => {}
            Ok(listed) => {
                println!("{:>8} {name}", listed.items.len());
                objects += listed.items.len();
            }
            Err(error) if error.to_string().contains("conversion webhook") => {
                println!(" skipped {name}: its conversion webhook does not run in a rehearsal");
            }
            Err(error) => failures.push(format!("{name}: {error}")),
        }
    }
    ensure!(
        failures.is_empty(),
        "the restored cluster cannot read all objects; if they are encrypted, give --apiserver-arg encryption-provider-config=FILE\n  {}",
        failures.join("\n  ")
    );
    Ok(objects)
}
