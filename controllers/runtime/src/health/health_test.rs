//! Which client gets which path of the secure port, over real TLS.

use balsa_controller_testing::pki::{TestCa, parse_flags};
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

/// Signed by this authority, for this name and group.
type Certified<'a> = Option<(&'a TestCa, &'a str, &'a str)>;

async fn get(port: &Arc<Port>, server: &TestCa, client: Certified<'_>, path: &str, headers: &str) -> String {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(server.issuer.der().clone()).unwrap();
    let config = rustls::ClientConfig::builder().with_root_certificates(roots);
    let config = match client {
        None => config.with_no_client_auth(),
        Some((ca, name, group)) => {
            let (key, mut params) = (KeyPair::generate().unwrap(), CertificateParams::default());
            params.distinguished_name.push(DnType::CommonName, name);
            params.distinguished_name.push(DnType::OrganizationName, group);
            let chain = vec![params.signed_by(&key, &ca.issuer).unwrap().der().clone()];
            config.with_client_auth_cert(chain, PrivateKeyDer::Pkcs8(key.serialize_der().into())).unwrap()
        }
    };
    let (near, far) = tokio::io::duplex(1 << 16);
    let (far, peer) = Connections::new(Limits::FEW_CLIENTS).admit(far, None);
    tokio::spawn(port.clone().converse(far, peer));
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let mut stream = connector.connect("localhost".try_into().unwrap(), near).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test]
async fn health_is_open_and_metrics_need_a_permitted_user() {
    let (users, proxies) = (TestCa::new("users"), TestCa::new("proxies"));
    let key = KeyPair::generate().unwrap();
    let serving =
        CertificateParams::new(["localhost".to_owned()]).unwrap().signed_by(&key, &users.issuer).unwrap();
    let line = format!(
        "--client-ca-file={} --requestheader-client-ca-file={} --requestheader-allowed-names=front \
         --tls-cert-file={} --tls-private-key-file={}",
        users.path("ca.crt"),
        proxies.path("ca.crt"),
        users.write("tls.crt", &serving.pem()),
        users.write("tls.key", &key.serialize_pem()),
    );
    let flags = Box::leak(Box::new(parse_flags(&line).unwrap()));
    let port = Port::new(Health::default(), flags, &CancellationToken::new()).await.unwrap();
    metrics::leader("test").set(1);
    let master = "X-Remote-User: eve\r\nX-Remote-Group: system:masters\r\n";
    let shown = "leader_election_master_status{name=\"test\"} 1";
    for (client, path, headers, expected) in [
        (None, "/healthz", "", "200 OK"),
        (None, "/readyz", "", "not complete"),
        (None, "/metrics", master, "User \"system:anonymous\" cannot get"),
        (Some((&users, "ann", "system:masters")), "/metrics", "", shown),
        (Some((&users, "front", "staff")), "/metrics", master, "User \"front\" cannot get"),
        (Some((&proxies, "front", "staff")), "/metrics", master, shown),
        (Some((&proxies, "other", "system:masters")), "/metrics", master, "403"),
    ] {
        let response = get(&port, &users, client, path, headers).await;
        assert!(response.contains(expected), "{path}: expected {expected} in {response}");
    }
    let (ready, fired) = oneshot::channel();
    port.health.when(ready).send(()).unwrap();
    fired.await.unwrap();
    assert!(get(&port, &users, None, "/readyz", "").await.contains("200 OK"));
}
