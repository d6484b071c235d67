//! Reports the version, role and lag of each member, for which etcd's API has no fields.
//!
//! A client asks for the overview in the metadata of `Maintenance.Status`, and gets it as JSON in the metadata of the answer.
//! An etcd or an older Balsa ignores the question. The call needs no majority.

use std::path::Path;

use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{StatusRequest, StatusResponse};
use balsa_wire::store::MemberRecord;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tonic::client::GrpcService;
use tonic::codegen::StdError;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Status};

use crate::cluster::{level, witness};
use crate::consensus::PeerView;
use crate::context::MemberContext;
use crate::maintenance::archive_trimmer::wanted_free;
use crate::maintenance::slowness;
use crate::membership::level_hold;

const KEY: &str = "balsa-overview-bin";
const DAMAGE_KEY: &str = "balsa-damage-bin";
const ARCHIVE_BYTES_KEY: &str = "balsa-archive-bytes";
const FREE_BYTES_KEY: &str = "balsa-free-bytes";
const WANTED_BYTES_KEY: &str = "balsa-wanted-free-bytes";
const SLOW_KEY: &str = "balsa-slow-bin";

/// The cluster as one member sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    /// The level in force: a program of a lower level cannot take part.
    pub cluster_level: u32,
    /// The level of the answering member's program.
    pub program_level: u32,
    /// Whether the answering member keeps the cluster's level from rising.
    pub holds_level: bool,
    pub members: Vec<MemberOverview>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberOverview {
    pub id: u64,
    /// Its `--name`; empty until an added member has started.
    pub name: String,
    pub is_learner: bool,
    pub is_witness: bool,
    /// The level that it published: its program's, or the level in force while it holds that.
    pub level: u32,
    /// Entries of the leader's log that it has not confirmed. Only the leader knows this.
    pub lag_entries: Option<u64>,
    /// Whether it answered within the last election timeout. Only the leader knows this.
    pub is_heard: Option<bool>,
}

/// A member's status, and its overview if its program has one.
pub async fn ask<T>(client: &mut MaintenanceClient<T>) -> Result<(StatusResponse, Option<Overview>), Status>
where
    T: GrpcService<tonic::body::Body>,
    T::ResponseBody: http_body::Body<Data = Bytes> + Send + 'static,
    <T::ResponseBody as http_body::Body>::Error: Into<StdError> + Send,
{
    let Report { status, overview, .. } = report(client).await?;
    Ok((status, overview))
}

/// All that a member says about itself.
#[doc(hidden)]
pub struct Report {
    pub status: StatusResponse,
    pub overview: Option<Overview>,
    /// Describes its disk and each of its peers that stay slow.
    pub slow: Vec<String>,
    /// Describes the damage that its last scrub found.
    pub damage: Option<String>,
    /// The size of its archive on disk.
    pub archive_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// With less free space than this, the member drops history.
    pub wanted_free_bytes: Option<u64>,
}

#[doc(hidden)]
pub async fn report<T>(client: &mut MaintenanceClient<T>) -> Result<Report, Status>
where
    T: GrpcService<tonic::body::Body>,
    T::ResponseBody: http_body::Body<Data = Bytes> + Send + 'static,
    <T::ResponseBody as http_body::Body>::Error: Into<StdError> + Send,
{
    let mut request = Request::new(StatusRequest {});
    request.metadata_mut().insert_bin(KEY, MetadataValue::from_bytes(b"1"));
    let response = client.status(request).await?;
    let json = response.metadata().get_bin(KEY).and_then(|value| value.to_bytes().ok());
    let overview = json.and_then(|json| serde_json::from_slice(&json).ok());
    let texts = response.metadata().get_all_bin(SLOW_KEY).iter().filter_map(|value| value.to_bytes().ok());
    let slow = texts.map(|text| String::from_utf8_lossy(&text).into_owned()).collect();
    let damage = response.metadata().get_bin(DAMAGE_KEY).and_then(|value| value.to_bytes().ok());
    let damage = damage.map(|text| String::from_utf8_lossy(&text).into_owned());
    let number = |key| response.metadata().get(key)?.to_str().ok()?.parse().ok();
    let [archive_bytes, free_bytes, wanted_free_bytes] =
        [ARCHIVE_BYTES_KEY, FREE_BYTES_KEY, WANTED_BYTES_KEY].map(number);
    Ok(Report {
        status: response.into_inner(),
        overview,
        slow,
        damage,
        archive_bytes,
        free_bytes,
        wanted_free_bytes,
    })
}

pub(crate) fn attach_report(context: &MemberContext, response: &mut MetadataMap) {
    if let Some(damage) = &context.mvcc.scrubs().borrow().damage {
        response.insert_bin(DAMAGE_KEY, MetadataValue::from_bytes(damage.as_bytes()));
    }
    if let Some(disk) = context.mvcc.version().backend.disk_usage() {
        response.insert(ARCHIVE_BYTES_KEY, disk.archive_bytes.into());
        response.insert(FREE_BYTES_KEY, disk.free_bytes.into());
        response.insert(WANTED_BYTES_KEY, wanted_free(&disk).into());
    }
    for slow in slowness::find(context) {
        response.append_bin(SLOW_KEY, MetadataValue::from_bytes(slow.to_string().as_bytes()));
    }
}

pub(crate) fn is_wanted(request: &MetadataMap) -> bool {
    request.get_bin(KEY).is_some()
}

impl Overview {
    pub(crate) fn of(context: &MemberContext, data_dir: &Path) -> Overview {
        let MemberContext { consensus, mvcc, member_id, .. } = context;
        let (table, last_index) = (mvcc.members(), consensus.progress().last_index);
        let leads = consensus.leadership().is_leader;
        let mut peers = consensus.peers();
        peers.insert(*member_id, PeerView { matched_index: last_index, is_heard: true });
        let member = |record: &MemberRecord| {
            let peer = peers.get(&record.member_id).filter(|_| leads);
            let witness = witness::own_name(&record.name, &record.client_urls);
            MemberOverview {
                id: record.member_id,
                name: witness.unwrap_or(&record.name).to_owned(),
                is_learner: record.is_learner,
                is_witness: witness.is_some(),
                level: record.level,
                lag_entries: peer.map(|peer| last_index.saturating_sub(peer.matched_index)),
                is_heard: peer.map(|peer| peer.is_heard),
            }
        };
        Overview {
            cluster_level: table.level(),
            program_level: level::LEVEL,
            holds_level: level_hold::is_held(data_dir),
            members: table.iter().map(member).collect(),
        }
    }

    pub(crate) fn attach(&self, response: &mut MetadataMap) {
        let json = serde_json::to_vec(self).expect("strings and numbers become JSON");
        response.insert_bin(KEY, MetadataValue::from_bytes(&json));
    }
}
