//! The DNS server on the cluster DNS address, over UDP and TCP.

use std::net::SocketAddr;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::Store;
use hickory_proto::op::{Edns, Header, HeaderCounts, Message, MessageType, Metadata, OpCode, ResponseCode};
use hickory_proto::rr::{Record, RecordType};
use hickory_server::net::runtime::Time;
use hickory_server::server::{Request, RequestHandler, ResponseHandler, ResponseInfo};
use hickory_server::zone_handler::MessageResponseBuilder;
use rand::seq::SliceRandom;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::resolver::{Lookup, Reply, Resolver};
use super::{Upstreams, Zone, tcp};

/// Largest UDP answer we send: fits every path that carries IPv6 (DNS flag day 2020).
const UDP_PAYLOAD_BYTES: u16 = 1232;

pub struct DnsConfig {
    /// Usually the cluster DNS address, port 53.
    pub listen: SocketAddr,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen for DNS on {address}")]
    Listen {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    #[error("the DNS server stopped")]
    Stopped(#[source] hickory_server::net::NetError),
}

/// Bound, but not yet serving.
pub struct Server {
    inner: hickory_server::Server<Handler>,
    tcp: TcpListener,
    handler: Handler,
    udp_address: SocketAddr,
}

impl Server {
    /// `listen` must be an address of this host (see `network::ensure_local_address`). Port 0 takes any.
    pub async fn bind(config: DnsConfig, zone: Zone, upstreams: Upstreams) -> Result<Self, Error> {
        let no_nodes = Store::fixed(Vec::new(), Vec::new());
        let no_rules = watch::channel(Some(Arc::default())).1;
        Self::bind_resolver(config.listen, Arc::new(Resolver::new(zone, upstreams, no_nodes, no_rules))).await
    }

    pub(crate) async fn bind_resolver(listen: SocketAddr, resolver: Arc<Resolver>) -> Result<Self, Error> {
        let listen_error = |address, source| Error::Listen { address, source };
        let tcp = TcpListener::bind(listen).await.map_err(|source| listen_error(listen, source))?;
        // With port 0 both must share the port that the first one got.
        let address = tcp.local_addr().map_err(|source| listen_error(listen, source))?;
        let udp = UdpSocket::bind(address).await.map_err(|source| listen_error(address, source))?;
        let handler = Handler(resolver);
        let mut inner = hickory_server::Server::new(handler.clone());
        inner.register_socket(udp);
        Ok(Self { inner, tcp, handler, udp_address: address })
    }

    pub fn address(&self) -> SocketAddr {
        self.udp_address
    }

    pub async fn run(mut self, shutdown: CancellationToken) -> Result<(), Error> {
        tokio::select! {
            () = shutdown.cancelled() => self.inner.shutdown_gracefully().await.map_err(Error::Stopped),
            ended = self.inner.block_until_done() => ended.map_err(Error::Stopped),
            () = tcp::serve(self.tcp, self.handler) => Ok(()),
        }
    }
}

#[derive(Clone)]
struct Handler(Arc<Resolver>);

#[async_trait]
impl RequestHandler for Handler {
    async fn handle_request<R: ResponseHandler, T: Time>(
        &self,
        request: &Request,
        response: R,
    ) -> ResponseInfo {
        let began = tokio::time::Instant::now();
        let mut reply = self.reply(request).await;
        crate::metrics::dns_answered(began.elapsed(), reply.code.into());
        shuffle(&mut reply.answers);
        send(request, response, &reply).await
    }
}

/// Most clients take the first record, so the order spreads them over the pods of a headless Service. A CNAME stays before
/// the records that it leads to.
fn shuffle(answers: &mut [Record]) {
    for set in
        answers.chunk_by_mut(|one, next| one.name == next.name && one.record_type() == next.record_type())
    {
        set.shuffle(&mut rand::rng());
    }
}

impl Handler {
    async fn reply(&self, request: &Request) -> Reply {
        if request.metadata.op_code != OpCode::Query {
            return Reply::error(ResponseCode::NotImp);
        }
        let Ok(info) = request.request_info() else { return Reply::error(ResponseCode::FormErr) };
        let query = info.query.original().clone();
        if matches!(query.query_type, RecordType::AXFR | RecordType::IXFR) {
            return Reply::error(ResponseCode::Refused);
        }
        self.0.resolve(Lookup { query, flags: upstream_flags(request), client: request.src().ip() }).await
    }
}

/// Leaves out the client's id and EDNS options, so that all clients can share the answer.
fn upstream_flags(request: &Request) -> Message {
    let mut message = Message::new(0, MessageType::Query, OpCode::Query);
    message.metadata.recursion_desired = request.metadata.recursion_desired;
    message.metadata.checking_disabled = request.metadata.checking_disabled;
    message.edns = request.edns.as_ref().map(|asked| {
        let mut edns = Edns::new();
        edns.set_max_payload(UDP_PAYLOAD_BYTES).set_dnssec_ok(asked.flags().dnssec_ok);
        edns
    });
    message
}

async fn send<R: ResponseHandler>(request: &Request, mut response: R, reply: &Reply) -> ResponseInfo {
    let mut metadata = Metadata::response_from_request(&request.metadata);
    metadata.response_code = reply.code;
    metadata.authoritative = reply.is_authoritative;
    metadata.recursion_available = true;
    let edns = request.edns.as_ref().map(|asked| {
        let mut edns = Edns::new();
        edns.set_max_payload(asked.max_payload().clamp(512, UDP_PAYLOAD_BYTES));
        // RFC 3225 §3: a validating resolver takes a server that clears this bit for one without DNSSEC.
        edns.set_dnssec_ok(asked.flags().dnssec_ok);
        edns
    });
    let mut builder = MessageResponseBuilder::from_message_request(request);
    if let Some(edns) = &edns {
        builder.edns(edns);
    }
    let none: [&Record; 0] = [];
    let message = builder.build(metadata, &reply.answers, &reply.authorities, none, &reply.additionals);
    match response.send_response(message).await {
        Ok(info) => info,
        Err(error) => {
            debug!(%error, "DNS answer was not sent");
            Header { metadata, counts: HeaderCounts::default() }.into()
        }
    }
}
