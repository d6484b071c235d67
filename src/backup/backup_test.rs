//! Backups on their way to a folder or a bucket and back, whole and damaged.

use std::fs;
use std::io::Cursor;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use age::secrecy::ExposeSecret;
use balsa_store::snapshot_file::BoltWriter;
use sha2::{Digest, Sha256};

use super::archive::{self, Manifest};
use super::limits::S3_PART_BYTES;
use super::name::Name;
use super::s3::S3;
use super::s3_mock::{Fault, Mock};
use super::spool::Spool;
use super::take::deposit;
use super::{Destination, KEY_FILES};
use crate::cluster::machines::ClusterSettings;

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
    };
    let files = keys.iter().map(|key| ((*key).to_owned(), b"pem".to_vec())).collect();
    archive::write(&manifest, &files, &spool(snapshot, dir), dir).unwrap()
}

fn bucket(place: &str, endpoint: &str) -> S3 {
    let set = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
    S3::new(place, Some(endpoint), |name| set.contains(&name).then(|| name.to_owned())).unwrap()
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
            saved.push((name.clone(), deposit(&destination, &name, archive, None, dir).await.unwrap().bytes));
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
    let (dir, (mock, endpoint)) = (&std::env::temp_dir(), Mock::start().await);
    let (key, name) = (age::x25519::Identity::generate(), Name { is_encrypted: true, ..name(1) });
    let (destination, file) = (Destination::S3(bucket("b", &endpoint).into()), &name.to_string());
    let upload = async || {
        let plain = backup(&name, &KEY_FILES, &snapshot(), dir);
        let (sealed, secret) = archive::encrypt(plain, &[key.to_public().to_string().parse()?], dir)?;
        deposit(&destination, &name, sealed, secret, dir).await
    };
    mock.lock().unwrap().fault = Some(Fault::FlipsBit);
    assert!(upload().await.is_err());
    assert_eq!(destination.backups().await.unwrap(), []);

    mock.lock().unwrap().fault = None;
    let bytes = upload().await.unwrap().bytes;
    assert_eq!(destination.backups().await.unwrap(), [(name.clone(), bytes)]);
    let stored = mock.lock().unwrap().objects[file].clone();
    assert!(crate::backup::age::is_encrypted(&stored));
    assert_eq!(
        destination.digest(file, dir).await.unwrap().to_string(),
        format!("{:x}", Sha256::digest(stored))
    );
    assert!(format!("{:#}", destination.read(file, None, dir).await.err().unwrap()).contains("--identity"));
    let secret = key.to_string().expose_secret().parse().unwrap();
    assert_eq!(destination.read(file, Some(secret), dir).await.unwrap().files["pki/ca.key"], b"pem");
}

#[tokio::test]
async fn a_large_file_travels_in_parts_despite_a_busy_server() {
    let (dir, (mock, endpoint)) = (&std::env::temp_dir(), Mock::start().await);
    mock.lock().unwrap().fault = Some(Fault::BusyOnce);
    let bytes = b"abcdefg".repeat(S3_PART_BYTES / 6);
    let (s3, sent, received) = (bucket("b", &endpoint), spool(&bytes, dir), spool(b"", dir));
    s3.put("large", &sent.path()).await.unwrap();
    s3.get("large", &received.path()).await.unwrap();
    assert!(fs::read(received.path()).unwrap() == bytes);
}

#[tokio::test]
async fn a_failed_backup_leaves_nothing_and_tells_no_secret() {
    let (dir, (mock, endpoint)) = (&std::env::temp_dir(), Mock::start().await);
    for (place, fault, outcome) in [
        ("c", None, "that the bucket exists"),
        ("b", Some(Fault::RefusesParts), "(AccessDenied); check the AWS_* credentials"),
        ("b", Some(Fault::FailsCompletion), "(InternalError)"),
        ("b", Some(Fault::FlipsBit), "is not a usable backup"),
    ] {
        mock.lock().unwrap().fault = fault;
        let destination = Destination::S3(bucket(place, &endpoint).into());
        let archive = backup(&name(1), &KEY_FILES, &snapshot(), dir);
        let said = format!("{:#}", deposit(&destination, &name(1), archive, None, dir).await.unwrap_err());
        assert!(said.contains(outcome) && !said.contains("X-Amz"), "{fault:?}: {said}");
        let mock = mock.lock().unwrap();
        assert!(mock.objects.is_empty() && mock.upload.is_none(), "{fault:?}");
    }
}
