//! Real requests through the proxy to a backend of the test, over loopback.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use expect_test::expect;
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use k8s_openapi::ByteString;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use rustls::sign::SingleCertAndKey;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::body::{Body, BoxError};
use super::verbatim::{Masking, Originals};
use super::{Proxy, accept};
use crate::plan::Input;
use crate::world::Slice;
use crate::{fixture, plan, self_signed};

const HTTP_GATEWAY: &str = "Gateway a/gate: {spec: {listeners: [{port: FRONT, protocol: HTTP}]}}";
const OBJECTS: &str = "
Service a/web:
  spec: {ports: [{name: h1, port: 1}, {name: h2, port: 2, appProtocol: kubernetes.io/h2c}, {name: self, port: 3},
    {name: dead, port: 4}, {name: none, port: 5}, {name: half, port: 6}, {name: tls, port: 7},
    {name: both, port: 8}]}
EndpointSlice a/secure: {ports: [{name: tls, port: SECURE}]}
EndpointSlice a/one: {ports: [{name: both, port: LIVE}]}
EndpointSlice a/other: {ports: [{name: both, port: SECOND}]}
EndpointSlice a/live: {ports: [{name: h1, port: LIVE}, {name: h2, port: LIVE}, {name: half, port: LIVE}, {name: self, port: FRONT}]}
EndpointSlice a/dead: {ports: [{name: dead, port: DEAD}, {name: half, port: DEAD}]}
HTTPRoute a/route:
  spec:
    parentRefs: [{name: gate}]
    rules:
    - {backendRefs: [{name: web, port: 1}]}
    - {matches: [{path: {value: /h2c}}], backendRefs: [{name: web, port: 2}]}
    - {matches: [{path: {value: /loop}}], backendRefs: [{name: web, port: 3}]}
    - {matches: [{path: {value: /dead}}], backendRefs: [{name: web, port: 4}]}
    - {matches: [{path: {value: /none}}], backendRefs: [{name: web, port: 5}]}
    - {matches: [{path: {value: /half}}], backendRefs: [{name: web, port: 6}]}
    - {matches: [{path: {value: /never}}], timeouts: {request: 1ms}, backendRefs: [{name: web, port: 1}]}
    - matches: [{path: {value: /moved}}]
      filters: [{type: RequestRedirect, requestRedirect: {scheme: https, path: {replacePrefixMatch: /}}}]
    - matches: [{path: {value: /old}}]
      backendRefs: [{name: web, port: 1}]
      filters:
      - {type: URLRewrite, urlRewrite: {hostname: inner.test, path: {replacePrefixMatch: /new/}}}
      - {type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: a, value: added}], remove: [b]}}
      - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: c, value: set}]}}
";

pub(super) struct Site {
    proxy: Arc<Proxy>,
    pub(super) front: SocketAddr,
    pub(super) live: SocketAddr,
    second: SocketAddr,
    /// Has a self-signed certificate.
    pub(super) secure: SocketAddr,
    /// Holds a port that refuses connections.
    dead: TcpSocket,
}

impl Site {
    pub(super) async fn start(flags: &str) -> Self {
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let front = TcpListener::bind(any).await.unwrap();
        let dead = TcpSocket::new_v4().unwrap();
        dead.bind(any).unwrap();
        let certificate = Arc::new(SingleCertAndKey::from(self_signed::certificate()));
        let mut tls = rustls::ServerConfig::builder().with_no_client_auth().with_cert_resolver(certificate);
        tls.alpn_protocols = vec![b"h2".to_vec()];
        let site = Self {
            proxy: Arc::new(Proxy::new(&fixture::args(flags))),
            front: front.local_addr().unwrap(),
            live: start_backend(None).await,
            second: start_backend(None).await,
            secure: start_backend(Some(Arc::new(tls).into())).await,
            dead,
        };
        site.install(HTTP_GATEWAY);
        tokio::spawn(accept(site.proxy.clone(), front, CancellationToken::new()));
        site
    }

    /// Returns the messages of the events.
    pub(super) fn install(&self, objects: &str) -> BTreeSet<String> {
        self.install_with(objects, |_| {})
    }

    pub(super) fn install_with(&self, objects: &str, adjust: impl FnOnce(&mut Input)) -> BTreeSet<String> {
        let mut yaml = [OBJECTS, objects].concat();
        let dead = self.dead.local_addr().unwrap();
        for (name, address) in [
            ("FRONT", self.front),
            ("LIVE", self.live),
            ("SECOND", self.second),
            ("SECURE", self.secure),
            ("DEAD", dead),
        ] {
            yaml = yaml.replace(&format!("port: {name}"), &format!("port: {}", address.port()));
        }
        let on_loopback = |slice: EndpointSlice| Slice {
            service: format!("{}/web", slice.metadata.namespace.as_ref().unwrap()),
            ready: vec![[127, 0, 0, 1].into()],
            ..Slice::of(slice)
        };
        let mut input = fixture::input(&fixture::objects(&yaml), on_loopback);
        input.http_port = self.front.port();
        adjust(&mut input);
        let plan = plan::plan(&input);
        self.proxy.install(plan.table);
        plan.report.events.into_values().filter_map(|event| event.message).collect()
    }

    pub(super) async fn send(&self, line: &str, headers: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.front).await.unwrap();
        let text = format!("{line} HTTP/1.1\nHost: a.test\n{headers}\n").replace('\n', "\r\n");
        stream.write_all(text.as_bytes()).await.unwrap();
        stream
    }

    pub(super) async fn get(&self, path: &str, headers: &str) -> String {
        let mut text = String::new();
        let mut stream = self.send(&format!("GET {path}"), &format!("Connection: close\n{headers}")).await;
        stream.read_to_string(&mut text).await.unwrap();
        let lines =
            text.lines().filter(|line| !line.starts_with("date") && !line.starts_with("content-length"));
        lines.collect::<Vec<_>>().join("\n").replace(&self.front.port().to_string(), "FRONT")
    }
}

async fn start_backend(tls: Option<tokio_rustls::TlsAcceptor>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serve = move |stream: TcpStream, tls: Option<tokio_rustls::TlsAcceptor>| async move {
        let stream = match tls {
            Some(tls) => Either::Left(tls.accept(stream).await.ok()?),
            None => Either::Right(stream),
        };
        // hyper would refuse a target with quotes. This way it sees underscores.
        let stream = Masking::new(stream, Originals::default());
        let service = hyper::service::service_fn(move |request| backend(request, address));
        let server = auto::Builder::new(TokioExecutor::new());
        server.serve_connection_with_upgrades(TokioIo::new(stream), service).into_owned().await.ok()
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, tls.clone()));
        }
    });
    address
}

/// Answers with the status that the header `Verdict` asks for, and tells in `X-Seen` what it was sent.
fn authenticate(request: &Request<Incoming>) -> Response<Body> {
    let headers =
        request.headers().iter().map(|(name, value)| format!(" {name}:{}", value.to_str().unwrap()));
    let seen = format!("{} {}{}", request.method(), request.uri(), headers.collect::<String>());
    let response = Response::builder()
        .status(request.headers().get("verdict").map_or("401", |it| it.to_str().unwrap()))
        .header("x-seen", seen)
        .header("x-user", "ann")
        .header("set-cookie", "login=1")
        .header("www-authenticate", "Bearer");
    response.body("private".to_owned().map_err(BoxError::from).boxed()).unwrap()
}

/// Echoes tunnels and the bodies of POSTs, reads those of PUTs, and describes other requests.
async fn backend(request: Request<Incoming>, address: SocketAddr) -> Result<Response<Body>, Infallible> {
    if request.uri().path().starts_with("/verify") {
        return Ok(authenticate(&request));
    }
    if request.uri() == "/app/pod" {
        return Ok(Response::new(address.to_string().map_err(BoxError::from).boxed()));
    }
    if request.uri() == "/never" {
        return std::future::pending().await;
    }
    if request.method() == "PUT" {
        let received = request.into_body().collect().await.is_ok();
        return Ok(Response::new(format!("received: {received}").map_err(BoxError::from).boxed()));
    }
    if request.method() == "POST" && !request.headers().contains_key("upgrade") {
        return Ok(Response::new(request.into_body().map_err(BoxError::from).boxed()));
    }
    if let Some(offered) = request.headers().get("upgrade") {
        let protocol = request.headers().get("switch-to").unwrap_or(offered).clone();
        tokio::spawn(async move {
            let (mut from, mut to) =
                tokio::io::split(TokioIo::new(hyper::upgrade::on(request).await.unwrap()));
            tokio::io::copy(&mut from, &mut to).await
        });
        let response =
            Response::builder().status(101).header("connection", "upgrade").header("upgrade", protocol);
        return Ok(response.body(Body::default()).unwrap());
    }
    let mut lines: Vec<_> =
        request.headers().iter().map(|(name, value)| format!("{name}={}", value.to_str().unwrap())).collect();
    lines.sort();
    let text = format!("{} {:?}\n{}", request.uri(), request.version(), lines.join("\n"));
    Ok(Response::new(text.map_err(BoxError::from).boxed()))
}

pub(super) fn tls_secret(name: &str, chain: String, key: &rcgen::KeyPair) -> String {
    let [chain, key] = [chain, key.serialize_pem()].map(|pem| ByteString(pem.into()));
    format!("\nSecret a/{name}: {}", json!({ "data": { "tls.crt": chain, "tls.key": key } }))
}

pub(super) async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut text = String::new();
    while !text.ends_with(end) {
        text.push(stream.read_u8().await.expect(&text).into());
    }
    text
}

#[tokio::test]
async fn filters_apply_and_clients_cannot_forge_their_address() {
    let headers = "X-Forwarded-For: 10.9.9.9\nX_Real_IP: 10.9.9.9\nForwarded: for=10.9.9.9\nX-Forwarded-Ssl: on\n\
        Connection: x-real-ip, upgrade, hop\nUpgrade: h2c\nHop: 1\nA: given\nB: given\nCookie: a\nCookie: b\n";
    expect![[r#"
        HTTP/1.1 200 OK
        c: set
        connection: close

        /new/x?q=%2e HTTP/1.1
        a=added
        a=given
        cookie=a; b
        host=inner.test
        x-balsa-hops=1
        x-forwarded-for=127.0.0.1
        x-forwarded-host=a.test
        x-forwarded-port=FRONT
        x-forwarded-proto=http
        x-real-ip=127.0.0.1"#]]
    .assert_eq(&Site::start("").await.get("//%6fld/x?q=%2e", headers).await);
}

#[tokio::test]
async fn each_case_has_its_answer() {
    let site = Site::start("").await;
    for (path, headers, expected) in [
        ("/h2c", "", "http://a.test/h2c HTTP/2.0"),
        ("/h2c?a=\"", "", "http://a.test/h2c?a=%22 HTTP/2.0"),
        ("/", "Connection: upgrade\nUpgrade: derp\n", "200 OK"),
        ("/moved/x?q", "", "location: https://a.test/x?q"),
        ("/x/%2e%2e/old", "", "400 Bad Request"),
        ("/", "Host: b.test\n", "400 Bad Request"),
        ("/dead", "", "502 Bad Gateway"),
        ("/none", "", "503 Service Unavailable"),
        ("/never", "", "504 Gateway Timeout"),
        ("/loop", "", "508 Loop Detected"),
    ]
    .into_iter()
    .chain([("/half", "", "200 OK"); 16])
    {
        let answer = site.get(path, headers).await;
        assert!(answer.contains(expected), "{path}: {answer}");
    }
}

#[tokio::test]
async fn a_refused_connection_loses_no_body() {
    let site = Site::start("").await;
    for _ in 0..20 {
        let mut stream = site.send("POST /half", "Content-Length: 3\n").await;
        stream.write_all(b"a=1").await.unwrap();
        let head = read_until(&mut stream, "\r\n\r\n").await;
        assert!(head.starts_with("HTTP/1.1 200"), "{head}");
        assert_eq!(read_until(&mut stream, "1").await, "a=1");
    }
}

/// The backend reads bytes, since hyper would refuse some of these targets.
#[tokio::test]
async fn the_backend_gets_the_target_as_it_was_sent() {
    let (mut site, backend) = (Site::start("").await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    site.live = backend.local_addr().unwrap();
    site.install(HTTP_GATEWAY);
    let mut client = TcpStream::connect(site.front).await.unwrap();
    for (sent, expected) in [
        ("/uri/https://a.example/b", None),
        ("//%61/%7e%2f?", None),
        (r#"/uri?ids=["a"]"#, None),
        (r#"/half/<`>?a="_"&b=%22"#, None),
        (r#"http://a.test/x?""#, Some(r#"/x?""#)),
        (r#"/old/a//%62?""#, Some(r#"/new/a//%62?""#)),
    ] {
        let request = format!("POST {sent} HTTP/1.1\r\nHost: a.test\r\nContent-Length: 5\r\n\r\na \"b.");
        client.write_all(request.as_bytes()).await.unwrap();
        let mut stream = tokio::select! {
            accepted = backend.accept() => accepted.unwrap().0,
            _ = client.read_u8() => panic!("{sent} did not reach the backend"),
        };
        assert_eq!(
            read_until(&mut stream, "\r\n").await,
            format!("POST {} HTTP/1.1\r\n", expected.unwrap_or(sent))
        );
        read_until(&mut stream, "\r\n\r\n").await;
        assert_eq!(read_until(&mut stream, ".").await, "a \"b.");
        stream.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").await.unwrap();
        assert!(read_until(&mut client, "\r\n\r\n").await.starts_with("HTTP/1.1 204"));
    }
}

#[tokio::test]
async fn silent_connections_keep_nobody_out_and_are_closed() {
    let site = Site::start("--max-connections=1").await;
    let mut silent = TcpStream::connect(site.front).await.unwrap();
    silent.write_all(b"GET / HT").await.unwrap();
    assert!(site.get("/", "").await.contains("200 OK"));
    tokio::time::pause();
    let began = tokio::time::Instant::now();
    tokio::time::advance(crate::limits::FIRST_REQUEST_TIMEOUT).await;
    tokio::time::resume();
    assert!(silent.read_u8().await.is_err() && began.elapsed() < crate::limits::KEEP_ALIVE);
}

#[tokio::test]
async fn a_slow_client_leaves_room_for_others() {
    let site = Site::start("--max-connections=2").await;
    let mut slow = site.send("POST /", "Content-Length: 9\n").await;
    read_until(&mut slow, "\r\n\r\n").await;
    assert!(site.send("GET /", "").await.read_u8().await.is_err());
    let other = TcpSocket::new_v4().unwrap();
    other.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut other = other.connect(site.front).await.unwrap();
    other.write_all(b"GET / HTTP/1.0\r\n\r\n").await.unwrap();
    assert!(read_until(&mut other, "\r\n").await.contains("200 OK"));
}

#[tokio::test]
async fn bodies_stream_in_both_directions_while_the_table_changes() {
    for line in ["POST /", "POST /h2c"] {
        let site = Site::start("").await;
        let mut stream = site.send(line, "Transfer-Encoding: chunked\n").await;
        for chunk in ["3\r\none\r\n", "3\r\ntwo\r\n", "0\r\n\r\n"] {
            stream.write_all(chunk.as_bytes()).await.unwrap();
            read_until(&mut stream, chunk).await;
            site.install("");
        }
    }
}

#[tokio::test]
async fn a_websocket_passes_and_counts_as_a_connection() {
    let site = Site::start("--max-connections=1").await;
    let mut stream = site.send("GET /", "Connection: keep-alive, Upgrade\nUpgrade: WebSocket\n").await;
    let head = read_until(&mut stream, "\r\n\r\n").await;
    assert!(head.starts_with("HTTP/1.1 101") && head.contains("upgrade: websocket"), "{head}");
    stream.write_all(b"ping").await.unwrap();
    assert_eq!(read_until(&mut stream, "ping").await, "ping");
    assert!(site.send("GET /", "").await.read_u8().await.is_err());
}

#[tokio::test]
async fn the_server_name_chooses_certificate_and_listener() {
    let site = Site::start("").await;
    let mut yaml = "Gateway a/gate:
      spec:
        listeners:
        - {port: FRONT, protocol: HTTPS, hostname: '*.test', tls: {certificateRefs: [{name: a.test}, {name: b.test}]}}
        - {port: FRONT, protocol: HTTPS, hostname: c.test, tls: {certificateRefs: [{name: c.test}]}}".to_owned();
    let mut roots = rustls::RootCertStore::empty();
    for name in ["a.test", "b.test", "c.test"] {
        let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        yaml += &tls_secret(name, made.cert.pem(), &made.signing_key);
        roots.add(made.cert.der().clone()).unwrap();
    }
    site.install(&yaml);
    let config = rustls::ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let ask = async |name: &'static str, url: &str| {
        let stream = TcpStream::connect(site.front).await.unwrap();
        let stream = TokioIo::new(connector.connect(name.try_into().unwrap(), stream).await.ok()?);
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        Some(sender.send_request(Request::get(url).body(String::new()).unwrap()).await.unwrap().status())
    };
    assert_eq!(ask("b.test", "https://a.test/").await, Some(StatusCode::OK));
    assert_eq!(ask("c.test", "https://c.test/").await, Some(StatusCode::OK));
    assert_eq!(ask("a.test", "https://c.test/").await, Some(StatusCode::MISDIRECTED_REQUEST));
    assert_eq!(ask("other.example", "https://a.test/").await, None);
}

#[tokio::test]
async fn certificates_of_version_1_and_of_authorities_are_served() {
    let site = Site::start("").await;
    let (key, other_key) = (rcgen::KeyPair::generate().unwrap(), rcgen::KeyPair::generate().unwrap());
    let mut params = rcgen::CertificateParams::default();
    let mut version_1 = params.self_signed(&key).unwrap().der().to_vec();
    let version = version_1.windows(5).position(|field| field == [0xa0, 3, 2, 1, 2]).unwrap();
    version_1[version + 4] = 0;
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let authority = params.self_signed(&key).unwrap().der().to_vec();
    let config =
        balsa_base::unverified::client_config(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    for (der, key, is_served) in
        [(&version_1, &key, true), (&authority, &key, true), (&version_1, &other_key, false)]
    {
        let chain = format!(
            "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
            BASE64_STANDARD.encode(der)
        );
        let gateway = "Gateway a/gate: {spec: {listeners: [{port: FRONT, protocol: HTTPS, tls: {certificateRefs: [{name: old}]}}]}}";
        site.install(&[gateway, &tls_secret("old", chain, key)].concat());
        let stream = TcpStream::connect(site.front).await.unwrap();
        assert_eq!(connector.connect("a.test".try_into().unwrap(), stream).await.is_ok(), is_served);
    }
}
