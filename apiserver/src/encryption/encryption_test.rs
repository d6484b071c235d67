//! Values of a stock server, made by k8s.io/apiserver v0.36.0 from `testdata/config.yaml`, and ours, with the same plugin beside both.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use balsa_wire::kms::key_management_service_server::{KeyManagementService, KeyManagementServiceServer};
use balsa_wire::kms::{
    DecryptRequest, DecryptResponse, EncryptRequest, EncryptResponse, StatusRequest, StatusResponse,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status};

use super::reload::Reloader;
use super::*;
use crate::limits;

const CONFIG: &str = include_str!("testdata/config.yaml");
/// Resource, key in the store and value in base64.
const STOCK: &str = include_str!("testdata/stock.tsv");

/// As the plugin beside the stock server: it turns some bits over.
#[derive(Clone)]
struct Plugin {
    key_id: Arc<Mutex<String>>,
}

fn turned(bytes: &[u8]) -> Bytes {
    bytes.iter().map(|byte| byte ^ 0x5a).collect()
}

#[tonic::async_trait]
impl KeyManagementService for Plugin {
    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let key_id = self.key_id.lock().clone();
        Ok(Response::new(StatusResponse { version: "v2".into(), healthz: "ok".into(), key_id }))
    }

    async fn decrypt(&self, request: Request<DecryptRequest>) -> Result<Response<DecryptResponse>, Status> {
        let asked = request.into_inner();
        if asked.annotations.get("b.example.com").is_none_or(|value| value[..] != *b"2") {
            return Err(Status::invalid_argument("annotations are missing"));
        }
        Ok(Response::new(DecryptResponse { plaintext: turned(&asked.ciphertext) }))
    }

    async fn encrypt(&self, request: Request<EncryptRequest>) -> Result<Response<EncryptResponse>, Status> {
        let annotations = [("a.example.com", "1"), ("b.example.com", "2")];
        Ok(Response::new(EncryptResponse {
            ciphertext: turned(&request.into_inner().plaintext),
            key_id: self.key_id.lock().clone(),
            annotations: annotations.map(|(key, value)| (key.into(), value.into())).into(),
        }))
    }
}

fn start_plugin(socket: &Path) -> Plugin {
    let plugin = Plugin { key_id: Arc::new(Mutex::new("key-1".into())) };
    let listener = UnixListener::bind(socket).expect("a socket");
    let service = KeyManagementServiceServer::new(plugin.clone());
    let server = tonic::transport::Server::builder().add_service(service);
    tokio::spawn(server.serve_with_incoming(UnixListenerStream::new(listener)));
    plugin
}

async fn encryption(config: &str, socket: &Path) -> Encryption {
    let config = config.replace("SOCKET", &socket.display().to_string());
    Encryption::new(file::Rules::parse(config.as_bytes()).unwrap_or_else(|why| panic!("{why:?}"))).await
}

fn path(key: &str) -> &str {
    key.strip_prefix("/registry/").expect("a key")
}

#[tokio::test]
async fn what_a_stock_server_has_written_is_read_and_written_alike() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("kms.sock");
    let plugin = start_plugin(&socket);
    let encryption = encryption(CONFIG, &socket).await;
    for line in STOCK.lines() {
        let fields: Vec<&str> = line.split('\t').collect();
        let [resource, key, value] = fields[..] else { panic!("{line}") };
        let value = Bytes::from(STANDARD.decode(value).expect("base64"));
        let opened = encryption.open(path(key), key.as_bytes(), value.clone()).await.expect("opened");
        assert!(opened.value.starts_with(b"{\"apiVersion\"") && !opened.is_stale, "{resource}: {opened:?}");

        let sealed = encryption.seal(path(key), key, opened.value.clone()).expect("sealed");
        let head =
            |value: &[u8]| value.splitn(6, |byte| *byte == b':').take(5).collect::<Vec<_>>().join(&b':');
        assert_eq!(sealed.len(), value.len(), "{resource}");
        if value.starts_with(ENCRYPTED) {
            assert_eq!(head(&sealed), head(&value), "{resource}");
        }
        let again = encryption.open(path(key), key.as_bytes(), sealed.clone()).await.expect("opened");
        assert_eq!(again, opened, "{resource}");

        // Moved to another place, values are refused where the cipher tells.
        let moved =
            encryption.open(path(key), b"/registry/elsewhere", sealed.clone()).await.expect("an answer");
        let is_bound = matches!(resource, "secrets" | "services" | "pandas.awesome.bears.example");
        assert_eq!(moved.value == sealed, is_bound || resource == "events", "{resource}");
    }

    // The plugin's key changes: what the old one has encrypted is still read, and written anew at the next occasion.
    *plugin.key_id.lock() = "key-2".into();
    tokio::time::pause();
    tokio::time::advance(limits::KMS_HEALTHY_TTL).await;
    tokio::time::resume();
    assert_eq!(encryption.check_plugins().await, Ok(()));
    let place = "/registry/services/specs/a/b";
    let sealed = encryption.seal(path(place), place, Bytes::from_static(b"{}")).expect("sealed");
    let mut is_stale = Vec::new();
    let old = STOCK.lines().filter(|line| line.starts_with("services")).map(|line| {
        let value = line.rsplit('\t').next().expect("a value");
        ("/registry/services/specs/default/a", Bytes::from(STANDARD.decode(value).expect("base64")))
    });
    for (place, value) in old.chain([(place, sealed)]) {
        is_stale.push(encryption.open(path(place), place.as_bytes(), value).await.expect("opened").is_stale);
    }
    assert_eq!(is_stale, [true, false]);
}

#[tokio::test]
async fn keys_rotate_when_the_file_changes() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("encryption.yaml");
    let key = |name: &str| format!("{{name: {name}, secret: {}}}", STANDARD.encode(name.repeat(16)));
    let config = |providers: &str| {
        let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n";
        format!("{head}resources: [{{resources: [secrets], providers: [{providers}]}}]\n")
    };
    let secretbox = |keys: &str| format!("{{secretbox: {{keys: [{keys}]}}}}");
    let (old, new) = (key("ab"), key("cd"));
    let place = "/registry/secrets/a/b";
    let open = async |encryption: &Encryption, value: &Bytes| {
        let opened = encryption.open(path(place), place.as_bytes(), value.clone()).await.expect("opened");
        (opened.value != *value || !value.starts_with(ENCRYPTED), opened.is_stale)
    };

    let encryption = encryption(&config(&secretbox(&old)), Path::new("")).await;
    let plain = Bytes::from_static(b"{}");
    let sealed = encryption.seal(path(place), place, plain.clone()).expect("sealed");
    let reloader = Reloader { encryption: encryption.clone(), path: file.clone() };
    let steps = [
        (config(&secretbox(&format!("{new}, {old}"))), (true, true)),
        (config(&format!("{}, {}", secretbox(&new), secretbox(&old))), (true, true)),
        (config(&format!("{{identity: {{}}}}, {}", secretbox(&old))), (true, true)),
        (config(&secretbox(&new)), (false, false)),
    ];
    for (text, expected) in steps {
        std::fs::write(&file, &text).expect("written");
        assert_eq!(reloader.reload().await, Ok(true), "{text}");
        assert_eq!(open(&encryption, &sealed).await, expected, "{text}");
    }
    assert_eq!(reloader.reload().await, Ok(false));
    std::fs::write(&file, "{}").expect("written");
    assert!(reloader.reload().await.is_err());
    // The old rules stay; what nobody has encrypted is read only where identity is among the providers.
    assert_ne!(encryption.seal(path(place), place, plain).expect("sealed"), "{}");
}

#[test]
fn a_wrong_file_is_refused_without_its_secrets() {
    let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n";
    let rule = |resources: &str, provider: &str| {
        format!("{head}- {{resources: [{resources}], providers: [{provider}]}}\n")
    };
    let identity = "{identity: {}}";
    let cases: BTreeMap<String, &str> = BTreeMap::from([
        (
            rule("Secrets", identity),
            "resources[0].resources[0]: Invalid value: \"Secrets\": resource name should not contain",
        ),
        (
            rule("secrets, '*.'", identity),
            "resources[0].resources: Invalid value: [\"secrets\",\"*.\"]: using overlapping",
        ),
        (
            rule("secrets", "{aesgcm: {keys: [{name: a, secret: aHVzaA==}]}}"),
            "resources[0].providers[0].aesgcm.keys[0].secret: Invalid value: \"REDACTED\": secret is not of the expected length, \
          got 4, expected one of [16 24 32]",
        ),
        (
            rule("secrets", "{kms: {name: a, endpoint: 'unix:///a'}}"),
            "resources[0].providers[0].kms.apiVersion: Invalid value: \"v1\": KMS v1",
        ),
        (
            rule("secrets", "{kms: {apiVersion: v2, name: a, endpoint: 'http://a'}}"),
            "resources[0].providers[0].kms.endpoint: Invalid",
        ),
        (
            format!("{}- {{resources: [configmaps], providers: [{identity}]}}\n", rule("'*.*'", identity)),
            "resource \"configmaps\" is masked by earlier rule \"*.*\"",
        ),
        (rule("secrets", "{aesgcm: {keys: [hush]}}"), "it is no EncryptionConfiguration"),
    ]);
    for (text, expected) in cases {
        let errors = file::Rules::parse(text.as_bytes()).err().expect("refused").join(", ");
        assert!(errors.starts_with(expected), "{errors}");
        assert!(!errors.contains("hush") && !errors.contains("aHVzaA"), "{errors}");
    }
}
