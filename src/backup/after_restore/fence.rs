//! The duty that takes a machine out of the old cluster when it was restored elsewhere.
//!
//! The old members may still have a majority, so a machine asks every apiserver that it knows for its epoch, and not
//! only the one that it uses. On a higher epoch, a worker turns to that server and restarts, which empties its caches.
//! Every other role stops until it joins again. Not promised: finding a restored machine at an unknown address.

use std::time::Duration;

use anyhow::Result;
use balsa_client::{Client, ClientConfig};

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::leaves::{APISERVER_NAME, MACHINE};
use crate::cluster::machines::protocol::{self, Lineage};
use crate::cluster::machines::restore_stage::{Stage, superseded};
use crate::cluster::machines::{State, View};
use crate::cluster::settings::Settings;
use crate::host::layout::Layout;
use crate::machine::sync;

/// A round costs each apiserver one TLS handshake and no read of the store.
const INTERVAL: Duration = Duration::from_secs(10);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

pub async fn run(context: DutyContext) -> Result<()> {
    let server = find_restored(&context).await;
    let Settings { layout, state, .. } = &*context.settings;
    if state.identity.role.is_privileged() {
        State::change(layout, |state| state.restore = Some(Stage::Superseded { by: server.url.clone() }))?;
        return Err(superseded(state, &server.url));
    }
    sync::adopt(layout, &View { epoch: server.epoch, apiservers: vec![server.url], ..View::default() })?;
    tracing::warn!("the cluster was restored from a backup: this machine restarts, and its containers go on");
    context.restart.cancel();
    Ok(())
}

/// The answer of the route `cluster`.
pub fn lineage(state: &State) -> Lineage {
    Lineage { id: state.cluster.id.clone(), epoch: state.cluster.epoch }
}

pub struct Restored {
    pub url: String,
    epoch: u64,
}

async fn find_restored(context: &DutyContext) -> Restored {
    let Settings { layout, state, .. } = &*context.settings;
    loop {
        let urls = context.view.borrow().apiservers.clone();
        if let Some(newest) = restored_among(layout, state, urls).await {
            return newest;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Asks these apiservers and the endpoint once for a higher epoch.
pub async fn restored_among(layout: &Layout, state: &State, mut urls: Vec<String>) -> Option<Restored> {
    urls.retain(|url| *url != state.place.apiserver_url());
    urls.extend(state.cluster.endpoint_url());
    let asked = urls.into_iter().map(|url| async {
        let Lineage { id, epoch } = ask(layout, &url).await.ok()?;
        (id == state.cluster.id && epoch > state.cluster.epoch).then_some(Restored { url, epoch })
    });
    futures::future::join_all(asked).await.into_iter().flatten().max_by_key(|server| server.epoch)
}

pub(super) async fn ask(layout: &Layout, url: &str) -> Result<Lineage> {
    let mut config =
        ClientConfig::from_kubeconfig(&layout.component_kubeconfig(MACHINE), "balsa-machine")?.pinned_to(url);
    // The address may have passed to a worker.
    config.tls_server_name = Some(APISERVER_NAME.into());
    Ok(tokio::time::timeout(ANSWER_TIMEOUT, protocol::call(&Client::new(config)?, "cluster", &())).await??)
}
