//! Gives the chaos controller the cluster's machines and its store.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_experiments::controller::{self, Machine, Voter};
use balsa_wire::etcd::etcdserverpb::MoveLeaderRequest;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use futures::future::BoxFuture;

use crate::cluster::machines::store_client::plain;
use crate::cluster::machines::{Record, Records, State, StoreClient};
use crate::cluster::settings::Settings;
use crate::cluster::status::facts::{Health, Kind, Member};
use crate::cluster::status::members;

/// A member that is silent for this long counts as down.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Site {
    pub records: Records,
    pub settings: Arc<Settings>,
}

impl controller::Site for Site {
    fn machines(&self) -> BoxFuture<'_, Result<Vec<Machine>>> {
        let machine = |Record { identity, place, .. }| Machine {
            name: identity.name,
            uid: identity.uid,
            addresses: [place.address].into_iter().chain(place.second_address).map(Into::into).collect(),
            labels: Default::default(),
            has_node: identity.role.has_node(),
            has_api_server: identity.role.is_control_plane(),
            store_client_port: place.store_client_port,
            store_peer_port: place.store_peer_port,
        };
        Box::pin(async move { Ok(self.records.list().await?.into_iter().map(machine).collect()) })
    }

    fn voters(&self) -> BoxFuture<'_, Result<Vec<Voter>>> {
        let voter = |Member { name, id, url, kind, health, .. }| {
            let id = u64::from_str_radix(&id, 16).context("the store does not list its members")?;
            Ok(Voter { name, id, url, is_leader: kind == Kind::Leader, is_up: health == Health::Up })
        };
        Box::pin(async move {
            let listed = members::collect(&self.store()?, ANSWER_TIMEOUT).await.members;
            listed.into_iter().filter(|member| member.kind != Kind::Learner).map(voter).collect()
        })
    }

    fn move_leader(&self, leader_url: String, target_id: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            MaintenanceClient::new(self.store()?.channel(&leader_url)?)
                .move_leader(MoveLeaderRequest { target_id })
                .await
                .map(drop)
                .map_err(plain)
        })
    }
}

impl Site {
    fn store(&self) -> Result<StoreClient> {
        Ok(StoreClient::new(&self.settings.layout, &State::load(&self.settings.layout)?))
    }
}
