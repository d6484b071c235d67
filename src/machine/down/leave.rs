//! Takes this machine's member out of the store before its data is deleted.
//!
//! This happens while the member still runs: of two voters, the other alone could remove nothing.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_store::membership::id_file;

use crate::cluster::machines::restore_stage::Stage;
use crate::cluster::machines::{State, StoreClient};
use crate::cluster::operation_lock::ClusterLock;
use crate::cluster::status::facts::Health;
use crate::cluster::status::survey::{self, PATIENCE};
use crate::cluster::status::voters::check_remaining_voters;
use crate::host::layout::Layout;
use crate::host::retry::retry;

/// Outlasts an election, and the time for which the store distrusts a member that has just started.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Succeeds when no other machine depends on this member's vote.
pub async fn run(layout: &Layout) -> Result<()> {
    let Some((_, id)) = id_file::read(&layout.member_dir())?.map(|found| found.ids) else { return Ok(()) };
    let Some(state) = State::find(layout)?.filter(may_have_peers) else { return Ok(()) };
    let store = StoreClient::new(layout, &state);
    let members = match retry(PATIENCE, async || store.connect().await).await {
        Ok((_, list)) => list.members,
        // The store was opened for a machine that never came.
        Err(_) if state.is_sole() && !state.view.store_endpoints.is_empty() => return Ok(()),
        Err(error) => return Err(error),
    };
    // A replacement may have taken this machine's name, so only the id counts.
    let is_listed = members.iter().any(|member| member.id == id);
    let is_last = members.iter().all(|member| member.id == id || member.is_learner);
    if !is_listed || (is_last && !others_serve(layout, &state).await?) {
        return Ok(());
    }
    ClusterLock::hold(&store, "balsa down --wipe", async |lock| {
        let (facts, name) = (survey::collect(layout, PATIENCE).await?, &state.identity.name);
        ensure!(!facts.lacks_majority(), "the store has no majority");
        check_remaining_voters(&facts, name)?;
        let others =
            facts.own_members().iter().filter(|other| other.name != *name && other.health == Health::Up);
        let others = StoreClient {
            endpoints: others.filter_map(|other| other.url.clone()).collect(),
            ..store.clone()
        };
        lock.confirm().await?;
        retry(REMOVAL_TIMEOUT, async || others.remove_member(id).await).await?;
        println!("{name} has left the store");
        Ok(())
    })
    .await
}

fn may_have_peers(state: &State) -> bool {
    let is_out = state.is_removed || matches!(state.restore, Some(Stage::Superseded { .. }));
    state.identity.role.has_member() && state.is_open && !is_out
}

/// Whether the API server of another machine still uses the store.
async fn others_serve(layout: &Layout, state: &State) -> Result<bool> {
    let own = state.place.on_loopback().apiserver_url();
    let servers = survey::collect(layout, PATIENCE).await?.apiservers;
    Ok(servers.iter().any(|server| server.url != own && server.error.is_none()))
}
