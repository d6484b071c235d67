//! Data directories that released versions wrote: this one opens them, whole. What is in them: `store/tests/data/released/README.md`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use balsa_store::Config;
use balsa_store::consensus::raft_thread::RaftThread;
use balsa_store::host::Simulated;
use balsa_store::member::{Ground, Member};
use balsa_store::membership::id_file;
use balsa_wire::archive::ChangesRequest;
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::change::Kind;
use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::mvccpb::KeyValue;
use tonic::Status;

use crate::harness::{Cluster, with_token};

/// Once as it was left, and once as this version leaves it.
const STARTS: [&str; 2] = ["the first start", "the second start"];

fn unpack(archive: &str, data_dir: &Path) {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/released").join(archive);
    std::fs::create_dir_all(data_dir).unwrap();
    let mut unpack = Command::new("tar");
    unpack.arg("-xzf").arg(&archive).arg("-C").arg(data_dir);
    assert!(unpack.args(["--strip-components=1", "store"]).status().unwrap().success());
}

/// A member on the directory that `archive` holds.
fn opened(archive: &str) -> Cluster {
    Cluster::prepared(1, |config| unpack(archive, &config.data_dir))
}

async fn login(cluster: &Cluster, name: &str, password: &str) -> String {
    let request = pb::AuthenticateRequest { name: name.into(), password: password.into() };
    cluster.auth(0).authenticate(request).await.unwrap().into_inner().token
}

/// Revision of the last change, the revision compacted at, and the hash of all that there is.
async fn hash(cluster: &Cluster, token: &str) -> (i64, i64, u32) {
    let request = with_token(token, pb::HashKvRequest { revision: 0 });
    let answer = cluster.maintenance(0).hash_kv(request).await.unwrap().into_inner();
    (answer.header.unwrap().revision, answer.compact_revision, answer.hash)
}

/// Key, value and lease of everything that begins with `prefix`.
async fn list(cluster: &Cluster, token: &str, prefix: &str) -> Result<Vec<(String, String, i64)>, Status> {
    let mut range_end = prefix.as_bytes().to_vec();
    *range_end.last_mut().expect("a prefix") += 1;
    let request =
        pb::RangeRequest { key: prefix.to_owned().into(), range_end: range_end.into(), ..Default::default() };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let answer = cluster.kv(0).range(with_token(token, request)).await?.into_inner();
    Ok(answer.kvs.iter().map(|kv| (text(&kv.key), text(&kv.value), kv.lease)).collect())
}

#[test]
fn a_member_of_2e134a4_with_users_and_leases() {
    let mut cluster = opened("2e134a4/store.tar.gz");
    for start in STARTS {
        cluster.block_on(async |cluster| {
            let root = login(cluster, "root", "pw").await;
            assert_eq!(hash(cluster, &root).await, (44, 24, 1_919_459_297), "{start}");
            let app = login(cluster, "app", "pw2").await;
            let keys = list(cluster, &app, "k/").await.unwrap();
            assert_eq!((keys.len(), keys[0].0.as_str(), keys[0].1.as_str()), (19, "k/0", "value 40"));
            let denied = list(cluster, &app, "t/").await.unwrap_err();
            assert_eq!(denied.message(), "etcdserver: permission denied");
            assert_eq!(list(cluster, &root, "t/").await.unwrap().len(), 2);

            let leased = list(cluster, &root, "leased").await.unwrap().remove(0).2;
            let leases = cluster.leases(0).lease_leases(with_token(&root, pb::LeaseLeasesRequest {})).await;
            let leases: Vec<i64> = leases.unwrap().into_inner().leases.iter().map(|lease| lease.id).collect();
            assert!(leases.len() == 2 && leases.contains(&leased), "{leases:x?} and {leased:x}");
        });
        cluster.kill_and_restart(0);
    }
}

#[test]
fn a_member_of_2e134a4_that_served_an_apiserver() {
    let cluster = opened("2e134a4/cluster-store.tar.gz");
    cluster.block_on(async |cluster| {
        assert_eq!(hash(cluster, "").await, (221, -1, 2_948_711_381));
        let keys = list(cluster, "", "/registry/").await.unwrap();
        let of_shop = keys.iter().filter(|(key, ..)| key.contains("/shop/")).count();
        assert_eq!((keys.len(), of_shop), (177, 10));
        let config = keys.iter().find(|(key, ..)| key == "/registry/configmaps/shop/config").unwrap();
        assert!(config.1.contains(r#""b":"two""#), "{}", config.1);
    });
}

/// The number of keys, the revision compacted at, and the hash, all as of `revision`.
async fn summary_at(cluster: &Cluster, revision: i64) -> (i64, i64, u32) {
    let all = pb::RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        revision,
        count_only: true,
        ..Default::default()
    };
    let keys = cluster.kv(0).range(all).await.unwrap().into_inner().count;
    let hash = cluster.maintenance(0).hash_kv(pb::HashKvRequest { revision }).await.unwrap().into_inner();
    (keys, hash.compact_revision, hash.hash)
}

async fn value(cluster: &Cluster, key: &str) -> String {
    cluster.get(0, key, false).await.unwrap().unwrap_or_else(|| panic!("{key} is missing"))
}

/// A lease expires 4 s after a start and raises the revision, so the facts are read at the released one.
#[test]
fn a_member_of_afe89ca_that_served_a_cluster() {
    let mut cluster = opened("afe89ca/cluster-store.tar.gz");
    for start in STARTS {
        cluster.block_on(async |cluster| {
            assert_eq!(summary_at(cluster, 326).await, (276, -1, 56_325_714), "{start}");
            for (key, part) in [
                ("namespaces/shop", r#""kind":"Namespace""#),
                (
                    "apiextensions.k8s.io/customresourcedefinitions/widgets.example.com",
                    r#""plural":"widgets""#,
                ),
                ("example.com/widgets/shop/w", r#""kind":"Widget""#),
                ("secrets/shop/till", r#""pin":"NDcxMQ==""#),
                ("services/specs/shop/db", r#""nodePort":30077"#),
                ("statefulsets/shop/db", r#""serviceName":"db""#),
            ] {
                let value = value(cluster, &format!("/registry/{key}")).await;
                assert!(value.contains(part), "{start}: {value}");
            }
        });
        cluster.kill_and_restart(0);
    }
}

#[test]
fn a_killed_member_of_b992e5d_replays_its_log() {
    let mut cluster = opened("b992e5d/history-store.tar.gz");
    for start in STARTS {
        cluster.block_on(async |cluster| {
            assert_eq!(hash(cluster, "").await, (232, 231, 242_772_618), "{start}");
            assert_eq!(summary_at(cluster, 232).await.0, 218, "{start}");
            let replayed = value(cluster, "/registry/configmaps/shop/in-the-log").await;
            assert!(replayed.contains(r#""name":"in-the-log""#), "{start}: {replayed}");
        });
        cluster.kill_and_restart(0);
    }
}

/// The member runs on this thread with the clock of the day of the release, so that retention trims nothing.
#[tokio::test]
async fn a_member_of_b992e5d_keeps_its_archive() {
    let machine = Simulated::new(0);
    // 2027-01-01 14:00 UTC.
    machine.set_wall_clock(Duration::from_secs(1_798_812_000));
    let _playing = machine.play();
    let dir = tempfile::tempdir().unwrap();
    unpack("b992e5d/history-store.tar.gz", dir.path());
    let config = Config { data_dir: dir.path().to_owned(), ..Config::default() };
    let ids = id_file::read(&dir.path().join("member")).unwrap().unwrap().ids;
    let tea = |version: &Option<KeyValue>| {
        let object: serde_json::Value = serde_json::from_slice(&version.as_ref()?.value).unwrap();
        Some(object["data"]["tea"].as_str().unwrap().to_owned())
    };
    for start in STARTS {
        let ground = Ground::machine(&config).unwrap();
        let member = Member::start(&config, ids, ground, &RaftThread::here()).await.unwrap();
        member.publish(&config).await;
        let request = ChangesRequest {
            key: "/registry/configmaps/shop/price".into(),
            with_values: true,
            ..Default::default()
        };
        let page = ArchiveClient::new(member.client_services()).changes(request).await.unwrap().into_inner();
        let mut changes = Vec::new();
        for change in &page.changes {
            let origin = change.origin.as_ref().unwrap();
            let versions = [tea(&change.before), tea(&change.after)].map(Option::unwrap_or_default).join(">");
            changes.push((change.position.unwrap().revision, change.kind(), origin.user.as_str(), versions));
        }
        let released = [
            (230, Kind::Deleted, "alice", "assam>".to_owned()),
            (229, Kind::Updated, "alice", "oolong>assam".to_owned()),
            (228, Kind::Created, "admin", ">oolong".to_owned()),
        ];
        assert_eq!(changes, released, "{start}");

        let databases = member.databases.clone();
        member.stop(&config).await;
        databases.close();
        databases.wait().await;
    }
}
