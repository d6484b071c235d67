//! `etcdserverpb.Maintenance`: status, alarms, hashes, snapshots, and handing over leadership.

use std::path::PathBuf;
use std::time::Instant;

use balsa_wire::etcd::etcdserverpb::alarm_request::AlarmAction;
use balsa_wire::etcd::etcdserverpb::downgrade_request::DowngradeAction;
use balsa_wire::etcd::etcdserverpb::maintenance_server::Maintenance;
use balsa_wire::etcd::etcdserverpb::{
    AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeRequest, DowngradeResponse,
    HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest, MoveLeaderResponse,
    SnapshotRequest, SnapshotResponse, StatusRequest, StatusResponse,
};
use balsa_wire::store::command::Op;
use futures::stream::BoxStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::{Answer, Shared, snapshot};
use crate::apply::Reply;
use crate::authorizer::Authorizer;
use crate::consensus::snapshot::SnapshotRoot;
use crate::context::{CLUSTER_VERSION, MemberContext};
use crate::error::Error;
use crate::host;
use crate::maintenance::defragment::Defragmenter;
use crate::maintenance::hash;
use crate::net::credentials::Credentials;
use crate::overview::{self, Overview};
use crate::snapshot_file::export::Content;
use crate::snapshot_file::history;

pub struct MaintenanceService {
    context: MemberContext,
    data_dir: PathBuf,
    authorizer: Authorizer,
    snapshots: SnapshotRoot,
    defragmenter: Defragmenter,
    shutdown: CancellationToken,
}

impl MaintenanceService {
    pub fn new(shared: &Shared) -> Self {
        let Shared { context, authorizer, snapshots, defragmenter, shutdown, .. } = shared;
        MaintenanceService {
            context: context.clone(),
            data_dir: shared.data_dir.clone(),
            authorizer: authorizer.clone(),
            snapshots: snapshots.clone(),
            defragmenter: defragmenter.clone(),
            shutdown: shutdown.clone(),
        }
    }
}

/// `3.5` or `3.5.0`, as etcd takes it.
fn is_version(text: &str) -> bool {
    let parts: Vec<&str> = text.split('.').collect();
    (2..=3).contains(&parts.len()) && parts.iter().all(|part| part.parse::<u32>().is_ok())
}

#[tonic::async_trait]
impl Maintenance for MaintenanceService {
    type SnapshotStream = BoxStream<'static, Result<SnapshotResponse, Status>>;

    async fn status(&self, request: Request<StatusRequest>) -> Answer<StatusResponse> {
        let mut response = Response::new(self.context.status());
        if overview::is_wanted(request.metadata()) {
            Overview::of(&self.context, &self.data_dir).attach(response.metadata_mut());
            overview::attach_report(&self.context, response.metadata_mut());
        }
        Ok(response)
    }

    async fn alarm(&self, request: Request<AlarmRequest>) -> Answer<AlarmResponse> {
        let credentials = Credentials::of(&request);
        let request = request.into_inner();
        let MemberContext { consensus, mvcc, .. } = &self.context;
        if request.action() == AlarmAction::Get {
            consensus.read_barrier().await?;
            let alarms = mvcc.alarms().of(request.alarm());
            return Ok(Response::new(AlarmResponse { header: Some(self.context.header()), alarms }));
        }
        match self.authorizer.propose(&credentials, Op::Alarm(request)).await? {
            Reply::Alarm(mut response) => {
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => panic!("apply answered a command with {other:?}"),
        }
    }

    async fn move_leader(&self, request: Request<MoveLeaderRequest>) -> Answer<MoveLeaderResponse> {
        let target = request.into_inner().target_id;
        let table = self.context.mvcc.members();
        if table.is_witness(target) {
            return Err(Error::WitnessTransferee.into());
        }
        // Raft may count it for a moment longer.
        if table.is_removed(target) {
            return Err(Error::BadLeaderTransferee.into());
        }
        self.context.consensus.transfer_leader(target).await?;
        Ok(Response::new(MoveLeaderResponse { header: Some(self.context.header()) }))
    }

    async fn defragment(&self, _: Request<DefragmentRequest>) -> Answer<DefragmentResponse> {
        self.context.mvcc.finish_scrub().await;
        self.defragmenter.answer(&self.context).await?;
        // etcd sends no header here.
        Ok(Response::new(DefragmentResponse { header: None }))
    }

    async fn hash(&self, _: Request<HashRequest>) -> Answer<HashResponse> {
        let mvcc = self.context.mvcc.clone();
        let began = Instant::now();
        let hash = host::spawn_blocking(move || mvcc.hash_all()).await;
        let hash = hash.unwrap_or(Err(Error::Stopped))?;
        self.context.consensus.metrics().hash_seconds.observe(began.elapsed().as_secs_f64());
        Ok(Response::new(HashResponse { header: Some(self.context.header()), hash }))
    }

    async fn hash_kv(&self, request: Request<HashKvRequest>) -> Answer<HashKvResponse> {
        Ok(Response::new(hash::answer(&self.context, request.into_inner().revision).await?))
    }

    async fn snapshot(&self, request: Request<SnapshotRequest>) -> Answer<Self::SnapshotStream> {
        let history = request.metadata().get(history::METADATA);
        let content = if history.is_some() { Content::StateAndHistory } else { Content::State };
        let snapshots =
            snapshot::messages(self.context.clone(), self.snapshots.clone(), content, self.shutdown.clone());
        let mut response = Response::<Self::SnapshotStream>::new(Box::pin(snapshots));
        if let Some(value) = history {
            response.metadata_mut().insert(history::METADATA, value.clone());
        }
        Ok(response)
    }

    /// The storage has one version, which no older release reads: nothing can be downgraded to, no job ever runs, and none
    /// needs to be stopped (which stock 3.6.5 says of a cluster without a job, too).
    async fn downgrade(&self, request: Request<DowngradeRequest>) -> Answer<DowngradeResponse> {
        let request = request.into_inner();
        let action = DowngradeAction::try_from(request.action);
        match action.map_err(|_| Status::unknown("etcdserver: unknown method"))? {
            DowngradeAction::Validate | DowngradeAction::Enable if !is_version(&request.version) => {
                Err(Error::WrongDowngradeVersionFormat.into())
            }
            DowngradeAction::Validate | DowngradeAction::Enable => {
                Err(Error::InvalidDowngradeTargetVersion.into())
            }
            DowngradeAction::Cancel => {
                let version = CLUSTER_VERSION.trim_end_matches(".0").to_owned();
                Ok(Response::new(DowngradeResponse { header: Some(self.context.header()), version }))
            }
        }
    }
}
