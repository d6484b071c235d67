//! The duty that makes a control plane a candidate for `--control-plane-vip` while its API server is ready.
//!
//! `/readyz` needs a linearizable read, so a control plane that is cut off from the store's majority gives the address up.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use balsa_client::{Client, ClientConfig, Error};
use balsa_network::announce::floating::{self, Candidate, LEASE};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::State;
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::settings::Settings;

const DUTY: &str = "vip";
const CHECK_PAUSE: Duration = Duration::from_millis(300);
/// These checks of `/readyz` fail on all API servers at once, and the administrator needs the API to repair their cause.
const SKIPPED_CHECKS: [(&str, &str); 2] = [("exclude", "storage-readable"), ("exclude", "kms-providers")];
const RETRY: Duration = Duration::from_secs(2);
/// Covers one election.
const FIRST_ANSWER: Duration = Duration::from_secs(5);

pub async fn run(context: DutyContext) -> Result<()> {
    let Some(vip) = context.settings.state.served_vip() else { return Ok(()) };
    let stop = CancellationToken::new();
    let _stop_with_duty = stop.clone().drop_guard();
    // On a shared runtime, a busy controller could delay the renewals until the address expires.
    let thread = balsa_base::task::spawn_blocking(move || {
        Builder::new_current_thread().enable_all().build()?.block_on(serve(&context, *vip.ip(), &stop))
    });
    thread.await?.context("serve --control-plane-vip")
}

/// Waits a limited time for the address, so that the kubeconfig works when `balsa up` prints it.
pub async fn until_it_answers(settings: &Settings) {
    let Some(vip) = settings.state.served_vip().filter(|_| settings.args.only.is_empty()) else { return };
    let connect = async {
        while !matches!(timeout(CHECK_PAUSE, TcpStream::connect(vip)).await, Ok(Ok(_))) {
            sleep(CHECK_PAUSE).await;
        }
    };
    if timeout(FIRST_ANSWER, connect).await.is_err() {
        tracing::warn!(
            "--control-plane-vip {vip} does not answer: check that no other host uses the address, and see balsa status"
        );
    }
}

/// Removes the address that a killed `balsa up` may have left.
pub async fn remove(state: Option<&State>) -> Result<()> {
    let Some(vip) = state.and_then(|state| state.cluster.control_plane_vip) else { return Ok(()) };
    floating::remove(*vip.ip()).await.context("remove the address of --control-plane-vip")
}

/// Fails if this machine cannot serve the address, or another host answers for it.
pub fn check_unused(address: Ipv4Addr) -> Result<()> {
    let probe = async { Candidate::open(address)?.other_holder().await };
    let holder = tokio::task::block_in_place(|| Handle::current().block_on(probe));
    match holder.with_context(|| format!("--control-plane-vip {address}"))? {
        None => Ok(()),
        Some(mac) => bail!(
            "--control-plane-vip {address} is in use by the host {mac}: stop that host, or choose another address"
        ),
    }
}

async fn serve(context: &DutyContext, address: Ipv4Addr, stop: &CancellationToken) -> Result<()> {
    let kubeconfig = context.settings.layout.component_kubeconfig(ADMIN);
    let own_apiserver = Client::new(ClientConfig::from_kubeconfig(&kubeconfig, "balsa-vip")?)?;
    let (health, healthy_at) = watch::channel(None);
    let attempt = || async {
        let candidate = Candidate::open(address)?;
        context.set_problem(DUTY, None);
        candidate.run(&healthy_at, stop).await
    };
    let attempts = async {
        while let Err(error) = attempt().await {
            context.set_problem(DUTY, Some(format!("cannot serve --control-plane-vip {address}: {error}")));
            if stop.run_until_cancelled(sleep(RETRY)).await.is_none() {
                break;
            }
        }
    };
    tokio::select! {
        () = attempts => Ok(()),
        never = check_health(&own_apiserver, &health) => match never {},
    }
}

async fn check_health(apiserver: &Client, health: &watch::Sender<Option<Instant>>) -> Infallible {
    loop {
        // A ready server answers "ok", which is not JSON.
        if let Ok(Ok(_) | Err(Error::Decode { .. })) =
            timeout(LEASE, apiserver.get_path(&["readyz"], &SKIPPED_CHECKS)).await
        {
            health.send_replace(Some(Instant::now()));
        }
        sleep(CHECK_PAUSE).await;
    }
}
