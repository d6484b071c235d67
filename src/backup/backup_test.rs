//! Backups on their way to a folder or a bucket and back, whole and damaged.

use std::fs;
use std::io::Cursor;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use age::secrecy::ExposeSecret;
use balsa_base::backoff::Backoff;
use balsa_store::snapshot_file::BoltWriter;
use sha2::{Digest, Sha256};

use super::archive::{self, Manifest};
use super::destination::Unusable;
use super::limits::{S3_ATTEMPTS, S3_PART_BYTES, S3_REDIRECTS, S3_RETRY};
use super::name::Name;
use super::s3::S3;
use super::s3_mock::Fault::{CutsAnswer, FlipsBit, IsInAnotherRegion, LosesAnswer, Redirects, Refuses};
use super::s3_mock::Operation::{Complete, Create, Get, Head, Part};
use super::s3_mock::{Fault, Mock, Operation};
use super::spool::Spool;
use super::take::deposit;
use super::unverified::Unverified;
use super::{Destination, KEY_FILES};
use crate::cluster::machines::ClusterSettings;
use crate::host::layout::Layout;

const BUSY: Fault = Refuses(503, "SlowDown");
const ALWAYS: usize = S3_ATTEMPTS as usize;

fn spool(bytes: &[u8], dir: &Path) -> Spool {
    let spool = Spool::new(dir).unwrap();
    fs::write(spool.path(), bytes).unwrap();
    spool
}

fn snapshot() -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut writer = BoltWriter::begin(Cursor::new(&mut bytes)).unwrap();
    writer.bucket(b"key").unwrap();
    writer.finish().unwrap();
    bytes.extend(Sha256::digest(&bytes));
    bytes
}

fn name(day: u8) -> Name {
    Name::parse(&format!("balsa-a-202601{day:02}T000000.000Z.tar.gz")).unwrap()
}

fn backup(name: &Name, keys: &[&str], snapshot: &[u8], dir: &Path) -> Spool {
    let cluster = ClusterSettings { id: name.cluster.clone(), ..ClusterSettings::default() };
    let manifest = Manifest {
        format: archive::FORMAT,
        version: "1".into(),
        cluster,
        machine: "m1".into(),
        time: name.time,
        recipients: Vec::new(),
    };
    let files = keys.iter().map(|key| ((*key).to_owned(), b"pem".to_vec())).collect();
    archive::write(&manifest, &files, &spool(snapshot, dir), dir).unwrap()
}

fn bucket(place: &str, endpoint: &str) -> S3 {
    let set = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
    let mut s3 = S3::new(place, Some(endpoint), |name| set.contains(&name).then(|| name.to_owned())).unwrap();
    s3.transport.retry = Backoff { first: Duration::from_millis(1), ..S3_RETRY };
    s3
}

/// Stores a backup while the server has these faults, and describes the outcome and what is left.
async fn deposit_despite(faults: &[(Operation, Fault)]) -> String {
    let temporary = tempfile::tempdir().unwrap();
    let layout = Layout::under(temporary.path()).unwrap();
    let (mock, endpoint) = Mock::start().await;
    mock.lock().unwrap().faults.extend(faults);
    let destination = Destination::S3(bucket("b", &endpoint).into());
    let archive = backup(&name(1), &KEY_FILES, &snapshot(), &layout.data_dir);
    let outcome = deposit(&destination, &name(1), archive, None, &layout).await;
    let said = outcome.map_or_else(|error| format!("{error:#}"), |_| "saved".to_owned());
    let mock = mock.lock().unwrap();
    assert!(mock.faults.is_empty() && mock.upload.is_none() && !said.contains("X-Amz"), "{faults:?}: {said}");
    let left = match (mock.objects.is_empty(), Unverified::load(&layout).unwrap().has(&name(1))) {
        (true, _) => "nothing",
        (false, true) => "unverified",
        (false, false) => "verified",
    };
    format!("{left}: {said}")
}

#[test]
fn damage_is_found() {
    let dir = &std::env::temp_dir();
    let packed = |keys, snapshot: &[u8]| fs::read(backup(&name(1), keys, snapshot, dir).path()).unwrap();
    let flipped = |mut bytes: Vec<u8>| {
        *bytes.iter_mut().nth_back(5).unwrap() ^= 1;
        bytes
    };
    let good = packed(&KEY_FILES[..], &snapshot());
    for (bytes, outcome) in [
        (good.clone(), "taken on m1"),
        (snapshot(), "plain etcd snapshot"),
        (flipped(good.clone()), "checksum"),
        (good[..good.len() - 1].to_vec(), "unexpected end"),
        (flipped(snapshot()), "snapshot is damaged"),
        (packed(&KEY_FILES[..], &flipped(snapshot())), "snapshot is damaged"),
        (packed(&KEY_FILES[1..], &snapshot()), "lacks pki/ca.crt"),
        (Vec::new(), "neither a backup nor"),
    ] {
        let read = archive::read(&spool(&bytes, dir).path(), None, dir);
        let said = read.map_or_else(|error| format!("{error:#}"), |checked| checked.to_string());
        assert!(said.contains(outcome), "{outcome}: {said}");
    }
}

#[tokio::test]
async fn a_lack_of_scratch_space_is_no_verdict_on_a_backup() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    fs::write(dir.join("good"), snapshot()).unwrap();
    let error = Destination::Folder(dir.into()).read("good", None, &dir.join("missing")).await.err().unwrap();
    assert!(error.to_string().contains("good was not checked, because it cannot be unpacked in"), "{error}");
    assert!(super::spool::is_to_blame(&fs::write("/dev/full", "x").unwrap_err().into()));
}

/// A link to itself stands in for a disk that fails.
#[tokio::test]
async fn only_a_file_that_was_read_is_called_unusable() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    std::os::unix::fs::symlink("unreadable", dir.join("unreadable")).unwrap();
    let good = fs::read(backup(&name(1), &KEY_FILES, &snapshot(), dir).path()).unwrap();
    fs::write(dir.join("cut"), &good[..good.len() / 2]).unwrap();
    fs::write(dir.join("rotten"), "rotten").unwrap();
    for (file, is_unusable) in [("unreadable", false), ("absent", false), ("cut", true), ("rotten", true)] {
        let error = Destination::Folder(dir.into()).read(file, None, dir).await.err().unwrap();
        assert_eq!(error.is::<Unusable>(), is_unusable, "{error:#}");
    }
}

#[tokio::test]
async fn both_destinations_keep_list_and_delete() {
    let temporary = tempfile::tempdir().unwrap();
    let (dir, (_mock, endpoint)) = (temporary.path(), Mock::start().await);
    for destination in
        [Destination::Folder(dir.join("new")), Destination::S3(bucket("b/x/y/", &endpoint).into())]
    {
        assert_eq!(destination.backups().await.unwrap(), []);
        let mut saved = Vec::new();
        for name in [1, 2, 3].map(name) {
            let archive = backup(&name, &KEY_FILES, &snapshot(), dir);
            let layout = Layout::under(dir).unwrap();
            let bytes = deposit(&destination, &name, archive, None, &layout).await.unwrap().bytes;
            saved.push((name, bytes));
        }
        destination.delete(&name(1).to_string()).await.unwrap();
        assert_eq!(destination.backups().await.unwrap(), saved[1..]);
    }
    for path in ["new".to_owned(), format!("new/{}", name(2))] {
        assert_eq!(dir.join(path).metadata().unwrap().permissions().mode() & 0o077, 0);
    }
}

#[tokio::test]
#[expect(deprecated, reason = "backups use X25519 keys")]
async fn a_bucket_gets_only_ciphertext_which_the_private_key_opens() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let (mock, endpoint) = Mock::start().await;
    let (key, name) = (age::x25519::Identity::generate(), Name { is_encrypted: true, ..name(1) });
    let (destination, file) = (Destination::S3(bucket("b", &endpoint).into()), &name.to_string());
    let upload = async || {
        let plain = backup(&name, &KEY_FILES, &snapshot(), dir);
        let (sealed, secret) = archive::encrypt(plain, &[key.to_public().to_string().parse()?], dir)?;
        deposit(&destination, &name, sealed, secret, &Layout::under(dir)?).await
    };
    mock.lock().unwrap().faults.push_back((Complete, FlipsBit));
    assert!(upload().await.is_err());
    assert_eq!(destination.backups().await.unwrap(), []);

    let bytes = upload().await.unwrap().bytes;
    assert_eq!(destination.backups().await.unwrap(), [(name.clone(), bytes)]);
    let stored = mock.lock().unwrap().objects[file].clone();
    assert!(crate::backup::age::is_encrypted(&stored));
    assert_eq!(
        destination.digest(file, dir).await.unwrap().to_string(),
        format!("{:x}", Sha256::digest(stored))
    );
    let stranger = age::x25519::Identity::generate().to_string().expose_secret().parse().unwrap();
    for secret in [None, Some(stranger)] {
        let error = destination.read(file, secret, dir).await.err().unwrap();
        assert!(!error.is::<Unusable>() && format!("{error:#}").contains("--identity"), "{error:#}");
    }
    let secret = key.to_string().expose_secret().parse().unwrap();
    assert_eq!(destination.read(file, Some(secret), dir).await.unwrap().files["pki/ca.key"], b"pem");
}

#[tokio::test]
async fn a_large_file_travels_in_parts_despite_a_busy_server() {
    let (dir, (mock, endpoint)) = (&std::env::temp_dir(), Mock::start().await);
    mock.lock().unwrap().faults.push_back((Part, BUSY));
    let bytes = b"abcdefg".repeat(S3_PART_BYTES / 6);
    let (s3, sent, received) = (bucket("b", &endpoint), spool(&bytes, dir), spool(b"", dir));
    s3.put("large", &sent.path()).await.unwrap();
    s3.get("large", &received.path()).await.unwrap();
    assert!(fs::read(received.path()).unwrap() == bytes);
}

#[tokio::test]
async fn transient_faults_of_any_call_cost_no_backup() {
    let transient = [
        BUSY,
        Refuses(500, "InternalError"),
        Refuses(429, "TooManyRequests"),
        LosesAnswer,
        Redirects(307),
        Redirects(302),
    ];
    for operation in [Create, Part, Complete, Head, Get] {
        for fault in transient {
            let outcome = deposit_despite(&[(operation, fault); 2]).await;
            assert_eq!(outcome, "verified: saved", "{operation:?} {fault:?}");
        }
    }
    for fault in [
        (Part, Refuses(400, "RequestTimeout")),
        (Part, FlipsBit),
        (Complete, Refuses(200, "InternalError")),
        (Complete, CutsAnswer),
    ] {
        assert_eq!(deposit_despite(&[fault]).await, "verified: saved", "{fault:?}");
    }
}

#[tokio::test]
async fn a_backup_is_deleted_only_if_it_was_read_and_is_bad() {
    let denied = Refuses(403, "AccessDenied");
    for (fault, times, left, cause) in [
        ((Part, denied), 1, "nothing", "(AccessDenied); check the AWS_* credentials"),
        ((Create, IsInAnotherRegion), 1, "nothing", "set AWS_REGION=eu-west-1"),
        ((Part, Redirects(307)), S3_REDIRECTS + 1, "nothing", "redirected a request more than"),
        ((Complete, Refuses(200, "InternalError")), ALWAYS, "nothing", "(InternalError)"),
        ((Complete, Refuses(404, "NoSuchUpload")), 1, "nothing", "(NoSuchUpload)"),
        ((Complete, FlipsBit), 1, "nothing", "is not a usable backup"),
        ((Head, BUSY), ALWAYS, "unverified", "is stored but not verified"),
        ((Get, LosesAnswer), ALWAYS, "unverified", "no answer from 127.0.0.1"),
        ((Get, denied), 1, "unverified", "(AccessDenied)"),
        ((Get, CutsAnswer), 1, "unverified", "sent 3 bytes for a range"),
    ] {
        let outcome = deposit_despite(&vec![fault; times]).await;
        assert!(outcome.starts_with(left) && outcome.contains(cause), "{fault:?}: {outcome}");
    }
}

#[tokio::test]
async fn pauses_grow_and_a_redirect_holds_for_one_request() {
    let (mock, endpoint) = Mock::start().await;
    let list = Operation::List;
    mock.lock().unwrap().faults.extend([(list, Redirects(307))].iter().chain(&[(list, BUSY); ALWAYS - 1]));
    let s3 = bucket("b", &endpoint);
    s3.list().await.unwrap();
    let requests = mock.lock().unwrap().requests.clone();
    let redirected: Vec<bool> = requests.iter().map(|(.., is_second)| *is_second).collect();
    assert_eq!(redirected[..3], [false, true, false]);
    for (doublings, pair) in (0..).zip(requests[1..].windows(2)) {
        assert!(pair[1].1 - pair[0].1 >= s3.transport.retry.nth(doublings) / 2, "{requests:?}");
    }
    let outlasted: Duration = (0..S3_ATTEMPTS - 1).map(|doublings| S3_RETRY.nth(doublings) / 2).sum();
    assert!(outlasted > Duration::from_secs(15));
    assert!(bucket("c", &endpoint).list().await.err().unwrap().to_string().contains("the bucket exists"));
}

#[test]
fn a_redirect_never_leaves_tls() {
    let transport = bucket("b", "https://a.test").transport;
    for (from, location, target) in [
        ("https://a.test/b/k", "https://c.test/b/k", Some("https://c.test/b/k")),
        ("https://a.test/b/k", "/c/k", Some("https://a.test/c/k")),
        ("http://a.test/b/k", "https://a.test/b/k", Some("https://a.test/b/k")),
        ("https://a.test/b/k", "http://a.test/b/k", None),
        ("http://a.test/b/k", "file:///k", None),
    ] {
        assert_eq!(transport.redirected(from, location).ok().as_deref(), target, "{location}");
    }
}
