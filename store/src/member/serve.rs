//! A member serves its peers and its pages early, and its clients once it has found its place in the cluster.

use std::sync::Arc;

use balsa_base::task::SpawnBoxed;
use balsa_wire::store::MemberAttributes;
use balsa_wire::store::peer_server::PeerServer;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tower::Layer;

use super::{Member, StartError};
use crate::cluster::level::LEVEL;
use crate::cluster::witness;
use crate::config::Config;
use crate::consensus::peer_traffic::Inbound;
use crate::consensus::peers::StampCheck;
use crate::consensus::raft_thread::RaftThread;
use crate::consensus::tunnel::accept::TunnelService;
use crate::consensus::tunnel::offer::TunnelOffers;
use crate::context::MemberContext;
use crate::http::{GatewayLimits, NoGrpc, Pages, Port, PortRouter};
use crate::integrity::peers::CompareService;
use crate::limits::{GRPC_OVERHEAD_BYTES, MAX_FORWARDED_REPLY_BYTES, MAX_PEER_MESSAGE_BYTES};
use crate::maintenance::corruption::CorruptionChecker;
use crate::membership::Publisher;
use crate::middleware::authz::{Authz, AuthzLayer};
use crate::middleware::client_version::ClientVersion;
use crate::middleware::filter::{FilterLayer, Filtered};
use crate::middleware::learner::LearnerFilter;
use crate::middleware::need_leader::NeedLeader;
use crate::middleware::observe::{Observe, Observed};
use crate::middleware::witness::WitnessFilter;
use crate::net::listen::Listener;
use crate::net::ports::Ports;
use crate::net::tls;
use crate::protocol::compare_server::CompareServer;
use crate::protocol::forward_server::ForwardServer;
use crate::protocol::repair_server::RepairServer;
use crate::repair::service::RepairService;
use crate::services;

/// The services of the client port with all that stands before them.
pub type ClientServices = Observed<
    Filtered<
        ClientVersion,
        Filtered<WitnessFilter, Filtered<NeedLeader, Authz<Filtered<LearnerFilter, services::Services>>>>,
    >,
>;

impl Member {
    /// The services of the peer port.
    pub fn peer_routes(&self) -> Inbound<Routes> {
        let MemberContext { cluster_id, member_id, consensus, mvcc, .. } = self.shared.context.clone();
        let service = Arc::new(self.started.peer_service(self.shared.clone()));
        let forward =
            ForwardServer::from_arc(service.clone()).max_decoding_message_size(MAX_PEER_MESSAGE_BYTES);
        let compare =
            CompareService { context: self.shared.context.clone(), guard: self.started.guard().clone() };
        let server = PeerServer::from_arc(service)
            .max_decoding_message_size(MAX_PEER_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_FORWARDED_REPLY_BYTES);
        let addresses = self.started.addresses();
        let check = StampCheck { cluster_id, member_id, table: mvcc.watch_members(), consensus, addresses };
        let tunnels = TunnelService { routes: self.started.routes(), shutdown: self.core.clone() };
        let inner = Routes::new(InterceptedService::new(server, check.clone()))
            .add_service(InterceptedService::new(self.started.mark_exchange(), check.clone()))
            .add_service(InterceptedService::new(forward, check.clone()))
            .add_service(InterceptedService::new(CompareServer::new(compare), check.clone()))
            .add_service(RepairServer::new(RepairService::new(self.shared.context.clone())))
            .add_service(InterceptedService::new(tunnels, check));
        Inbound { inner, peers: self.metrics.peers.clone() }
    }

    /// Lets the other members forward requests to this one while its peer port is closed to them. Call it on the runtime that
    /// serves clients, because it opens the connections that carry their forwarded requests. `tls` is that of the peer port.
    pub fn offer_tunnels(&self, tls: Option<tls::Inbound>) {
        let offers = TunnelOffers {
            own_id: self.shared.context.member_id,
            routes: self.started.routes(),
            services: self.peer_routes(),
            tls,
            election_timeout: self.shared.election_timeout,
        };
        self.tracker.spawn_boxed(offers.run(self.tracker.clone(), self.core.clone()));
    }

    /// Serves the peer and metrics ports before clients are served. The other members need this one, and an operator must be
    /// able to see why a member is stuck.
    pub fn serve_early(&self, ports: &mut Ports, raft_thread: &RaftThread) -> Vec<JoinHandle<()>> {
        self.offer_tunnels(ports.peers.iter().find_map(Listener::tls));
        let for_peers = PortRouter::new(self.peer_routes(), self.pages(Port::Peer));
        let for_metrics = PortRouter::new(NoGrpc, self.pages(Port::Metrics));
        let peers = std::mem::take(&mut ports.peers)
            .into_iter()
            .map(|listener| raft_thread.spawn(listener.serve(for_peers.clone(), self.core.clone())));
        let metrics = std::mem::take(&mut ports.metrics)
            .into_iter()
            .map(|listener| balsa_base::task::spawn(listener.serve(for_metrics.clone(), self.core.clone())));
        peers.chain(metrics).collect()
    }

    /// JSON for clients, where plain HTTP is served to them.
    fn with_gateway<G>(&self, config: &Config, router: PortRouter<G>) -> PortRouter<G> {
        if !config.serving.gateway {
            return router;
        }
        let limits = GatewayLimits { max_body_bytes: json_bytes(config.max_request_bytes) };
        router.with_gateway(limits).with_authorizer(self.shared.authorizer.clone())
    }

    fn pages(&self, port: Port) -> Arc<Pages> {
        let (context, metrics) = (self.shared.context.clone(), self.metrics.clone());
        Arc::new(Pages {
            port,
            context,
            metrics,
            cors: self.cors.clone(),
            rpc_stats: self.rpc_stats.clone(),
            hub: self.shared.hub.clone(),
        })
    }

    /// The services of the client port. Serve them once the member [has found its place](Self::publish).
    pub fn client_services(&self) -> ClientServices {
        let services = FilterLayer(LearnerFilter { context: self.shared.context.clone() })
            .layer(services::services(&self.shared));
        let need_leader = FilterLayer(NeedLeader { consensus: self.consensus().clone() });
        let observe = Observe { stats: self.rpc_stats.clone() };
        let authz = AuthzLayer { authorizer: self.shared.authorizer.clone() };
        let witness = FilterLayer(WitnessFilter { is_witness: self.shared.is_witness });
        let services =
            FilterLayer(ClientVersion).layer(witness.layer(need_leader.layer(authz.layer(services))));
        observe.layer(services)
    }

    /// Serves clients once the member has found its place in the cluster, until `shutdown`.
    pub async fn serve(
        &self,
        config: &Config,
        ports: Ports,
        ready: oneshot::Sender<()>,
        shutdown: &CancellationToken,
    ) -> Result<(), StartError> {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => return Ok(()),
            () = self.consensus().stopped().cancelled() => return Err(self.raft_stopped()),
            () = self.removed.cancelled() => {
                say_removed();
                return Ok(());
            }
            registered = self.register(config) => registered?,
        }
        if config.maintenance.initial_corrupt_check {
            CorruptionChecker { context: self.shared.context.clone() }.initial().await?;
        }
        let services = self.client_services();
        let port = if ports.http.is_empty() { Port::Client } else { Port::Grpc };
        let service = self.with_gateway(config, PortRouter::new(services.clone(), self.pages(port)));
        let clients = ports.clients.into_iter();
        let mut serving: Vec<_> = clients
            .map(|listener| balsa_base::task::spawn(listener.serve(service.clone(), self.clients.clone())))
            .collect();
        let pages = PortRouter::new(services, self.pages(Port::Client)).without_grpc();
        let pages = self.with_gateway(config, pages);
        let http = ports.http.into_iter();
        serving.extend(
            http.map(|listener| balsa_base::task::spawn(listener.serve(pages.clone(), self.clients.clone()))),
        );
        announce(config);
        // The receiver may have been dropped.
        let _ = ready.send(());

        let outcome = tokio::select! {
            biased;
            () = shutdown.cancelled() => Ok(()),
            () = self.consensus().stopped().cancelled() => Err(self.raft_stopped()),
            () = self.removed.cancelled() => {
                say_removed();
                Ok(())
            }
        };
        self.clients.cancel();
        for listener in serving {
            // A listener task ends with the token and cannot fail otherwise.
            drop(listener.await);
        }
        outcome
    }

    /// Tells the cluster what this member is, and again whenever its members need it. The first success also shows that there is
    /// a majority.
    pub async fn publish(&self, config: &Config) {
        // A sole voter needs no answer to publish, but one of its learners may know that its disk went back.
        if self.started.guard().cleared().await.is_err() {
            return std::future::pending().await;
        }
        let publisher = self.publisher(config);
        publisher.publish().await;
        self.tracker.spawn_boxed(publisher.run(self.core.clone()));
    }

    /// Publishes the member, and its `--advertise-peer-urls` if it has any.
    async fn register(&self, config: &Config) -> Result<(), StartError> {
        self.publish(config).await;
        // An operator who sees a new member ready may stop the next one. One that keeps lagging serves all the same.
        drop(tokio::time::timeout(self.consensus().request_timeout(), self.until_it_votes(config)).await);
        let urls: Vec<String> = config.advertise_peer_urls.iter().map(ToString::to_string).collect();
        if urls.is_empty() {
            return Ok(());
        }
        let moved = self.publisher(config).move_to(urls.clone()).await;
        moved.map_err(|_| StartError::PeerUrlTaken { urls: urls.join(",") })
    }

    /// Returns at once for a member that was added as a learner.
    async fn until_it_votes(&self, config: &Config) {
        let context = &self.shared.context;
        let votes = || {
            context
                .consensus
                .members()
                .iter()
                .any(|member| member.id == context.member_id && !member.is_learner)
        };
        while !context.is_learner() && (!votes() || context.consensus.is_changing()) {
            tokio::time::sleep(config.heartbeat_interval / 10).await;
        }
    }

    fn publisher(&self, config: &Config) -> Publisher {
        let (name, client_urls) = if config.witness {
            (witness::published_name(&config.name), Vec::new())
        } else {
            (config.name.clone(), config.advertise_client_urls.iter().map(ToString::to_string).collect())
        };
        let member_id = self.shared.context.member_id;
        Publisher {
            consensus: self.consensus().clone(),
            table: self.shared.context.mvcc.watch_members(),
            attributes: MemberAttributes { member_id, name, client_urls, level: LEVEL },
            data_dir: config.data_dir.clone(),
            retry_interval: config.heartbeat_interval,
        }
    }

    fn raft_stopped(&self) -> StartError {
        StartError::RaftStopped { reason: self.consensus().stop_reason() }
    }

    pub async fn stop(self, config: &Config) {
        self.consensus().step_aside(config.election_timeout).await;
        self.consensus().shutdown().await;
        self.core.cancel();
        self.tracker.close();
        self.tracker.wait().await;
    }
}

/// Base64 makes four bytes of three; names and other fields come on top.
fn json_bytes(max_request_bytes: usize) -> usize {
    (max_request_bytes / 3).saturating_mul(4).saturating_add(GRPC_OVERHEAD_BYTES)
}

/// Not an error: a supervisor that restarts what failed must not do so.
fn say_removed() {
    tracing::warn!(
        "the member has been permanently removed from the cluster; its data directory must be moved aside before the \
         machine can join again, with `balsactl member add` and --initial-cluster-state=existing. If a forced new cluster \
         removed it, keep that directory: it may have newer writes"
    );
}

/// Stock test harnesses wait for this very line.
fn announce(config: &Config) {
    let urls: Vec<String> = config.listen_client_urls.iter().map(ToString::to_string).collect();
    tracing::info!(name = config.name, client_urls = urls.join(","), "ready to serve client requests");
}
