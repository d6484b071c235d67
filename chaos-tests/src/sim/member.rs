//! One member of the simulated cluster: the store's own code on a simulated machine, with a disk that outlives it.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::causes::with_causes;
use balsa_store::Config;
use balsa_store::config::Settings;
use balsa_store::config::Url;
use balsa_store::consensus::ConsensusHandle;
use balsa_store::consensus::peers::Dialer;
use balsa_store::consensus::raft_thread::RaftThread;
use balsa_store::member::{Ground, Member};
use balsa_store::repair;
use futures::FutureExt;
use http::{Request, Response};
use parking_lot::Mutex;
use tonic::body::Body;
use tower::ServiceExt;
use tower::util::BoxCloneService;

use super::call::outgoing;
use super::disk::SimDisk;
use super::machine::{Clock, Machine, MakeRuntime};
use super::network::{Arrival, Network, Packet, Port};
use super::state::StateDisk;
use super::trace::{Place, Trace, name};

const HEARTBEAT: Duration = Duration::from_millis(50);
pub const ELECTION_TIMEOUT: Duration = Duration::from_millis(300);
/// Small, so that followers that lag need a snapshot.
const SNAPSHOT_COUNT: u64 = 60;
const CATCH_UP_ENTRIES: u64 = 20;
/// Short, so that every run shows that healthy members agree.
const SCRUB_INTERVAL: Duration = Duration::from_secs(3);
const PEER_PORT: u16 = 2380;

type Service = BoxCloneService<Request<Body>, Response<Body>, Infallible>;

/// What a running member shows to the world.
#[derive(Default)]
pub struct Seat {
    peers: Option<Service>,
    clients: Option<Service>,
    pub consensus: Option<ConsensusHandle>,
    /// Why it ended by itself.
    pub ended: Option<String>,
    /// The id that a repair has given it.
    pub new_id: Option<u64>,
}

/// What a member is: this stays when it is restarted.
#[derive(Clone)]
pub struct Identity {
    pub config: Config,
    /// (cluster id, member id).
    pub ids: (u64, u64),
}

pub struct SimMember {
    pub place: Place,
    pub identity: Identity,
    pub disk: SimDisk,
    pub state: StateDisk,
    pub clock: Clock,
    pub machine: Option<Machine>,
    pub seat: Arc<Mutex<Seat>>,
    pub starts: u64,
    /// It was removed, and is not added again yet.
    pub is_replaced: bool,
}

impl SimMember {
    pub fn start(&mut self, make: MakeRuntime, seed: u64, network: &Network, trace: &Trace) {
        self.starts += 1;
        trace.event(self.place, || format!("starts, time {}", self.starts));
        let machine = Machine::new(make, seed.wrapping_add(self.starts));
        self.seat = Arc::default();
        let state = self.state.clone();
        let ground = Ground {
            log_disk: Arc::new(self.disk.clone()),
            dialer: dialer(network.clone(), self.place),
            open_state: Box::new(move |_| Ok(state.open())),
        };
        if self.is_replaceable() {
            machine.handle().spawn(request_repair(self.identity.clone(), ground.dialer, self.seat.clone()));
        } else {
            machine.handle().spawn(live(self.identity.clone(), ground, self.seat.clone()));
        }
        self.machine = Some(machine);
    }

    pub fn is_replaceable(&self) -> bool {
        matches!(repair::is_allowed_by_quarantine(&self.disk, &self.identity.config), Ok(Some(true)))
    }

    /// The machine is gone from one moment to the next.
    pub fn stop(&mut self, network: &Network) {
        if self.machine.take().is_some() {
            network.machine_stopped(self.place);
        }
        self.seat = Arc::default();
    }

    /// A request has come. Refused when nobody listens.
    pub fn answer(&self, network: &Network, arrival: Arrival) {
        let seat = self.seat.lock();
        let service = match arrival.port {
            Port::Peer => seat.peers.clone(),
            Port::Client => seat.clients.clone(),
        };
        match (&self.machine, service) {
            (Some(machine), Some(service)) => {
                let call = arrival.call;
                // A paused machine lives through its pause in one turn. A sole voter would grant a lease at the start of that
                // turn and end it early. Any other member waits for a majority, which answers after the turn.
                let lag = seat.consensus.as_ref().is_some_and(has_one_voter).then(|| machine.lag());
                let serving = serve(network.clone(), arrival, service);
                let serving = machine.handle().spawn(async move {
                    if let Some(lag) = lag {
                        tokio::time::sleep(lag).await;
                    }
                    serving.await;
                });
                network.ends_with(call, serving.abort_handle());
            }
            _ => network.send(arrival.call, false, Packet::Refused),
        }
    }

    pub fn runs_as(&self, id: u64) -> bool {
        !self.is_replaced && self.identity.ids.1 == id
    }

    pub fn serves_clients(&self) -> bool {
        self.seat.lock().clients.is_some()
    }

    /// The term that it leads in.
    pub fn leads_in(&self) -> Option<u64> {
        let seat = self.seat.lock();
        let leadership = seat.consensus.as_ref()?.leadership();
        leadership.is_leader.then_some(leadership.term)
    }
}

fn has_one_voter(consensus: &ConsensusHandle) -> bool {
    consensus.members().iter().filter(|member| !member.is_learner).count() == 1
}

/// Stopped when the caller is gone.
async fn serve(network: Network, arrival: Arrival, service: Service) {
    let Arrival { call, request, .. } = arrival;
    let Ok(response) = service.oneshot(request).await;
    let (parts, body) = response.into_parts();
    network.send(call, false, Packet::Head(Box::new(Response::from_parts(parts, ()))));
    outgoing::pump(network, call, false, body).await;
}

async fn request_repair(Identity { config, ids }: Identity, dialer: Dialer, seat: Arc<Mutex<Seat>>) {
    let urls: Vec<Url> = config.initial_cluster.values().flatten().cloned().collect();
    match repair::request_new_ids(&config, Some(ids), dialer, &urls).await {
        Ok((_, id)) => seat.lock().new_id = Some(id),
        Err(error) => seat.lock().ended = Some(format!("it cannot repair itself: {error}")),
    }
}

async fn live(identity: Identity, ground: Ground, seat: Arc<Mutex<Seat>>) {
    let ended = run(&identity, ground, &seat).await;
    let mut seat = seat.lock();
    (seat.peers, seat.clients, seat.consensus) = (None, None, None);
    seat.ended = Some(ended);
}

/// What [`balsa_store::run()`] does, without ports. Returns why it ended.
async fn run(identity: &Identity, ground: Ground, seat: &Mutex<Seat>) -> String {
    let Identity { config, ids } = identity;
    let settings = Settings { scrub_interval: SCRUB_INTERVAL, ..Settings::new(config.clone()) };
    let member = match Member::launch(&settings, *ids, ground, &RaftThread::here()).await {
        Ok(member) => member,
        Err(error) => return with_causes(&error),
    };
    {
        let mut seat = seat.lock();
        seat.peers = Some(BoxCloneService::new(member.peer_routes()));
        seat.consensus = Some(member.consensus().clone());
    }
    member.offer_tunnels(None);
    let ending = async {
        tokio::select! {
            biased;
            () = member.consensus().stopped().cancelled() => format!("raft stopped: {}", member.consensus().stop_reason()),
            () = member.removed().cancelled() => "removed".to_owned(),
        }
    };
    let serving = async {
        member.publish(config).await;
        seat.lock().clients = Some(BoxCloneService::new(member.client_services()));
        std::future::pending::<()>().await;
    };
    tokio::select! {
        biased;
        ended = ending => ended,
        () = serving => unreachable!("it serves for ever"),
    }
}

fn dialer(network: Network, from: Place) -> Dialer {
    Dialer::Simulated(Arc::new(move |url| {
        let to = place_of(url);
        let network = network.clone();
        Arc::new(move |request| network.clone().call(from, to, Port::Peer, request).boxed())
    }))
}

/// `http://m3:2380` is the member of place 2.
fn place_of(url: &str) -> Place {
    let number = url.strip_prefix("http://m").and_then(|rest| rest.split(':').next()?.parse::<usize>().ok());
    number.expect("every peer URL of a simulation is made by peer_url") - 1
}

pub fn peer_url(place: Place) -> Url {
    Url::tcp(&name(place), PEER_PORT)
}

pub fn config(place: Place, places: &[Place], dir: &Path) -> Config {
    let mut config = Config {
        name: name(place),
        data_dir: dir.join(name(place)),
        initial_advertise_peer_urls: vec![peer_url(place)],
        initial_cluster: places.iter().map(|place| (name(*place), vec![peer_url(*place)])).collect(),
        heartbeat_interval: HEARTBEAT,
        election_timeout: ELECTION_TIMEOUT,
        snapshot_count: SNAPSHOT_COUNT,
        ..Config::default()
    };
    config.serving.catch_up_entries = CATCH_UP_ENTRIES;
    config.serving.watch_progress_interval = Duration::from_millis(500);
    config
}
