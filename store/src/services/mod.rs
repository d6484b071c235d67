//! Implements the gRPC services of the client port, one per file.

mod admin;
mod archive;
pub mod auth;
mod batch;
pub mod cluster;
pub mod election;
pub mod health;
pub mod history;
pub mod kv;
pub mod lease;
pub mod lock;
pub mod lock_queue;
pub mod maintenance;
pub mod peer;
pub mod range_bytes;
pub mod range_stream;
pub mod router;
pub mod snapshot;
mod unary;
pub mod watch;

use balsa_wire::archive::archive_server::ArchiveServer;
use balsa_wire::etcd::etcdserverpb::auth_server::AuthServer;
use balsa_wire::etcd::etcdserverpb::cluster_server::ClusterServer;
use balsa_wire::etcd::etcdserverpb::kv_server::KvServer;
use balsa_wire::etcd::etcdserverpb::lease_server::LeaseServer;
use balsa_wire::etcd::etcdserverpb::maintenance_server::MaintenanceServer;
use balsa_wire::etcd::etcdserverpb::watch_server::WatchServer;
use balsa_wire::etcd::v3electionpb::election_server::ElectionServer;
use balsa_wire::etcd::v3lockpb::lock_server::LockServer;
use balsa_wire::health::health_server::HealthServer;
use balsa_wire::store::batch_server::BatchServer;
use balsa_wire::store::history_server::HistoryServer;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tonic::codec::CompressionEncoding::Gzip;
use tonic::service::Routes;

use self::kv::KvService;
use self::range_bytes::{RangeBytes, WithRange};
use self::router::Router;
use crate::authorizer::Authorizer;
use crate::consensus::snapshot::SnapshotRoot;
use crate::context::MemberContext;
use crate::leader_leases::LeaderLeases;
use crate::limits::GRPC_OVERHEAD_BYTES;
use crate::maintenance::defragment::Defragmenter;
use crate::maintenance::quota::Quota;
use crate::membership::LeaderMembers;
use crate::protocol::admin_server::AdminServer;
use crate::watch::WatchHub;

/// The result of a gRPC method.
type Answer<T> = Result<tonic::Response<T>, tonic::Status>;

/// The handles and settings that all services share.
#[derive(Clone)]
pub struct Shared {
    pub context: MemberContext,
    pub hub: WatchHub,
    pub leases: LeaderLeases,
    pub members: LeaderMembers,
    pub snapshots: SnapshotRoot,
    pub quota: Quota,
    pub defragmenter: Defragmenter,
    pub authorizer: Authorizer,
    pub is_witness: bool,
    pub data_dir: PathBuf,
    pub bcrypt_cost: u32,
    pub max_request_bytes: usize,
    pub max_txn_ops: usize,
    pub election_timeout: Duration,
    pub watch_progress_interval: Duration,
    pub shutdown: CancellationToken,
}

/// All services of the client port.
pub type Services = Router<WithRange<KvServer<KvService>>>;

pub fn services(shared: &Shared) -> Services {
    let recv_bytes = shared.max_request_bytes.saturating_add(GRPC_OVERHEAD_BYTES);
    // etcd sets no bound on what it sends but that of the wire.
    let send_bytes = i32::MAX as usize;
    let kv = Arc::new(KvService::new(shared));
    let ranges = RangeBytes { kv: kv.clone(), recv_bytes, send_bytes };
    let batch = BatchServer::from_arc(kv.clone()).max_encoding_message_size(send_bytes);
    let kv = KvServer::from_arc(kv);
    let watch = WatchServer::new(watch::WatchService::new(shared));
    let lease = LeaseServer::new(lease::LeaseService::new(shared));
    let cluster = ClusterServer::new(cluster::ClusterService::new(shared));
    let maintenance = MaintenanceServer::new(maintenance::MaintenanceService::new(shared));
    let history = HistoryServer::new(history::HistoryService::new(shared));
    let archive = ArchiveServer::new(archive::ArchiveService::new(shared));
    let auth = AuthServer::new(auth::AuthService::new(shared));
    let lock = LockServer::new(lock::LockService::new(shared));
    let election = ElectionServer::new(election::ElectionService::new(shared));
    let health = HealthServer::new(health::HealthService::new(shared));
    let kv = kv.max_decoding_message_size(recv_bytes).max_encoding_message_size(send_bytes);
    let watch = watch.max_decoding_message_size(recv_bytes).max_encoding_message_size(send_bytes);
    // Requests may be compressed. Answers never are, which every client accepts.
    let kv = kv.accept_compressed(Gzip);
    let others = Routes::new(watch.accept_compressed(Gzip))
        .add_service(lease.max_encoding_message_size(send_bytes).accept_compressed(Gzip))
        .add_service(batch.accept_compressed(Gzip))
        .add_service(cluster.accept_compressed(Gzip))
        .add_service(maintenance.accept_compressed(Gzip))
        .add_service(auth.accept_compressed(Gzip))
        .add_service(history.accept_compressed(Gzip))
        .add_service(archive.accept_compressed(Gzip))
        .add_service(AdminServer::new(admin::AdminService::new(shared)))
        .add_service(lock.accept_compressed(Gzip))
        .add_service(election.accept_compressed(Gzip))
        .add_service(health.accept_compressed(Gzip));
    Router { first: ranges.before(kv), others }
}
