//! Data directories that released versions wrote: this one opens them, whole. What is in them: `store/tests/data/released/README.md`.

use std::path::Path;
use std::process::Command;

use balsa_wire::etcd::etcdserverpb as pb;
use tonic::Status;

use crate::harness::{Cluster, with_token};

/// A member on the directory that `archive` holds.
fn opened(archive: &str) -> Cluster {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/released").join(archive);
    Cluster::prepared(1, |config| {
        std::fs::create_dir_all(&config.data_dir).unwrap();
        let mut unpack = Command::new("tar");
        unpack.arg("-xzf").arg(&archive).arg("-C").arg(&config.data_dir);
        assert!(unpack.args(["--strip-components=1", "store"]).status().unwrap().success());
    })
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
    // Once as it was left, and once as this version leaves it.
    for start in ["the first start", "the second start"] {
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
