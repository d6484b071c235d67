//! What a second start, a changed name and a broken file do to the certificate directory.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::authority::read_key;
use super::{Authority, CertInfo, Pki, PkiOptions, Usage, signing_request};

fn options(extra: &[&str]) -> PkiOptions {
    PkiOptions {
        host_name: "Node-1".into(),
        advertise_address: IpAddr::V4(Ipv4Addr::new(192, 168, 7, 9)),
        service_address: IpAddr::V4(Ipv4Addr::new(10, 96, 0, 1)),
        cluster_domain: "cluster.local".into(),
        extra_sans: extra.iter().map(|san| (*san).to_owned()).collect(),
    }
}

pub(crate) fn pki(directory: &Path, extra: &[&str]) -> Pki {
    Pki::ensure(directory, &options(extra)).expect("certificates")
}

fn failure(directory: &Path) -> String {
    match Pki::ensure(directory, &options(&[])) {
        Ok(_) => "no error".to_owned(),
        Err(error) => error.to_string().replace(&directory.display().to_string(), "DIR"),
    }
}

#[test]
fn second_start_reuses_every_file() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let first = pki(directory.path(), &[]);
    let client = first.ensure_client("admin", "kubernetes-admin", &["system:masters"]).expect("client");
    let second = pki(directory.path(), &[]);
    assert_eq!(first.ca_pem(), second.ca_pem());
    assert_eq!(first.serving().cert_pem, second.serving().cert_pem);
    assert_eq!(first.token_key().private_pem, second.token_key().private_pem);
    let again = second.ensure_client("admin", "kubernetes-admin", &["system:masters"]).expect("client");
    assert_eq!(client.cert_pem, again.cert_pem);
}

#[test]
fn serving_certificate_is_reissued_for_a_new_name_and_a_new_ca() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let first = pki(directory.path(), &[]);
    let wider = pki(directory.path(), &["api.example.test"]);
    assert_ne!(first.serving().cert_pem, wider.serving().cert_pem);
    assert_eq!(first.ca_pem(), wider.ca_pem());
    fs::remove_file(directory.path().join("ca.crt")).expect("remove");
    fs::remove_file(directory.path().join("ca.key")).expect("remove");
    let other_ca = pki(directory.path(), &["api.example.test"]);
    assert_ne!(wider.serving().cert_pem, other_ca.serving().cert_pem);
}

#[test]
fn a_shared_directory_keeps_the_files_of_others() {
    let [theirs, shared] = [(); 2].map(|()| tempfile::tempdir().expect("temporary directory"));
    pki(theirs.path(), &[]).ensure_kubelet_client().expect("another CA");
    fs::write(theirs.path().join("sa.pub"), "two keys").expect("write");
    let stems = ["apiserver", "apiserver-kubelet-client", "front-proxy-client"];
    let pairs = stems.iter().flat_map(|stem| [format!("{stem}.crt"), format!("{stem}.key")]);
    let names: Vec<String> = pairs.chain(["sa.key".into(), "sa.pub".into()]).collect();
    for name in &names {
        fs::copy(theirs.path().join(name), shared.path().join(name)).expect("copy");
    }
    let pki = Pki::ensure_shared(shared.path(), &options(&["new.example.test"]), Vec::new()).expect("start");
    pki.ensure_kubelet_client().expect("a client");
    for name in &names {
        let read = |folder: &Path| fs::read_to_string(folder.join(name)).expect("a file");
        assert_eq!(read(shared.path()), read(theirs.path()), "{name}");
    }
    fs::remove_file(shared.path().join("apiserver.key")).expect("remove");
    assert!(Pki::ensure_shared(shared.path(), &options(&[]), Vec::new()).is_err(), "half of their pair");
}

#[test]
fn a_shared_directory_reissues_its_own_certificate_unless_a_flag_names_it() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let names = |extra: &str, given: &[&str]| {
        let given = given.iter().map(|name| directory.path().join(name)).collect();
        let pki = Pki::ensure_shared(directory.path(), &options(&[extra]), given).expect("start");
        let sans = CertInfo::read(&pki.serving().cert_pem).expect("a certificate").sans;
        sans.into_iter().filter(|name| name.ends_with(".test")).collect::<Vec<_>>()
    };
    assert_eq!(names("a.test", &[]), ["a.test"]);
    assert_eq!(names("b.test", &["./apiserver.crt"]), ["a.test"]);
    assert_eq!(names("b.test", &[]), ["a.test", "b.test"]);
}

#[test]
fn the_kubelet_client_is_no_superuser_and_an_old_one_is_replaced() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let pki = pki(directory.path(), &[]);
    let name = "kube-apiserver-kubelet-client";
    let old = pki.ensure_client("apiserver-kubelet-client", name, &["system:masters"]).expect("the old one");
    let new = pki.ensure_kubelet_client().expect("the new one");
    assert_ne!(old.cert_pem, new.cert_pem);
    let (_, pem) = x509_parser::pem::parse_x509_pem(new.cert_pem.as_bytes()).expect("PEM");
    assert_eq!(pem.parse_x509().expect("a certificate").subject().to_string(), format!("CN={name}"));
    assert_eq!(pki.ensure_kubelet_client().expect("again").cert_pem, new.cert_pem);
}

#[test]
fn no_key_that_exists_is_replaced() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let start = |extra: &[&str]| {
        let pki = pki(directory.path(), extra);
        pki.ensure_store("m1", &["localhost".to_owned()]).expect("store certificates");
        pki.ensure_kubelet_client().expect("a client");
    };
    start(&[]);
    let names =
        ["apiserver", "apiserver-kubelet-client", "apiserver-etcd-client", "etcd/server", "etcd/peer"];
    let read = |ending: &str| {
        names.map(|name| fs::read(directory.path().join(format!("{name}.{ending}"))).expect("a file"))
    };
    let keys = read("key");
    for name in names {
        fs::remove_file(directory.path().join(format!("{name}.crt"))).expect("remove");
    }
    start(&["api.example.test"]);
    assert_eq!(read("key"), keys);
    let certificates = read("crt");
    start(&["api.example.test"]);
    assert_eq!(read("crt"), certificates, "they go with the keys");

    fs::write(directory.path().join("apiserver.key"), "encrypted, perhaps").expect("write");
    assert_eq!(
        failure(directory.path()),
        "DIR/apiserver.key is not a readable private key: restore it from a backup, or remove it together with its pair"
    );
}

#[test]
fn private_keys_are_private() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let pki = pki(directory.path(), &[]);
    pki.ensure_store("m1", &["localhost".to_owned()]).expect("store certificates");
    let admin = pki.issue_client("kubernetes-admin", &["system:masters"]).expect("client");
    pki.write_kubeconfig(&directory.path().join("admin.conf"), "https://127.0.0.1:6443", "admin", &admin)
        .expect("kubeconfig");
    for name in ["ca.key", "apiserver.key", "sa.key", "etcd/ca.key", "etcd/peer.key", "admin.conf"] {
        let mode = fs::metadata(directory.path().join(name)).expect(name).permissions().mode() & 0o777;
        assert_eq!(mode, 0o600, "{name}");
    }
}

#[test]
fn broken_files_are_named_in_one_sentence() {
    let directory = tempfile::tempdir().expect("temporary directory");
    pki(directory.path(), &[]);
    let path = |name: &str| directory.path().join(name);
    let key = fs::read(path("ca.key")).expect("ca.key");

    fs::write(path("ca.key"), "garbage").expect("write");
    assert_eq!(
        failure(directory.path()),
        "DIR/ca.key is not a readable private key: restore it from a backup, or remove it together with its pair"
    );
    fs::remove_file(path("ca.key")).expect("remove");
    assert_eq!(
        failure(directory.path()),
        "DIR/ca.key is missing but DIR/ca.crt exists: restore it, or remove both to start with a new one"
    );
    fs::copy(path("apiserver.key"), path("ca.key")).expect("copy");
    assert_eq!(failure(directory.path()), "DIR/ca.key does not belong to DIR/ca.crt");
    fs::write(path("ca.key"), key).expect("write");
    fs::write(path("apiserver.crt"), "garbage").expect("write");
    assert_eq!(failure(directory.path()), "no error", "a broken leaf is reissued");
}

#[test]
fn kubeconfig_is_yaml_with_embedded_data() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let pki = pki(directory.path(), &[]);
    let client = pki.issue_client("system:node:a", &["system:nodes"]).expect("client");
    let path = directory.path().join("kubelet.conf");
    pki.write_kubeconfig(&path, "https://10.0.0.1:6443", "system:node:a", &client).expect("write");
    let text = fs::read_to_string(path).expect("read");
    let value: serde_json::Value = serde_saphyr::from_str(&text).expect("yaml");
    assert_eq!(value["clusters"][0]["cluster"]["server"], "https://10.0.0.1:6443");
    assert_eq!(value["current-context"], "system:node:a@balsa");
    assert_eq!(value["users"][0]["name"], "system:node:a");

    let key = value["users"][0]["user"]["client-key-data"].as_str().expect("a key");
    let key = String::from_utf8(STANDARD.decode(key).expect("base64")).expect("PEM");
    assert!(key.starts_with("-----BEGIN EC PRIVATE KEY-----\n"), "fabric8 reads no other form");
    let key = read_key(Path::new("kubeconfig"), &key).expect("a key");
    assert!(CertInfo::read(&client.cert_pem).expect("a certificate").holds_key(&key));
}

#[test]
fn the_signer_decides_all_but_the_key_and_is_found_in_a_bundle() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let [old, new] = ["old", "new"].map(|name| Authority::generate(name).unwrap());
    fs::write(path("ca.crt"), old.cert_pem + &new.cert_pem).unwrap();
    fs::write(path("ca.key"), new.key_pem).unwrap();
    let authority = Authority::open(&path("ca.crt"), &path("ca.key")).unwrap();
    let authority = authority.with_lifetime(Duration::from_secs(3000));
    let usage = Usage::Server { common_name: "n1".into(), sans: vec!["n1".into(), "10.0.0.1".into()] };

    let pem = authority.sign(&signing_request(&path("leaf.key")).unwrap(), &usage).unwrap();
    let leaf = CertInfo::read(&pem).unwrap();
    assert_eq!((leaf.common_name.as_str(), leaf.sans.join(" ").as_str()), ("n1", "n1 10.0.0.1"));
    let bundle = CertInfo::read_all(authority.certificate_pem());
    assert!(!leaf.is_signed_by(&bundle[0]) && leaf.is_signed_by(&bundle[1]));
    let age = |time: jiff::Timestamp| time.duration_since(leaf.not_before).as_secs();
    assert_eq!((age(leaf.renew_at()), age(leaf.not_after)), (2200, 3300));
    fs::write(path("leaf.crt"), &pem).unwrap();
    assert_eq!(authority.ensure_leaf(directory.path(), "leaf", &usage).unwrap().cert_pem, pem);
    assert!(authority.sign(&pem, &usage).is_err(), "a certificate is no request");
}
