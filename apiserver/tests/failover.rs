//! The components' client, with the kubeconfigs that `pki` writes, against servers that fail in different ways.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use balsa_apiserver::authn::request_client_certificate;
use balsa_apiserver::pki::{Authority, Kubeconfig, Usage};
use balsa_client::{Client, ClientConfig, Credential};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;

const PATIENCE: Duration = Duration::from_secs(50);

#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Serving,
    Gone,
    Hanging,
    WithoutStore,
}

#[tokio::test]
async fn a_client_leaves_a_server_that_fails() {
    let check = async |fault| {
        let site = Site::new();
        let (a, b) = (site.serve("a").await, site.serve("b").await);
        let client = Client::new(site.kubeconfig("alice", &[&a])).unwrap();
        expect(&client, "a CN=alice").await;
        site.kubeconfig("alice", &[&a, &b]);
        a.state.send_replace(fault);
        let start = Instant::now();
        expect(&client, "b CN=alice").await;
        println!("{fault:?}: moved after {:?}", start.elapsed());
        let newcomer = Client::new(site.kubeconfig("alice", &[&a, &b])).unwrap();
        expect(&newcomer, "b CN=alice").await;
    };
    tokio::join!(check(State::Gone), check(State::Hanging), check(State::WithoutStore));
}

#[tokio::test]
async fn clients_follow_their_kubeconfig_but_for_what_was_overridden() {
    let (site, other) = (Site::new(), Site::new());
    let (a, b) = (site.serve("a").await, other.serve("b").await);
    let mut config = site.kubeconfig("alice", &[&a]);
    let client = Client::new(config.clone()).unwrap();
    config.credential = Credential::Token("account".into());
    let derived = Client::new(config).unwrap();
    std::fs::write(site.path(), "half written").unwrap();
    expect(&client, "a CN=alice").await;
    expect(&derived, "a Bearer account").await;

    other.kubeconfig("bob", &[&b]);
    std::fs::rename(other.path(), site.path()).unwrap();
    expect(&client, "b CN=bob").await;
    expect(&derived, "b Bearer account").await;
}

#[tokio::test]
async fn a_connection_ends_with_its_certificate() {
    let mut site = Site::new();
    let a = site.serve("a").await;
    a.state.send_replace(State::Hanging);
    site.authority = site.authority.with_lifetime(Duration::from_secs(2));
    let client = Client::new(site.kubeconfig("alice", &[&a])).unwrap();
    let ended = tokio::time::timeout(PATIENCE, client.get_path(&["who"], &[])).await;
    ended.expect("the call ends before its own timeout").unwrap_err();
}

/// Asks until the server and the user that it sees are as `wanted`.
async fn expect(client: &Client, wanted: &str) {
    let (start, mut pace) = (Instant::now(), tokio::time::interval(Duration::from_millis(50)));
    loop {
        pace.tick().await;
        match client.post_path::<String>(&["who"], &()).await {
            Ok(answer) if answer == wanted => return,
            other => assert!(start.elapsed() < PATIENCE, "wanted {wanted}, got {other:?}"),
        }
    }
}

struct Site {
    folder: tempfile::TempDir,
    authority: Authority,
}

#[derive(Clone)]
struct Server {
    name: &'static str,
    url: String,
    state: watch::Sender<State>,
}

impl Site {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let authority = Authority::ensure(&folder.path().join("ca.crt"), &folder.path().join("ca.key"), "ca");
        Self { folder, authority: authority.expect("a CA") }
    }

    fn path(&self) -> std::path::PathBuf {
        self.folder.path().join("kubeconfig")
    }

    fn kubeconfig(&self, user: &str, servers: &[&Server]) -> ClientConfig {
        let usage = Usage::Client { common_name: user.into(), organizations: Vec::new() };
        let credential = &self.authority.ensure_leaf(self.folder.path(), user, &usage).expect("a pair");
        let urls: Vec<_> = servers.iter().map(|server| server.url.clone()).collect();
        let file =
            Kubeconfig { server: &urls[0], user, ca_pem: self.authority.certificate_pem(), credential };
        file.write(&self.path(), &urls).expect("a file");
        ClientConfig::from_kubeconfig(&self.path(), "test").expect("a kubeconfig")
    }

    async fn serve(&self, name: &'static str) -> Server {
        let usage = Usage::Server { common_name: name.into(), sans: vec!["127.0.0.1".into()] };
        let pair = self.authority.issue(&usage).expect("a pair");
        let cert = CertificateDer::from_pem_slice(pair.cert_pem.as_bytes()).expect("PEM");
        let key = PrivateKeyDer::from_pem_slice(pair.key_pem.as_bytes()).expect("PEM");
        let tls = rustls::ServerConfig::builder().with_client_cert_verifier(request_client_certificate());
        let mut tls = tls.with_single_cert(vec![cert], key).expect("a pair");
        tls.alpn_protocols = vec![b"h2".to_vec()];
        let acceptor = TlsAcceptor::from(Arc::new(tls));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("https://{}", listener.local_addr().expect("an address"));
        let server = Server { name, url, state: watch::Sender::new(State::Serving) };
        let handle = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(server.clone().connection(acceptor.clone(), stream));
            }
        });
        handle
    }
}

impl Server {
    async fn connection(self, acceptor: TlsAcceptor, stream: TcpStream) {
        let Ok(stream) = acceptor.accept(stream).await else { return };
        let subject = stream.get_ref().1.peer_certificates().map(|chain| {
            x509_parser::parse_x509_certificate(&chain[0]).expect("a certificate").1.subject().to_string()
        });
        let mut state = self.state.subscribe();
        let service = hyper::service::service_fn(|request| self.clone().answer(request, subject.clone()));
        tokio::select! {
            biased;
            _ = state.wait_for(|state| *state == State::Gone) => {}
            _ = http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service) => {}
        }
    }

    async fn answer(
        self,
        request: Request<Incoming>,
        subject: Option<String>,
    ) -> Result<Response<String>, Infallible> {
        let state = *self.state.borrow();
        let code = match state {
            State::Serving => 200,
            State::WithoutStore => 500,
            State::Gone | State::Hanging => std::future::pending().await,
        };
        let user =
            subject.unwrap_or_else(|| request.headers()["authorization"].to_str().expect("text").into());
        Ok(Response::builder().status(code).body(format!("\"{} {user}\"", self.name)).expect("a response"))
    }
}
