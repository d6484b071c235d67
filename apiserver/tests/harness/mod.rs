//! A stock etcd and our apiserver on loopback, with temporary directories, and a plain HTTPS client.

pub mod https;
mod setup;
pub mod webhook;

use std::convert::Infallible;
use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use balsa_apiserver::pki::{CertKey, Pki, PkiOptions};
use balsa_apiserver::{StandaloneArgs, run_apiserver};
use balsa_base::poll::Poll;
use balsa_client::{ClientConfig, Credential};
use balsa_wire::resources::resources_client::ResourcesClient;
use bytes::Bytes;
use clap::Parser;
use http::{HeaderMap, Method, Request};
use http_body::Frame;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

const NEEDS_ETCD: &str = "this test needs etcd (apt install etcd-server)";
const NEEDS_ETCDCTL: &str = "this test needs etcdctl (apt install etcd-client)";
pub const NEEDS_KUBECTL: &str = "this test needs kubectl, which ./dev test installs";

pub struct Cluster {
    pub port: u16,
    pub etcd_port: u16,
    peer_port: u16,
    _reserved_ports: [TcpSocket; 3],
    pub pki: Pki,
    etcd: Child,
    shutdown: CancellationToken,
    server: Option<tokio::task::JoinHandle<()>>,
    directory: TempDir,
    /// Flags besides those that every server needs, from its next start on.
    pub flags: Vec<String>,
}

#[derive(clap::Parser)]
struct Cli {
    #[command(flatten)]
    args: StandaloneArgs,
}

impl Cluster {
    pub async fn start() -> Cluster {
        Cluster::start_with(async |_, _| Vec::new()).await
    }

    /// With the flags that come of the cluster's certificates and its directory.
    pub async fn start_with(flags: impl AsyncFnOnce(&Pki, &Path) -> Vec<String>) -> Cluster {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let directory = tempfile::tempdir().expect("a temporary directory");
        let reserved = [(); 3].map(|()| reserve_port());
        let [port, etcd_port, peer_port] =
            reserved.each_ref().map(|socket| socket.local_addr().expect("it is bound").port());
        let etcd = start_etcd(&directory, etcd_port, peer_port);
        let options = PkiOptions {
            host_name: "localhost".into(),
            advertise_address: IpAddr::V4(Ipv4Addr::LOCALHOST),
            service_address: "10.96.0.1".parse().expect("an address"),
            cluster_domain: "cluster.local".into(),
            extra_sans: Vec::new(),
        };
        let pki = Pki::ensure(&directory.path().join("pki"), &options).expect("certificates");
        let flags = flags(&pki, directory.path()).await;
        let mut cluster = Cluster {
            port,
            peer_port,
            _reserved_ports: reserved,
            etcd_port,
            pki,
            etcd,
            shutdown: CancellationToken::new(),
            server: None,
            directory,
            flags,
        };
        cluster.start_server().await;
        cluster
    }

    async fn start_server(&mut self) {
        self.shutdown = CancellationToken::new();
        self.server = Some(self.serve(self.port, &self.flags).await);
    }

    /// Starts another server on the same etcd, and returns its port.
    pub async fn add_server(&self, flags: &[String]) -> u16 {
        let reserved = reserve_port();
        let port = reserved.local_addr().expect("it is bound").port();
        drop(self.serve(port, flags).await);
        port
    }

    async fn serve(&self, port: u16, flags: &[String]) -> tokio::task::JoinHandle<()> {
        let cert_dir = self.directory.path().join("pki");
        let words = [
            "apiserver".to_owned(),
            format!("--etcd-servers=http://127.0.0.1:{}", self.etcd_port),
            "--bind-address=127.0.0.1".into(),
            format!("--secure-port={port}"),
            format!("--cert-dir={}", cert_dir.display()),
        ];
        let (config, standalone) =
            Cli::parse_from(words.iter().chain(flags)).args.load().expect("a configuration");
        let (ready, is_ready) = tokio::sync::oneshot::channel();
        let running = run_apiserver(config, standalone, ready, self.shutdown.clone());
        let server = tokio::spawn(async { running.await.expect("a clean run") });
        is_ready.await.expect("the server becomes ready");
        server
    }

    /// A second server process on the same etcd would see the same; so does a restart.
    pub async fn restart_server(&mut self) {
        self.shutdown.cancel();
        if let Some(server) = self.server.take() {
            server.await.expect("the server ends");
        }
        self.start_server().await;
    }

    /// Tells the server to end, and does not wait for it.
    pub fn signal_server(&self) {
        self.shutdown.cancel();
    }

    pub fn admin(&self) -> Client {
        self.user("admin", &["system:masters"])
    }

    pub fn user(&self, name: &str, groups: &[&str]) -> Client {
        let certificate = self.pki.issue_client(name, groups).expect("a client certificate");
        Client::new(self.port, self.pki.ca_pem(), Some(&certificate))
    }

    /// The components' client, through the other door.
    pub fn component(&self, name: &str, groups: &[&str]) -> balsa_client::Client {
        let certificate = self.pki.issue_client(name, groups).expect("a client certificate");
        let credential = Credential::ClientCert {
            cert_pem: certificate.cert_pem.into_bytes(),
            key_pem: certificate.key_pem.into_bytes(),
        };
        let server = format!("https://localhost:{}", self.port);
        let config = ClientConfig::new(&server, self.pki.ca_pem().into(), credential, "component/1");
        balsa_client::Client::new(config).expect("a client")
    }

    /// An administrator's bare connection to the other door.
    pub fn resources(&self) -> ResourcesClient<Channel> {
        ResourcesClient::new(self.channel(Some(("admin", &["system:masters"]))))
    }

    /// An HTTP/2 connection for gRPC, of a user in these groups or without credentials.
    pub fn channel(&self, user: Option<(&str, &[&str])>) -> Channel {
        let mut tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(self.pki.ca_pem()));
        if let Some((name, groups)) = user {
            let CertKey { cert_pem, key_pem } = self.pki.issue_client(name, groups).expect("a certificate");
            tls = tls.identity(Identity::from_pem(cert_pem, key_pem));
        }
        let endpoint = Endpoint::from_shared(format!("https://localhost:{}", self.port)).expect("a URL");
        endpoint.tls_config(tls).expect("a certificate").connect_lazy()
    }

    pub fn nobody(&self) -> Client {
        Client::new(self.port, self.pki.ca_pem(), None)
    }

    /// Runs etcdctl on this cluster's etcd, with `stdin` to read. Returns its output.
    pub fn etcdctl(&self, arguments: &[&str], stdin: &[u8]) -> Vec<u8> {
        let mut child = Command::new("etcdctl")
            .env("ETCDCTL_API", "3")
            .arg(format!("--endpoints=127.0.0.1:{}", self.etcd_port))
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect(NEEDS_ETCDCTL);
        child.stdin.take().expect("it is piped").write_all(stdin).expect("etcdctl reads");
        let output = child.wait_with_output().expect("etcdctl ends");
        assert!(output.status.success(), "etcdctl {arguments:?}");
        output.stdout
    }

    /// As it lies in etcd.
    pub fn etcd_value(&self, key: &str) -> Vec<u8> {
        self.etcdctl(&["get", "--print-value-only", key], b"")
    }

    /// Ends etcd, and starts it again with what a snapshot holds.
    pub fn restore(&mut self, snapshot: &Path) {
        self.etcd.kill().expect("etcd runs");
        self.etcd.wait().expect("etcd ends");
        let data = self.directory.path().join("etcd");
        std::fs::remove_dir_all(&data).expect("its data goes");
        let (data, snapshot) = (data.display().to_string(), snapshot.display().to_string());
        self.etcdctl(&["snapshot", "restore", &snapshot, "--data-dir", &data], b"");
        self.etcd = start_etcd(&self.directory, self.etcd_port, self.peer_port);
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.shutdown.cancel();
        let _ = self.etcd.kill();
        let _ = self.etcd.wait();
    }
}

fn start_etcd(directory: &TempDir, port: u16, peer: u16) -> Child {
    let client_url = format!("http://127.0.0.1:{port}");
    let peer_url = format!("http://127.0.0.1:{peer}");
    Command::new("etcd")
        .arg("--data-dir")
        .arg(directory.path().join("etcd"))
        .args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url])
        .args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url])
        .args(["--initial-cluster", &format!("default={peer_url}")])
        .args(["--unsafe-no-fsync", "--log-level", "error"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect(NEEDS_ETCD)
}

/// Binds a port without listening. The kernel then picks it for no other socket, while a server that names it and sets
/// `SO_REUSEADDR` can listen on it, also after a restart.
fn reserve_port() -> TcpSocket {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("an option of every socket");
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a free port");
    socket
}

/// One TLS connection per request: simple, and every test exercises the handshake.
#[derive(Clone)]
pub struct Client {
    port: u16,
    source: Ipv4Addr,
    tls: tokio_rustls::TlsConnector,
}

pub struct Reply {
    pub code: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Reply {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Empty if the header is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().expect("text"))
    }

    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// The object of a success; panics with the body otherwise.
    pub fn ok(&self) -> Value {
        assert!(self.code < 300, "{} {}", self.code, self.text());
        self.json()
    }

    /// `code reason: message` of a failure.
    pub fn failure(&self) -> String {
        let status = self.json();
        assert_eq!(status["kind"], "Status", "{status}");
        assert_eq!(status["code"], self.code, "{status}");
        let text = |name: &str| status[name].as_str().unwrap_or_default().to_owned();
        format!("{} {}: {}", self.code, text("reason"), text("message"))
    }

    #[track_caller]
    pub fn refused(&self, code: u16, text: &str) {
        assert_eq!(self.code, code, "wanted {text}, got {}", self.text());
        self.refused_with(text);
    }

    #[track_caller]
    pub fn refused_with(&self, text: &str) {
        assert!(self.failure().contains(text), "wanted {text}, got {}", self.text());
    }

    #[track_caller]
    pub fn refused_ending(&self, text: &str) {
        assert!(self.failure().ends_with(text), "wanted {text}, got {}", self.text());
    }
}

impl Client {
    pub fn new(port: u16, ca_pem: &str, certificate: Option<&CertKey>) -> Client {
        let builder = rustls::ClientConfig::builder().with_root_certificates(https::roots(ca_pem));
        let config = match certificate {
            None => builder.with_no_client_auth(),
            Some(pair) => {
                let key = PrivateKeyDer::from_pem_slice(pair.key_pem.as_bytes()).expect("PEM");
                builder.with_client_auth_cert(https::chain(&pair.cert_pem), key).expect("a pair")
            }
        };
        Client { port, source: Ipv4Addr::LOCALHOST, tls: tokio_rustls::TlsConnector::from(Arc::new(config)) }
    }

    /// Connects from another loopback address.
    pub fn at(self, source: Ipv4Addr) -> Client {
        Client { source, ..self }
    }

    async fn dial(&self) -> TcpStream {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((self.source, 0).into()).expect("a loopback address");
        socket.connect((Ipv4Addr::LOCALHOST, self.port).into()).await.expect("a connection")
    }

    pub async fn open(&self, request: Request<Full<Bytes>>) -> http::Response<Incoming> {
        self.connect().await.send_request(request).await.expect("a response")
    }

    /// A connection for many requests.
    pub async fn connect(&self) -> SendRequest<Full<Bytes>> {
        let stream = self.dial().await;
        let name = ServerName::try_from("localhost").expect("a name");
        let stream = self.tls.connect(name, stream).await.expect("a TLS session");
        let (sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP/1.1");
        tokio::spawn(connection.with_upgrades());
        sender
    }

    pub async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Reply {
        let mut request = Request::builder().method(method).uri(path).header("host", "localhost");
        request = request.header("user-agent", "test/1");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = self.open(request.body(Full::new(body.into())).expect("a request")).await;
        let (parts, body) = response.into_parts();
        let body = body.collect().await.expect("a body").to_bytes();
        Reply { code: parts.status.as_u16(), headers: parts.headers, body }
    }

    pub async fn get(&self, path: &str) -> Reply {
        self.send(Method::GET, path, &[], "").await
    }

    /// Gets the path again until the reply has this code.
    pub async fn until_code(&self, path: &str, code: u16) -> Reply {
        let ask = async || Some(self.get(path).await).filter(|reply| reply.code == code);
        until(&format!("{path} answers {code}"), ask).await
    }

    pub async fn post(&self, path: &str, body: &Value) -> Reply {
        self.send(Method::POST, path, &[("content-type", "application/json")], body.to_string()).await
    }

    pub async fn put(&self, path: &str, body: &Value) -> Reply {
        self.send(Method::PUT, path, &[("content-type", "application/json")], body.to_string()).await
    }

    pub async fn patch(&self, path: &str, content_type: &str, body: &Value) -> Reply {
        self.send(Method::PATCH, path, &[("content-type", content_type)], body.to_string()).await
    }

    pub async fn merge(&self, path: &str, body: &Value) -> Reply {
        self.patch(path, crate::MERGE, body).await
    }

    pub async fn delete(&self, path: &str, body: &Value) -> Reply {
        self.send(Method::DELETE, path, &[("content-type", "application/json")], body.to_string()).await
    }

    /// Starts that many requests whose bodies never end, on one connection that closes with what is returned.
    pub async fn stall(&self, path: &str, count: usize) -> JoinSet<()> {
        let mut config = rustls::ClientConfig::clone(self.tls.config());
        config.alpn_protocols = vec![b"h2".to_vec()];
        let stream = self.dial().await;
        let name = ServerName::try_from("localhost").expect("a name");
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let stream = connector.connect(name, stream).await.expect("a TLS session");
        let (sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream))
                .await
                .expect("HTTP/2");
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { drop(connection.await) });
        for _ in 0..count {
            let body = StreamBody::new(futures::stream::pending::<Result<Frame<Bytes>, Infallible>>());
            let request = Request::post(format!("https://localhost{path}")).body(body).expect("a request");
            let mut sender = sender.clone();
            tasks.spawn(async move { drop(sender.send_request(request).await) });
        }
        let seen = |metrics: &str| {
            let name = "apiserver_current_inflight_requests{request_kind=\"mutating\"} ";
            let line = metrics.lines().find_map(|line| line.strip_prefix(name));
            line.and_then(|number| number.parse::<usize>().ok()).unwrap_or(0)
        };
        while seen(&self.get("/metrics").await.text()) < count {}
        tasks
    }

    pub async fn watch(&self, path: &str) -> Lines {
        let request = Request::builder().uri(path).header("host", "localhost");
        let response = self.open(request.body(Full::new(Bytes::new())).expect("a request")).await;
        assert_eq!(response.status(), 200);
        Lines { body: response.into_body(), rest: Vec::new() }
    }
}

/// The events of a watch.
pub struct Lines {
    body: Incoming,
    rest: Vec<u8>,
}

impl Lines {
    /// None at the end of the stream.
    pub async fn next(&mut self) -> Option<Value> {
        loop {
            if let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.rest.drain(..=end).collect();
                return Some(serde_json::from_slice(&line).expect("an event"));
            }
            match self.body.frame().await {
                Some(Ok(frame)) => self.rest.extend_from_slice(&frame.into_data().unwrap_or_default()),
                Some(Err(_)) | None => return None,
            }
        }
    }

    /// `TYPE name`
    pub async fn line(&mut self) -> String {
        let event = self.next().await.expect("one more event");
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        format!("{} {}", text(&event["type"]), text(&event["object"]["metadata"]["name"]))
    }
}

/// Asks again until there is an answer: caches and configurations follow the store, and files, a moment later.
pub async fn until<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let poll = Poll { interval: Duration::from_millis(20), timeout: Duration::from_secs(60) };
    // An attempt may hang.
    let found = tokio::time::timeout(poll.timeout, poll.until(async || ask().await.ok_or(()))).await;
    found.ok().and_then(Result::ok).unwrap_or_else(|| panic!("not so within a minute: {what}"))
}
