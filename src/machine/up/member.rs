//! The life of this machine's store member. Each step uses etcd's RPCs alone, and can be repeated after a crash.
//!
//! ```text
//! first machine:   on loopback ──a token asks for more──► on its address ─┐
//! joined machine:  added as a learner ──has caught up──► voter ───────────┴──--external-store──► gone
//! ```

use std::os::unix::fs::DirBuilderExt;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_store::config::parse_urls;
use balsa_store::membership::id_file;
use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::{Member, MemberAddRequest, MemberPromoteRequest};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::flags;
use crate::cluster::machines::store_client::{plain, serving_urls};
use crate::cluster::machines::{Role, State, StoreClient, protocol, set_aside};
use crate::cluster::settings::Settings;
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::host::presence::exists;
use crate::host::retry::until_done;
use crate::machine::sync;

/// The store can grow without the API, so a silent API only delays it by this much.
const VIEW_TIMEOUT: Duration = Duration::from_secs(5);

/// `ready` fires when the member votes.
pub async fn run(mut settings: Settings, ready: oneshot::Sender<()>, stop: CancellationToken) -> Result<()> {
    let Some(entered) = stop.run_until_cancelled(enter(&settings)).await else { return Ok(()) };
    entered?;
    let until_opened = async {
        if !settings.state.is_voter {
            become_voter(&settings.layout).await?;
        }
        // The receiver is gone only during shutdown.
        let _ = ready.send(());
        if settings.state.is_open {
            return std::future::pending().await;
        }
        State::wait_for(&settings.layout, |state| state.is_open).await.map(drop)
    };
    if serve(&settings, &stop, until_opened).await? == Ending::Done {
        settings.state.is_open = true;
        println!("the store now listens for peers at {}", settings.state.place.peer_url());
        serve(&settings, &stop, std::future::pending()).await?;
    }
    if stop.is_cancelled() { Ok(()) } else { Err(settings.state.removal()) }
}

/// Gives up the member. It runs meanwhile, because the others may need its vote for the removal.
pub async fn leave(settings: &mut Settings, stop: &CancellationToken) -> Result<()> {
    let layout = &settings.layout;
    if has_data(layout)? && serve(settings, stop, remove_self(layout)).await? == Ending::Stopped {
        return Ok(());
    }
    set_aside::store(layout)?;
    settings.state = State::change(layout, |state| state.identity.role = Role::ExternalControlPlane)?;
    println!("this machine has left the store, and uses {}", settings.state.store_endpoints().join(", "));
    Ok(())
}

#[derive(PartialEq)]
enum Ending {
    Done,
    Stopped,
    Removed,
}

/// Runs the member, starts `work` once it serves, and stops it cleanly when `work` ends.
async fn serve(
    settings: &Settings,
    stop: &CancellationToken,
    work: impl Future<Output = Result<()>>,
) -> Result<Ending> {
    let (ready, is_ready) = oneshot::channel();
    let token = stop.child_token();
    let mut member = balsa_store::run::run_member(flags::store(settings)?, ready, token.clone());
    let work = async {
        is_ready.await.ok()?;
        Some(work.await)
    };
    tokio::select! {
        ended = &mut member => {
            if let Err(error) = ended {
                return Err(quarantine_error(settings).unwrap_or_else(|| error.into()));
            }
            Ok(if stop.is_cancelled() { Ending::Stopped } else { Ending::Removed })
        }
        Some(done) = work => {
            token.cancel();
            member.await?;
            done.map(|()| Ending::Done)
        }
    }
}

/// The store's own error names the commands for a standalone member, which do not apply to a machine.
fn quarantine_error(Settings { layout, state, .. }: &Settings) -> Option<anyhow::Error> {
    let cause = balsa_store::repair::quarantine_cause(&layout.store_dir()).ok()??;
    let name = &state.identity.name;
    Some(anyhow!(
        "this machine's store member is quarantined, because {cause}: run balsa node remove {name} on a control plane and join again, or balsa recover on the member with the data to keep if the store has no majority"
    ))
}

fn has_data(layout: &Layout) -> Result<bool> {
    Ok(exists(&layout.member_dir().join(id_file::FILE))?
        || balsa_store::data_dir::has_log(&layout.member_dir())?)
}

/// Fails if the member cannot start, and no other machine can help it. It changes nothing.
pub fn check(settings: &Settings) -> Result<()> {
    needs_others(settings)?;
    quarantine_error(settings).filter(|_| settings.state.is_sole()).map_or(Ok(()), Err)
}

/// Whether the member must first be added to the store, or repaired.
fn needs_others(Settings { layout, state, args }: &Settings) -> Result<bool> {
    let is_founding = !state.is_open && state.view.store_endpoints.is_empty();
    if is_founding || has_data(layout)? || args.overrides(Part::Store, "initial-cluster") {
        return Ok(false);
    }
    // On an empty store the node would end all of its containers.
    ensure!(
        !state.is_sole(),
        "the cluster's data is missing in {}: bring it back with balsa restore, or start anew after balsa down --wipe",
        layout.store_dir().display()
    );
    Ok(true)
}

/// Adds a new member as a learner and writes its ids. A member that found its ids through `--initial-cluster` would
/// fail when another machine joins at the same time.
async fn enter(settings: &Settings) -> Result<()> {
    let Settings { layout, state, .. } = settings;
    if !needs_others(settings)? {
        return Ok(());
    }
    let lost = || {
        let (folder, name) = (layout.store_dir(), &state.identity.name);
        anyhow!(
            "the data of this machine's store member is missing in {}: run balsa node remove {name} on a control plane and join again, or balsa recover on a surviving member if the store has no majority",
            folder.display()
        )
    };
    if state.is_voter {
        return repair(settings)
            .await
            .map_err(|error| anyhow!("{}. It cannot repair itself: {error:#}", lost()));
    }
    refresh_view(settings).await?;
    let (cluster_id, member) = until_done("a place in the store", || add_learner(layout)).await;
    ensure!(member.name.is_empty(), lost());
    let folder = layout.member_dir();
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder);
    made.and_then(|()| id_file::write(&folder, (cluster_id, member.id)))
        .with_context(|| format!("write to {}", folder.display()))
}

/// The store repairs other losses itself. On an empty directory it would found a cluster, since its flags name no other member.
async fn repair(settings: &Settings) -> Result<()> {
    let mut store = flags::store(settings)?;
    ensure!(store.auto_repair, "--store-arg turns auto-repair off");
    println!(
        "the data of this machine's store member is missing, so it asks the other members for a new copy"
    );
    if let Ok((_, list)) = StoreClient::new(&settings.layout, &settings.state).connect().await {
        let urls: Vec<_> = list.members.into_iter().flat_map(|member| member.peer_ur_ls).collect();
        store.known_peers = parse_urls("peer-urls", &urls.join(","))?;
    }
    Ok(balsa_store::repair::run(&store).await?)
}

/// The machine may have been removed between its join and its first start.
async fn refresh_view(Settings { layout, state, .. }: &Settings) -> Result<()> {
    let client = protocol::client(layout)?;
    let request = protocol::SyncRequest { epoch: state.cluster.epoch, report: None, known: None };
    match tokio::time::timeout(
        VIEW_TIMEOUT,
        protocol::call::<protocol::SyncResponse>(&client, "sync", &request),
    )
    .await
    {
        Ok(Ok(response)) => sync::adopt(layout, &response.view),
        Ok(Err(error)) if error.reason() == protocol::REMOVED => Err(state.removal()),
        Ok(Err(_)) | Err(_) => Ok(()),
    }
}

/// Returns the cluster's id and the member with this machine's peer URL.
async fn add_learner(layout: &Layout) -> Result<(u64, Member)> {
    let state = State::load(layout)?;
    let (channel, list) = StoreClient::new(layout, &state).connect().await?;
    let cluster_id = list.header.context("the store names no cluster")?.cluster_id;
    let peer_ur_ls = vec![state.place.peer_url()];
    if let Some(member) = list.members.into_iter().find(|member| member.peer_ur_ls == peer_ur_ls) {
        return Ok((cluster_id, member));
    }
    let added =
        ClusterClient::new(channel).member_add(MemberAddRequest { peer_ur_ls, is_learner: true }).await;
    let added = added.map_err(|status| match balsa_store::Error::from_status(&status) {
        Some(balsa_store::Error::Unhealthy) => {
            anyhow!("a member is down (see balsa status): start it, or take it out with balsa node remove")
        }
        Some(_) | None => plain(status),
    })?;
    Ok((cluster_id, added.into_inner().member.context("the store names no new member")?))
}

async fn become_voter(layout: &Layout) -> Result<()> {
    let id = own_id(layout)?;
    let members = until_done("the promotion of this member", || promote(layout, id)).await;
    State::change(layout, |state| state.is_voter = true)?;
    if members.iter().filter(|member| !member.is_learner).count() == 2 {
        println!(
            "the store has two members now, and two are no majority when one fails: the cluster would stop."
        );
        println!(
            "  Add a third control plane, or a witness on a small machine: {}",
            Role::Witness.token_command()
        );
    }
    Ok(())
}

/// Returns all members after the promotion.
async fn promote(layout: &Layout, id: u64) -> Result<Vec<Member>> {
    let (channel, list) = StoreClient::new(layout, &State::load(layout)?).connect().await?;
    if list.members.iter().any(|member| member.id == id && !member.is_learner) {
        return Ok(list.members);
    }
    let promoted = ClusterClient::new(channel).member_promote(MemberPromoteRequest { id }).await;
    Ok(promoted.map_err(plain)?.into_inner().members)
}

async fn remove_self(layout: &Layout) -> Result<()> {
    let id = own_id(layout)?;
    let mut store = StoreClient::new(layout, &State::load(layout)?);
    let (_, mut list) = until_done("the store", || store.connect()).await;
    list.members.retain(|member| member.id != id);
    store.endpoints = serving_urls(&list.members);
    ensure!(
        !store.endpoints.is_empty(),
        "no other machine serves the store: start without --external-store, and add some with {}",
        Role::Store.token_command()
    );
    State::change(layout, |state| state.view.store_endpoints.clone_from(&store.endpoints))?;
    until_done("the removal of this member", || store.remove_member(id)).await;
    Ok(())
}

fn own_id(layout: &Layout) -> Result<u64> {
    Ok(id_file::read(&layout.member_dir())?.context("the member has no id file")?.ids.1)
}
