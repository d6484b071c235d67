//! Peers and clients over TLS: who is let in, and that a renewed certificate needs no restart.

use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_base::{server_cert, tls_client};
use balsa_store::Config;
use balsa_store::config::{Address, PemFiles, Url};
use rcgen::SerialNumber;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};

use super::closed_port::{ELECTION_TIMEOUT, all_serve};
use crate::harness::authority::Authority;
use crate::harness::{Cluster, local_url};

fn with_tls(urls: &mut [Url]) {
    urls.iter_mut().for_each(|url| url.tls = true);
}

/// One member whose client port speaks TLS.
fn serving_tls(files: &PemFiles) -> Cluster {
    Cluster::start(1, |config| {
        with_tls(&mut config.listen_client_urls);
        config.client_tls = files.clone();
    })
}

fn peers_over_tls(config: &mut Config, files: PemFiles) {
    with_tls(&mut config.listen_peer_urls);
    with_tls(&mut config.initial_advertise_peer_urls);
    config.initial_cluster.values_mut().for_each(|urls| with_tls(urls));
    config.peer_tls = files;
}

#[test]
fn members_talk_over_tls_and_a_stranger_is_left_out() {
    let dir = tempfile::tempdir().unwrap();
    let (ours, foreign) = (Authority::new(dir.path(), "ours"), Authority::new(dir.path(), "foreign"));
    let pair = PemFiles { allowed_cns: vec!["peer".into()], ..ours.issue("peer") };
    let mut cluster = Cluster::start(3, |config| peers_over_tls(config, pair.clone()));
    cluster.block_on(async |cluster| {
        for member in 0..3 {
            cluster.put(member, &format!("k{member}"), "x").await.unwrap();
        }
    });
    let left_out = (cluster.leader() + 1) % 3;
    // One whose CA nobody knows, then one with the right CA and the wrong name.
    let strangers = [foreign.issue("peer"), ours.issue("somebody")];
    for files in strangers {
        cluster.kill(left_out);
        let asked = (left_out + 1) % 3;
        cluster.start_with(left_out, |config| config.peer_tls = files.clone());
        cluster.block_on(async |cluster| {
            let key = "without";
            cluster.put_within(asked, key, "x", Duration::from_secs(10)).await;
            let served = tokio::time::timeout(Duration::from_secs(1), cluster.get(left_out, key, true)).await;
            assert!(!matches!(served, Ok(Ok(_))), "it must not come to serve");
        });
    }
    cluster.kill(left_out);
    cluster.restart_with(left_out, |config| config.peer_tls = pair.clone()).unwrap();
    cluster.block_on(async |cluster| {
        assert_eq!(cluster.get(left_out, "without", false).await.unwrap().as_deref(), Some("x"));
    });
}

#[test]
fn all_members_serve_over_tls_while_the_leaders_peer_port_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    let pair =
        PemFiles { allowed_cns: vec!["peer".into()], ..Authority::new(dir.path(), "ours").issue("peer") };
    let cluster = Cluster::start_linked(3, |config| {
        peers_over_tls(config, pair.clone());
        config.election_timeout = ELECTION_TIMEOUT;
    });
    cluster.link(cluster.leader()).cut();
    cluster.block_on(all_serve);
}

#[test]
fn a_member_joins_over_tls_if_its_certificate_is_known() {
    let dir = tempfile::tempdir().unwrap();
    let (ours, foreign) = (Authority::new(dir.path(), "ours"), Authority::new(dir.path(), "foreign"));
    let pair = ours.issue("peer");
    assert!(pair.require_client_cert);
    let mut cluster = Cluster::start(1, |config| peers_over_tls(config, pair.clone()));
    let url = Url { tls: true, ..local_url() };
    cluster.block_on(async |cluster| {
        cluster.put(0, "a", "1").await.unwrap();
        cluster.add_member(0, &url, false).await.unwrap();
    });
    let stranger = cluster.join("stranger", &url, |config| config.peer_tls = foreign.issue("peer"));
    let refused = cluster.ended(stranger).unwrap_err();
    assert!(refused.contains("could not retrieve cluster information"), "{refused}");
    // Known, but it calls with a certificate for another host.
    let elsewhere = ours.issue_for("elsewhere", &["192.0.2.1"]);
    let moved = PemFiles { client_cert: elsewhere.cert, client_key: elsewhere.key, ..pair.clone() };
    let displaced = cluster.join("displaced", &url, |config| config.peer_tls = moved.clone());
    let refused = cluster.ended(displaced).unwrap_err();
    assert!(refused.contains("could not retrieve cluster information"), "{refused}");
    let other = ours.issue("other-peer");
    let joined = cluster.join("m1", &url, |config| config.peer_tls = other.clone());
    cluster.ready(joined).unwrap();
    cluster.block_on(async |cluster| {
        assert_eq!(cluster.get(joined, "a", false).await.unwrap().as_deref(), Some("1"));
        cluster.put(joined, "b", "1").await.unwrap();
    });
    cluster.kill_and_restart(joined);
    cluster.block_on(async |cluster| cluster.put(joined, "c", "1").await.map(drop).unwrap());
}

#[test]
fn certificates_of_their_own_making_suffice_when_asked_for() {
    let own = PemFiles { self_signed_years: Some(1), ..PemFiles::default() };
    let cluster = Cluster::start(3, |config| peers_over_tls(config, own.clone()));
    cluster.block_on(async |cluster| cluster.put(0, "a", "1").await.unwrap());
    let key = cluster.config(0).data_dir.join("fixtures/peer/key.pem");
    let mode = std::os::unix::fs::MetadataExt::mode(&std::fs::metadata(key).unwrap());
    assert_eq!(mode & 0o777, 0o600);
}

/// The certificate that the client port shows.
async fn shown(url: &Url, files: &PemFiles) -> CertificateDer<'static> {
    let read = |path: &Option<PathBuf>| std::fs::read(path.as_ref().unwrap()).unwrap();
    let verifier = server_cert::verifier(server_cert::roots(&read(&files.trusted_ca)).unwrap());
    let config = tls_client::config(verifier, Some((&read(&files.cert), &read(&files.key)))).unwrap();
    let stream = tokio::net::TcpStream::connect(url.authority()).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let stream = TlsConnector::from(std::sync::Arc::new(config)).connect(name, stream).await.unwrap();
    stream.get_ref().1.peer_certificates().unwrap()[0].clone().into_owned()
}

#[test]
fn a_renewed_certificate_is_shown_without_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(dir.path(), "ours");
    let (server, client) = (ours.issue("server"), ours.issue("client"));
    let cluster = serving_tls(&server);
    cluster.block_on(async |cluster| {
        let url = &cluster.config(0).listen_client_urls[0];
        let before = shown(url, &client).await;
        assert_eq!(shown(url, &client).await, before);
        ours.issue("server");
        assert_ne!(shown(url, &client).await, before);
    });
}

/// What `get a` prints, over TLS.
fn get(program: &str, endpoint: &str, files: &PemFiles, dir: &Path) -> String {
    String::from_utf8_lossy(&run_get(program, endpoint, files, dir).stdout).into_owned()
}

fn run_get(program: &str, endpoint: &str, files: &PemFiles, dir: &Path) -> std::process::Output {
    let mut command = std::process::Command::new(program);
    command.args(["--endpoints", endpoint, "--command-timeout", "2s", "get", "a"]).current_dir(dir);
    for (flag, file) in [("--cacert", &files.trusted_ca), ("--cert", &files.cert), ("--key", &files.key)] {
        command.args(file.iter().flat_map(|file| [flag.as_ref(), file.as_os_str()]));
    }
    command.env("ETCDCTL_API", "3").output().unwrap()
}

#[test]
fn a_rejected_client_certificate_is_reported_as_by_etcdctl() {
    let dir = tempfile::tempdir().unwrap();
    let server = Authority::new(dir.path(), "ours").issue("server");
    let foreign = Authority::new(dir.path(), "foreign").issue("client");
    let client = PemFiles { trusted_ca: server.trusted_ca.clone(), ..foreign };
    let cluster = serving_tls(&server);
    for program in ["etcdctl", crate::harness::balsactl()] {
        let error =
            String::from_utf8(run_get(program, &cluster.endpoint(0), &client, dir.path()).stderr).unwrap();
        assert!(error.contains("context deadline exceeded"), "{program}: {error}");
    }
}

#[test]
fn who_is_revoked_stays_out_from_then_on() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(dir.path(), "ours");
    let (server, client, other) = (ours.issue("server"), ours.issue("client"), ours.issue("other"));
    let list = dir.path().join("crl.pem");
    let serial = |files: &PemFiles| {
        let pem = std::fs::read(files.cert.as_ref().unwrap()).unwrap();
        let der = CertificateDer::from_pem_slice(&pem).unwrap();
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).unwrap();
        SerialNumber::from_slice(certificate.raw_serial())
    };
    ours.revoke(&list, &[]);
    let cluster = serving_tls(&PemFiles { crl: Some(list.clone()), ..server });
    let endpoint = cluster.endpoint(0);
    let get = |files: &PemFiles| get(crate::harness::balsactl(), &endpoint, files, dir.path());
    let put = std::process::Command::new(crate::harness::balsactl())
        .args(["--endpoints", &endpoint, "put", "a", "1", "--cacert"])
        .args([client.trusted_ca.as_ref().unwrap(), Path::new("--cert"), client.cert.as_ref().unwrap()])
        .args([Path::new("--key"), client.key.as_ref().unwrap()])
        .status();
    assert!(put.unwrap().success());
    assert_eq!(get(&client), "a\n1\n");
    ours.revoke(&list, &[serial(&client)]);
    assert_eq!((get(&client), get(&other)), (String::new(), "a\n1\n".to_owned()));
    std::fs::write(&list, "not a list").unwrap();
    assert_eq!((get(&client), get(&other)), (String::new(), "a\n1\n".to_owned()), "the last list stands");
}

#[test]
fn one_port_serves_both_schemes() {
    let dir = tempfile::tempdir().unwrap();
    let files = Authority::new(dir.path(), "ours").issue("both");
    let cluster = Cluster::start(1, |config| {
        config.listen_client_urls.push(Url { tls: true, ..config.listen_client_urls[0].clone() });
        config.client_tls = files.clone();
    });
    cluster.block_on(async |cluster| cluster.put(0, "a", "1").await.unwrap());
    assert_eq!(get("etcdctl", &format!("https://{}", cluster.authority(0)), &files, dir.path()), "a\n1\n");
}

#[test]
fn a_socket_of_the_file_system_carries_tls() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(dir.path(), "ours");
    let (server, client) = (ours.issue("server"), ours.issue("client"));
    // Stock programs want a host and a port for the file's name, without a folder.
    let (name, endpoint) = ("localhost:2379", "unixs://localhost:2379");
    let socket = Url { tls: true, address: Address::Socket(dir.path().join(name)) };
    let cluster = Cluster::start(1, |config| {
        config.listen_client_urls.push(socket.clone());
        config.client_tls = server.clone();
    });
    cluster.block_on(async |cluster| cluster.put(0, "a", "1").await.unwrap());
    let get = |program: &str, files: &PemFiles| get(program, endpoint, files, dir.path());
    let without = PemFiles { cert: None, key: None, ..client.clone() };
    for program in ["etcdctl", crate::harness::balsactl()] {
        assert_eq!(get(program, &client), "a\n1\n", "{program}");
        assert_eq!(get(program, &without), "", "{program} has no certificate");
    }
}

#[test]
fn balsactl_says_what_to_change() {
    let dir = tempfile::tempdir().unwrap();
    let files = Authority::new(dir.path(), "ours").issue("both");
    let cluster = serving_tls(&files);
    let [ca, cert, key] =
        [files.trusted_ca, files.cert, files.key].map(|path| path.unwrap().display().to_string());
    let secure = cluster.endpoint(0);
    let (plain, use_https) =
        (secure.replace("https", "http"), format!("use --endpoints={secure} with --cacert"));
    for (endpoint, line, want) in [
        (&plain, "get a", use_https.as_str()),
        (&plain, "get a --user a:b", &use_https),
        (&plain, "watch a", &use_https),
        (&plain, "endpoint health", &use_https),
        (&secure, &format!("get a --cacert {ca} --cert {key} --key {cert}"), "which belongs to --key"),
        (&secure, &format!("get a --cacert {ca} --cert {cert} --key {cert}"), "which belongs to --cert"),
        (&secure, &format!("get a --cacert {key}"), "give --cacert the file with BEGIN CERTIFICATE"),
    ] {
        let mut command = std::process::Command::new(crate::harness::balsactl());
        command.args(["--endpoints", endpoint, "--dial-timeout=60s", "--command-timeout=60s"]);
        let output = command.args(line.split(' ')).output().unwrap();
        assert!(
            !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(want),
            "{line}: {output:?}"
        );
    }
}

#[test]
fn balsactl_recognises_a_port_without_tls() {
    let cluster = Cluster::start(1, |_| {});
    let mut command = std::process::Command::new(crate::harness::balsactl());
    command.args(["--endpoints", &cluster.authority(0), "--insecure-skip-tls-verify", "get", "a"]);
    let output = command.args(["--dial-timeout=60s", "--command-timeout=1ms"]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("write it with http://"), "{output:?}");
}
