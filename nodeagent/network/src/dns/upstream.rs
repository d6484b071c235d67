//! The servers for foreign names: those of the host's resolv.conf, or fixed ones.
//!
//! Each server is asked once, in order, over UDP with an id of our own; a cut-off answer is asked for again over
//! TCP. Our own addresses are left out, since asking them would be a loop.
//!
//! A server that fails is asked last until it answers a probe. Only queries start probes, so an idle node sends none.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hickory_proto::op::{Message, MessageType, Query};
use hickory_proto::rr::{Name, RecordType};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::health::Health;
use crate::limits::{DNS_FORWARD_TIMEOUT, DNS_SERVER_TIMEOUT};
use crate::proxy::DNS_PORT;

/// As many servers as the C library reads.
const MAX_SERVERS: usize = 3;
/// Largest UDP answer: Ethernet's MTU without headers leaves no larger one.
const UDP_ANSWER_BYTES: usize = 4096;
/// How long a read of resolv.conf holds.
const REREAD: Duration = Duration::from_secs(5);

pub struct Upstreams {
    source: Source,
    own: Vec<IpAddr>,
    read: Mutex<Option<(Instant, Vec<SocketAddr>)>>,
    health: SharedHealth,
    id: u64,
}

#[derive(Clone, Default)]
struct SharedHealth(Arc<std::sync::Mutex<Health>>);

enum Source {
    ResolvConf(PathBuf),
    Fixed(Vec<SocketAddr>),
}

impl Upstreams {
    /// Servers named in `path`, read anew as it changes, without `own`.
    pub fn from_resolv_conf(path: PathBuf, own: Vec<IpAddr>) -> Self {
        Self::new(Source::ResolvConf(path), own)
    }

    pub fn fixed(servers: Vec<SocketAddr>) -> Self {
        Self::new(Source::Fixed(servers), Vec::new())
    }

    fn new(source: Source, own: Vec<IpAddr>) -> Self {
        Self { source, own, read: Mutex::new(None), health: SharedHealth::default(), id: rand::random() }
    }

    /// Tells the cached answers of these servers from those of others.
    pub(super) fn id(&self) -> u64 {
        self.id
    }

    /// The first usable answer to `query`, a whole DNS message.
    pub async fn ask(&self, query: &[u8]) -> Option<Message> {
        let mut servers = self.servers().await;
        self.health.lock().sort(&mut servers);
        let asking = async {
            for server in &servers {
                if servers.len() > 1 {
                    self.health.start_probes();
                }
                if let Some(answer) = self.health.ask(*server, query).await {
                    return Some(answer);
                }
            }
            None
        };
        timeout(DNS_FORWARD_TIMEOUT, asking).await.ok().flatten()
    }

    async fn servers(&self) -> Vec<SocketAddr> {
        match &self.source {
            Source::Fixed(servers) => servers.clone(),
            Source::ResolvConf(path) => {
                let mut read = self.read.lock().await;
                if let Some((at, servers)) = &*read
                    && at.elapsed() < REREAD
                {
                    return servers.clone();
                }
                let servers = match tokio::fs::read(path).await {
                    Ok(text) => servers_of(&String::from_utf8_lossy(&text), &self.own),
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
                    Err(_) => read.take().map(|(_, former)| former).unwrap_or_default(),
                };
                *read = Some((Instant::now(), servers.clone()));
                servers
            }
        }
    }
}

impl SharedHealth {
    fn lock(&self) -> MutexGuard<'_, Health> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn ask(&self, server: SocketAddr, query: &[u8]) -> Option<Message> {
        let answer = timeout(DNS_SERVER_TIMEOUT, exchange(server, query)).await.ok().and_then(Result::ok);
        match answer {
            Some(_) => self.lock().answered(server),
            None => self.lock().failed(server, Instant::now()),
        }
        answer
    }

    /// Asks for the name servers of the root zone, as CoreDNS does. Any answer counts, also a refusal.
    fn start_probes(&self) {
        for server in self.lock().take_due(Instant::now()) {
            let health = self.clone();
            balsa_base::task::spawn(async move {
                let mut probe = Message::query();
                probe.add_query(Query::query(Name::root(), RecordType::NS));
                probe.metadata.recursion_desired = true;
                health.ask(server, &probe.to_vec().expect("this query has an encoding")).await;
            });
        }
    }
}

pub fn servers_of(resolv_conf: &str, own: &[IpAddr]) -> Vec<SocketAddr> {
    resolv_conf
        .lines()
        .filter_map(|line| line.trim().strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok())
        .filter(|address: &IpAddr| !own.contains(address))
        .take(MAX_SERVERS)
        .map(|address| SocketAddr::new(address, DNS_PORT))
        .collect()
}

async fn exchange(server: SocketAddr, query: &[u8]) -> std::io::Result<Message> {
    let mut query = query.to_vec();
    let id: u16 = rand::random();
    query.splice(0..2, id.to_be_bytes());
    let answer = over_udp(server, &query, id).await?;
    if answer.metadata.truncation { over_tcp(server, &query, id).await } else { Ok(answer) }
}

async fn over_udp(server: SocketAddr, query: &[u8], id: u16) -> std::io::Result<Message> {
    let local: SocketAddr = if server.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(local).await?;
    socket.connect(server).await?;
    socket.send(query).await?;
    let mut buffer = vec![0; UDP_ANSWER_BYTES];
    loop {
        let length = socket.recv(&mut buffer).await?;
        // Anything else on this socket is a guess of somebody else's.
        if let Some(answer) = parse(&buffer[..length], id) {
            return Ok(answer);
        }
    }
}

async fn over_tcp(server: SocketAddr, query: &[u8], id: u16) -> std::io::Result<Message> {
    let mut stream = TcpStream::connect(server).await?;
    let length = u16::try_from(query.len()).map_err(std::io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], query].concat()).await?;
    let length = stream.read_u16().await?;
    let mut buffer = vec![0; usize::from(length)];
    stream.read_exact(&mut buffer).await?;
    parse(&buffer, id).ok_or_else(|| std::io::Error::other("the answer is not for our query"))
}

fn parse(bytes: &[u8], id: u16) -> Option<Message> {
    let message = Message::from_vec(bytes).ok()?;
    (message.metadata.id == id && message.metadata.message_type == MessageType::Response).then_some(message)
}
