//! Connects to an endpoint and authenticates.
//!
//! Endpoints are tried in turn until one answers; a short command gives up when its time is over, as stock does,
//! a lasting one never. A connection belongs to one endpoint: what breaks it is told to the verb, which decides whether
//! asking again is safe.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub use balsa_base::causes::root_cause;
use balsa_base::grpc_target::{Target, Tls};
use balsa_base::server_cert;
use balsa_store::config::{Address, Url};
use balsa_store::error::Error;
use balsa_wire::etcd::etcdserverpb::auth_client::AuthClient;
use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::watch_client::WatchClient;
use balsa_wire::etcd::etcdserverpb::{
    AuthenticateRequest, MemberListRequest, MemberListResponse, StatusRequest,
};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::failure::{BAD_ARGS, BAD_CONNECTION, ERROR, Failure};
use super::flags::Flags;
pub use super::flags::Identity;
use super::{tls, tls_mistakes};

const SOCKET_WITH_TLS: &str = "unixs://";
/// Before all endpoints are tried again.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);
/// As in stock: somewhat above what a server takes by default.
const DEFAULT_REQUEST_BYTES: usize = 2 << 20;

/// Every request on it carries the caller's token.
pub type Connection = InterceptedService<Channel, Token>;

/// What the server gave for a password; nothing while access is not controlled.
#[derive(Clone, Default)]
pub struct Token(Option<MetadataValue<Ascii>>);

impl Interceptor for Token {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.0 {
            request.metadata_mut().insert("token", token.clone());
        }
        Ok(request)
    }
}

/// The first endpoint that takes a connection within the time of a command.
pub async fn any(flags: &Flags) -> Result<Connection, Failure> {
    let deadline = Instant::now() + flags.command_timeout;
    loop {
        match first_of(flags).await {
            Err(refused) if !is_final(&refused) && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
            }
            Err(refused) if !is_final(&refused) => return Err(given_up(&refused)),
            done => return done,
        }
    }
}

/// As [`any`], for commands that last: it waits until an endpoint is there.
pub async fn patiently(flags: &Flags) -> Result<Connection, Failure> {
    loop {
        match first_of(flags).await {
            Err(refused) if !is_final(&refused) => tokio::time::sleep(PAUSE).await,
            done => return done,
        }
    }
}

/// This endpoint and no other.
pub async fn one(flags: &Flags, endpoint: &str) -> Result<Connection, Failure> {
    let alone = Flags { endpoints: vec![endpoint.to_owned()], ..flags.clone() };
    any(&alone).await
}

/// Whether a call failed for its connection or its member, so that another may succeed.
pub(crate) fn is_broken(status: &Status) -> bool {
    matches!(status.code(), tonic::Code::Unavailable | tonic::Code::Cancelled | tonic::Code::Unknown)
}

/// Bad arguments and bad passwords stay bad, and another endpoint would not help.
fn is_final(failure: &Failure) -> bool {
    failure.code != ERROR
}

/// Stock says why in its log and gives the command one text for all; scripts match that text.
fn given_up(last: &Failure) -> Failure {
    let line =
        serde_json::json!({"level": "warn", "msg": "no endpoint takes a connection", "error": last.text});
    eprintln!("{line}");
    // rustls reports this when the answer to its greeting is not TLS.
    if last.text.ends_with("InvalidContentType") {
        return Failure::deadline()
            .within(|text| format!("{text}\nthe endpoint does not speak TLS: write it with http://"));
    }
    Failure::deadline()
}

/// Prefers a voter that knows a leader. Any other member still answers serializable reads.
async fn first_of(flags: &Flags) -> Result<Connection, Failure> {
    let mut failure = Failure::bad_args("no endpoint is given");
    let mut second_choice = None;
    for endpoint in &flags.endpoints {
        let attempt = async {
            let channel = dial(flags, endpoint).await?;
            if flags.endpoints.len() > 1 && !can_write(flags, endpoint, &channel).await? {
                second_choice.get_or_insert((endpoint, channel));
                return Err(Failure::error("it is a learner, or knows no leader"));
            }
            authenticated(flags, endpoint, channel).await
        };
        match attempt.await {
            Ok(connection) => return Ok(connection),
            Err(error) if is_final(&error) => return Err(error),
            Err(error) => {
                debug(flags, endpoint, &error.text);
                failure = error;
            }
        }
    }
    let (endpoint, channel) = second_choice.ok_or(failure)?;
    authenticated(flags, endpoint, channel).await
}

fn debug(flags: &Flags, endpoint: &str, text: &str) {
    if flags.debug {
        eprintln!("{}", serde_json::json!({"level": "debug", "endpoint": endpoint, "msg": text}));
    }
}

fn silent(endpoint: &str) -> Failure {
    Failure::error(format!("connect to {endpoint}: no answer in time"))
}

async fn dial(flags: &Flags, endpoint: &str) -> Result<Channel, Failure> {
    let channel = tokio::time::timeout(flags.dial_timeout, target(flags, endpoint)?.connect())
        .await
        .map_err(|_| silent(endpoint))?
        .map_err(|error| Failure::error(format!("connect to {endpoint}: {}", root_cause(&error))))?;
    if !is_secure(flags, endpoint) {
        flags.plain_endpoints.note(endpoint);
    }
    Ok(channel)
}

/// Fails for a paused member, whose kernel still accepts connections.
async fn can_write(flags: &Flags, endpoint: &str, channel: &Channel) -> Result<bool, Failure> {
    let mut client = MaintenanceClient::new(channel.clone());
    let asked = client.status(needing_leader(flags, StatusRequest {}));
    Ok(match tokio::time::timeout(flags.dial_timeout, asked).await.map_err(|_| silent(endpoint))? {
        Ok(status) => !status.get_ref().is_learner,
        // A member may refuse its status to an anonymous client.
        Err(status) => status.message() != Error::NoLeader.text(),
    })
}

/// If there are other endpoints to try, a member without a leader refuses this request, or ends its stream.
pub(crate) fn needing_leader<T>(flags: &Flags, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if flags.endpoints.len() > 1 {
        request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
    }
    request
}

async fn authenticated(flags: &Flags, endpoint: &str, channel: Channel) -> Result<Connection, Failure> {
    let token = tokio::time::timeout(flags.command_timeout, log_in(flags, &channel)).await;
    let token = token.map_err(|_| {
        Failure::error(format!("log in at {endpoint}: no answer in time; it needs a leader"))
    })??;
    debug(flags, endpoint, "connected");
    Ok(InterceptedService::new(channel, token))
}

/// A wrong password is stock's exit code 2. A store that does not control access needs no password, and takes any.
async fn log_in(flags: &Flags, channel: &Channel) -> Result<Token, Failure> {
    if let Some(token) = flags.auth_jwt_token.as_ref().filter(|token| !token.is_empty()) {
        let token = token.parse().map_err(|_| Failure::bad_args("--auth-jwt-token is not a header"))?;
        return Ok(Token(Some(token)));
    }
    let Some(Identity { name, password }) = flags.identity.clone() else { return Ok(Token::default()) };
    let asked = AuthClient::new(channel.clone()).authenticate(AuthenticateRequest { name, password }).await;
    match asked {
        Ok(answer) => {
            let token = answer.into_inner().token.parse();
            let token =
                token.map_err(|_| Failure::new(BAD_CONNECTION, "the server's token is not a header"))?;
            Ok(Token(Some(token)))
        }
        Err(status) if status.message() == Error::AuthNotEnabled.text() => Ok(Token::default()),
        Err(status) if status.code() == tonic::Code::Unavailable => Err(status.into()),
        Err(status) => Err(Failure::new(BAD_CONNECTION, status.message())),
    }
}

fn target(flags: &Flags, endpoint: &str) -> Result<Target, Failure> {
    let secure = is_secure(flags, endpoint);
    let url = match endpoint.split_once("://") {
        Some(("unix", _)) => endpoint.to_owned(),
        // The certificate is for a host, which is this one unless the name of the socket says another.
        Some(("unixs", path)) => {
            uri(true, &Url { tls: true, address: Address::Socket(path.into()) }.authority())
        }
        Some(("http" | "https", address)) => uri(secure, address),
        Some((scheme, _)) => {
            let text =
                format!("{endpoint}: the scheme {scheme} is not known; use http, https, unix or unixs");
            return Err(Failure::bad_args(text));
        }
        None => uri(secure, endpoint),
    };
    let tls = if !secure {
        // Files that are named must be there, also where the endpoint does not use them.
        identity_files(flags)?.into_iter().flatten().try_for_each(|path| read(path).map(drop))?;
        flags.cacert.as_deref().map(read).transpose()?;
        None
    } else if let Some(path) = endpoint.strip_prefix(SOCKET_WITH_TLS) {
        Some(tls_config(flags)?.over_socket(path.into()))
    } else {
        Some(tls_config(flags)?)
    };
    let target = Target::new(&url, tls)
        .map_err(|error| Failure::bad_args(format!("the endpoint {endpoint} is not an address: {error}")))?;
    Ok(target.tune(|target| {
        target
            .connect_timeout(flags.dial_timeout)
            .http2_keep_alive_interval(flags.keepalive_time)
            .keep_alive_timeout(flags.keepalive_timeout)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(8 << 20)
    }))
}

fn uri(secure: bool, address: &str) -> String {
    format!("{}://{address}", if secure { "https" } else { "http" })
}

/// A client of keys that keeps the flags' limits of size.
pub fn kv(flags: &Flags, connection: Connection) -> KvClient<Connection> {
    let (request, response) = sizes(flags);
    KvClient::new(connection).max_encoding_message_size(request).max_decoding_message_size(response)
}

/// Likewise, of watches.
pub fn watch(flags: &Flags, connection: Connection) -> WatchClient<Connection> {
    let (request, response) = sizes(flags);
    WatchClient::new(connection).max_encoding_message_size(request).max_decoding_message_size(response)
}

fn sizes(flags: &Flags) -> (usize, usize) {
    let or = |bytes: usize, default: usize| if bytes == 0 { default } else { bytes };
    (or(flags.max_request_bytes, DEFAULT_REQUEST_BYTES), or(flags.max_recv_bytes, usize::MAX))
}

/// What the server says within the command's time.
pub async fn ask<T>(
    flags: &Flags,
    answer: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, Failure> {
    let answer =
        tokio::time::timeout(flags.command_timeout, answer).await.map_err(|_| Failure::deadline())?;
    Ok(answer.map_err(|status| failure_of(flags, status))?.into_inner())
}

/// With TLS 1.3, only the first call shows that the server rejects the client's certificate. etcdctl retries until its deadline,
/// and scripts match that text.
fn failure_of(flags: &Flags, status: Status) -> Failure {
    let is_broken = std::error::Error::source(&status).is_some_and(|it| it.is::<tonic::transport::Error>());
    if !is_broken || !flags.endpoints.iter().all(|endpoint| is_secure(flags, endpoint)) {
        return status.into();
    }
    let cause = root_cause(&status);
    Failure::deadline().within(|text| {
        format!("{text}\nthe connection broke ({cause}): if the server runs, check --cert and --key")
    })
}

/// The scheme decides; without one, any certificate flag does, or a refusal to go without.
fn is_secure(flags: &Flags, endpoint: &str) -> bool {
    let certified = flags.cacert.is_some() || flags.cert.is_some() || flags.key.is_some();
    match endpoint.split_once("://") {
        Some((scheme, _)) => ["https", "unixs"].contains(&scheme),
        None => certified || flags.insecure_skip_tls_verify || !flags.insecure_transport,
    }
}

fn tls_config(flags: &Flags) -> Result<Tls, Failure> {
    let verifier = if flags.insecure_skip_tls_verify {
        tls::anyone()
    } else {
        let bundle = match &flags.cacert {
            Some(path) => {
                let bundle = read(path)?;
                tls_mistakes::check_certificate("--cacert", path, &bundle)?;
                bundle
            }
            None => tls::system_bundle().ok_or_else(|| {
                Failure::bad_args("this machine has no bundle of certificate authorities: give --cacert")
            })?,
        };
        let roots =
            server_cert::roots(&bundle).map_err(|error| Failure::new(BAD_ARGS, root_cause(&error)))?;
        server_cert::verifier(roots)
    };
    let mut identity = None;
    if let Some([cert, key]) = identity_files(flags)? {
        let (cert_pem, key_pem) = (read(cert)?, read(key)?);
        tls_mistakes::check_certificate("--cert", cert, &cert_pem)?;
        tls_mistakes::check_key(key, &key_pem)?;
        identity = Some((cert_pem, key_pem));
    }
    Tls::new(verifier, identity.as_ref()).map_err(|error| Failure::new(BAD_ARGS, root_cause(&error)))
}

/// The files of `--cert` and `--key`.
fn identity_files(flags: &Flags) -> Result<Option<[&Path; 2]>, Failure> {
    match (&flags.cert, &flags.key) {
        (Some(cert), Some(key)) => Ok(Some([cert, key])),
        (None, None) => Ok(None),
        (cert, key) => {
            let word = |path: &Option<PathBuf>| {
                path.as_deref().map(|path| path.display().to_string()).unwrap_or_default()
            };
            let text = format!(
                "KeyFile and CertFile must both be present[key: {}, cert: {}]",
                word(key),
                word(cert)
            );
            Err(Failure::bad_args(text))
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    std::fs::read(path).map_err(|error| {
        let reason = match error.kind() {
            std::io::ErrorKind::NotFound => "no such file or directory".to_owned(),
            _ => error.to_string(),
        };
        Failure::bad_args(format!("open {}: {reason}", path.display()))
    })
}

/// Lists the members of the cluster.
pub async fn members(flags: &Flags, linearizable: bool) -> Result<MemberListResponse, Failure> {
    let mut client = ClusterClient::new(any(flags).await?);
    ask(flags, client.member_list(MemberListRequest { linearizable })).await
}

/// Asks all endpoints at once for the members, and returns the first answer. This passes over a paused member, which takes
/// connections but never answers.
pub(crate) async fn members_from_quickest(flags: &Flags) -> Result<MemberListResponse, Failure> {
    if flags.endpoints.is_empty() {
        return Err(Failure::bad_args("no endpoint is given"));
    }
    let asked = flags.endpoints.iter().map(|endpoint| {
        Box::pin(async move {
            let mut client = ClusterClient::new(one(flags, endpoint).await?);
            ask(flags, client.member_list(MemberListRequest { linearizable: false })).await
        })
    });
    futures::future::select_ok(asked).await.map(|(answer, _others)| answer)
}
