//! Starts the parts of this process as their dependencies become ready, and runs them until the process must end.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use balsa_client::Client;
use balsa_controllers::manager::run_controllers;
use balsa_scheduler::run_scheduler;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::keeper::Keeper;
use super::parts::Parts;
use super::{cluster_dns, flags, ingress, local_storage, member, node_process};
use crate::cluster::machines::{ClusterSettings, State};
use crate::cluster::service::Service;
use crate::cluster::settings::{KUBELET_PORT, Settings};
use crate::host::part::Part;
use crate::host::retry::until_done;

/// Returns when all parts have stopped, and says whether a duty wants a restart.
pub async fn run(settings: Arc<Settings>, started: Instant, shutdown: CancellationToken) -> Result<bool> {
    let mut parts = Parts::new(started)?;
    let (up, is_up) = watch::channel(false);
    let restart = CancellationToken::new();
    if settings.runs(Part::Keeper) {
        let keeper = Keeper { settings: settings.clone(), is_up, restart: restart.clone() };
        parts.start(Part::Keeper, |_, token| keeper.run(token));
    }
    let serve = async {
        start(&settings, &mut parts).await?;
        crate::machine::vip::until_it_answers(&settings).await;
        announce(&settings, started);
        up.send_replace(true);
        Err(parts.first_failure().await)
    };
    let removal = State::wait_for(&settings.layout, |state| state.is_removed);
    let outcome = tokio::select! {
        biased;
        () = shutdown.cancelled() => Ok(false),
        () = restart.cancelled() => Ok(true),
        failure = serve => failure,
        removed = removal, if !settings.runs(Part::Keeper) => removed.and_then(|state| Err(state.removal())),
    };
    if settings.runs(Part::NodeAgent) {
        println!("stopping; containers go on running (balsa down ends them)");
    }
    parts.stop().await;
    Ok(outcome? && !shutdown.is_cancelled())
}

async fn start(settings: &Arc<Settings>, parts: &mut Parts) -> Result<()> {
    let place = &settings.state.place;
    // The container runtime takes as long as the store and the apiserver together, so the node starts first.
    if settings.runs(Part::NodeAgent) {
        let config = flags::nodeagent(settings)?;
        crate::host::presence::if_found(tokio::fs::remove_file(settings.layout.node_down_file()).await)?;
        crate::cluster::addons::usual_paths::create(settings);
        if settings.runs(Part::Store) || settings.runs(Part::Apiserver) {
            parts.start(Part::NodeAgent, |ready, token| {
                node_process::supervise(settings.clone(), ready, token)
            });
        } else {
            if settings.state.cluster.exposes_metrics {
                balsa_base::task::spawn(balsa_network::metrics_port::serve(place.address));
            }
            parts.start(Part::NodeAgent, |ready, token| balsa_nodeagent::run::run_node(config, ready, token));
        }
    }
    if settings.runs(Part::Store) {
        parts.start(Part::Store, |ready, token| member::run(Settings::clone(settings), ready, token));
    }
    parts.wait(Part::Store, &settings.store_place().store_url()).await?;
    if settings.runs(Part::Apiserver) {
        parts.start(Part::Apiserver, |ready, token| run_apiserver(settings.clone(), ready, token));
    }
    parts.wait(Part::Apiserver, &place.on_loopback().apiserver_url()).await?;
    start_controllers(settings, parts)?;
    for part in [Part::Cloud, Part::Controllers, Part::Scheduler, Part::Ingress] {
        parts.wait(part, "").await?;
    }
    // The node agent is ready when its Node is.
    parts.wait(Part::NodeAgent, &place.url(KUBELET_PORT)).await
}

fn start_controllers(settings: &Settings, parts: &mut Parts) -> Result<()> {
    if settings.runs(Part::Controllers) {
        let config = flags::controllers(settings)?;
        parts.start(Part::Controllers, |ready, token| run_controllers(config, ready, token));
    }
    if settings.runs(Part::Scheduler) {
        let config = flags::scheduler(settings)?;
        parts.start(Part::Scheduler, |ready, token| run_scheduler(config, ready, token));
    }
    if settings.runs(Part::Ingress) {
        let args = flags::ingress(settings)?;
        parts.start(Part::Ingress, |ready, token| balsa_ingress::run(args, ready, token));
    }
    if settings.runs(Part::Cloud) {
        let config = flags::cloud_controllers(settings)?;
        parts.start(Part::Cloud, |ready, token| run_controllers(config, ready, token));
    }
    Ok(())
}

/// Runs the apiserver with the machine service in it. `ready` fires when the cluster's first objects exist too.
async fn run_apiserver(
    settings: Arc<Settings>,
    ready: oneshot::Sender<()>,
    stop: CancellationToken,
) -> Result<()> {
    let service = Service::new(settings.clone(), super::shared_config::check)?;
    let mut config = flags::apiserver(&settings)?;
    let (endpoints, followed) = watch::channel(config.etcd.servers.clone());
    config.etcd_servers = (!settings.args.overrides(Part::Apiserver, "etcd-servers")).then_some(followed);
    config.extension = Some(service.clone());
    let (serving, is_serving) = oneshot::channel();
    let furnish = Box::pin(create_first_objects(&service.records.api, &settings.state.cluster, ready));
    let work = async {
        if is_serving.await.is_ok() {
            let chaos = super::chaos::strike_clients(&settings, service.client_faults.clone());
            tokio::try_join!(async { Ok(tokio::join!(furnish, service.run())) }, chaos)?;
        }
        Ok(())
    };
    let beside = async { tokio::try_join!(work, service.follow_store(&endpoints)) };
    tokio::select! {
        ended = balsa_apiserver::run_apiserver(config, Default::default(), serving, stop.clone()) => Ok(ended?),
        Some(Err(error)) = stop.run_until_cancelled(beside) => Err(error),
    }
}

async fn create_first_objects(api: &Client, cluster: &ClusterSettings, ready: oneshot::Sender<()>) {
    until_done("the Service kube-dns", || cluster_dns::ensure(api, cluster.dns_address())).await;
    if cluster.local_storage {
        local_storage::ensure(api).await;
    }
    let lacks_ingress = cluster.ingress && ingress::ensure(api).await.is_err();
    // The receiver is gone only during shutdown.
    let _ = ready.send(());
    // The webhook that must admit the objects may be a pod that has yet to start.
    if lacks_ingress {
        until_done("the class and rights of the ingress controller", || ingress::ensure(api)).await;
    }
    if cluster.metrics_api {
        until_done("the role for the Metrics API", || super::metrics_api::ensure(api)).await;
    }
}

fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|character| character.is_alphanumeric() || "/._-".contains(character));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

fn announce(settings: &Settings, started: Instant) {
    crate::host::systemd::ready();
    let (seconds, identity) = (started.elapsed().as_secs_f64(), &settings.state.identity);
    if !settings.args.only.is_empty() {
        println!("this process is up after {seconds:.2} s");
    } else if identity.role.is_control_plane() {
        println!("the cluster is up after {seconds:.2} s; use it with");
        println!("  export KUBECONFIG={}", shell_word(&settings.layout.kubeconfig().to_string_lossy()));
    } else {
        println!("the {} {} is up after {seconds:.2} s", identity.role, identity.name);
    }
    if settings.runs(Part::NodeAgent) && !settings.state.cluster.pod_network.is_own() {
        println!("the pod network is external: nodes are Ready only after its manifest is applied");
    }
}
