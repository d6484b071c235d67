//! A member on a small disk, and deletions that are larger than its memory should be.

use std::fs::{self, File};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::workloads::wire;
use balsa_lab::{eventually, usage};
use balsa_store::consensus::wal::look::look;
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{ConfigureRequest, Keep, RangeAtRequest, Rule};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseRevokeRequest, PutRequest, SnapshotRequest,
};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::statvfs;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

use crate::alone::{Place, text};
use crate::load;

const MIB: u64 = 1 << 20;
const PATIENCE: Duration = Duration::from_secs(60);

/// A place whose data directory is a file system of its own.
struct Disk(Place);

impl Disk {
    fn of_mib(size: u64) -> Result<Self> {
        let place = Place::new()?;
        fs::create_dir(place.data_dir())?;
        mount(
            Some("none"),
            &place.data_dir(),
            Some("tmpfs"),
            MsFlags::empty(),
            Some(&*format!("size={size}m")),
        )?;
        Ok(Self(place))
    }

    fn free_bytes(&self) -> Result<u64> {
        let blocks = statvfs(&self.0.data_dir())?;
        Ok(blocks.blocks_free() * blocks.fragment_size())
    }

    /// RocksDB may delete replaced files on another thread.
    fn wait_for_free_mib(&self, mib: u64) -> Result<()> {
        eventually("the space is back", PATIENCE, || {
            ensure!(self.free_bytes()? > mib * MIB);
            Ok(())
        })
    }

    /// Lets another program's file take the rest.
    fn leave_mib(&self, left: u64) -> Result<()> {
        let file = File::options().append(true).create(true).open(self.0.data_dir().join("other"))?;
        let size = file.metadata()?.len() + self.free_bytes()? - left * MIB;
        Ok(fallocate(file, FallocateFlags::empty(), 0, size.cast_signed())?)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        umount2(&self.0.data_dir(), MntFlags::MNT_DETACH).ok();
    }
}

#[test]
fn the_archive_gives_way_when_the_disk_fills_and_a_lower_limit_frees_the_rest() -> Result<()> {
    let disk = Disk::of_mib(1000)?;
    let place = &disk.0;
    let mut member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    keep_history(place, 0)?;
    let revision = fill(place, 150)?;
    delete_and_compact(place)?;
    load::defragment(&place.endpoint())?;
    let newer = fill(place, 40)?;
    delete_and_compact(place)?;
    load::defragment(&place.endpoint())?;
    ensure!(archive_bytes(place)? > 190 * MIB && value_at(place, 7, revision)? == value(7));

    disk.leave_mib(150)?;

    member.wait_for_log("the oldest history was dropped", PATIENCE)?;
    disk.wait_for_free_mib(256)?;
    ensure!(value_at(place, 7, revision).is_err() && value_at(place, 7, newer)? == value(7));
    keep_history(place, MIB)?;
    eventually("the archive's tables are gone", PATIENCE, || {
        ensure!(archive_bytes(place)? < 2 * MIB);
        Ok(())
    })
}

#[test]
fn more_changes_than_the_disk_holds_stop_no_write() -> Result<()> {
    let disk = Disk::of_mib(600)?;
    let place = &disk.0;
    let _member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    load::put(&place.endpoint(), "first", "")?;
    keep_history(place, 0)?;
    for _ in 0..60 {
        fill(place, 10)?;
        delete_and_compact(place)?;
    }
    Ok(())
}

#[test]
fn a_member_on_a_full_disk_refuses_to_defragment_and_is_shrunk_with_its_reserve() -> Result<()> {
    let disk = Disk::of_mib(2048)?;
    let place = &disk.0;
    let mut member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    fill(place, 100)?;
    load::defragment(&place.endpoint())?;

    disk.leave_mib(60)?;
    let refusal = format!("{:#}", load::defragment(&place.endpoint()).expect_err("there is no room"));
    ensure!(refusal.contains("no space: it needs"), "{refusal}");
    let refusal = format!("{:#}", take_snapshot(place).expect_err("there is no room"));
    ensure!(refusal.contains("it would leave less than 64 MiB"), "{refusal}");
    fill(place, 6)?;
    disk.leave_mib(3)?;
    let refusal = format!("{:#}", load::defragment(&place.endpoint()).expect_err("the buffers do not fit"));
    ensure!(refusal.contains("no space: it needs"), "{refusal}");
    load::put(&place.endpoint(), "kept", "yes")?;

    disk.leave_mib(0)?;
    ensure!(fill(place, 100).is_err());
    let reserve = place.data_dir().join("member/reserved-space");
    eventually("the member exits", PATIENCE, || member.ended().context("it runs"))?;
    ensure!(member.log().contains(&format!("delete {}", reserve.display())), "{}", member.log());
    disk.leave_mib(0)?;
    fs::remove_file(&reserve)?;
    fs::remove_file(place.path("output"))?;

    let _member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    delete_and_compact(place)?;
    load::defragment(&place.endpoint())?;
    disk.wait_for_free_mib(150)?;
    ensure!(load::get(&place.endpoint(), "kept")?.as_deref() == Some("yes"));
    Ok(())
}

#[test]
fn a_running_scrub_keeps_no_deleted_values_from_a_defragmentation() -> Result<()> {
    let disk = Disk::of_mib(1000)?;
    let place = &disk.0;
    let _member = place.start_serving(&mut place.member(&["--log-level=info", "--scrub-interval=1s"]))?;
    fill(place, 60)?;
    // The scrub takes longer to read tables than write buffers.
    load::defragment(&place.endpoint())?;
    load::put(&place.endpoint(), "before the scrub", "")?;
    wait_for_last_entry(place, "scrub")?;

    delete_and_compact(place)?;
    load::defragment(&place.endpoint())?;

    ensure!(gauge(place, "etcd_mvcc_db_total_size_in_bytes")? < 10 * MIB);
    Ok(())
}

#[test]
fn a_disk_that_the_values_have_filled_is_shrunk_with_the_reserve() -> Result<()> {
    let disk = Disk::of_mib(600)?;
    let place = &disk.0;
    let mut member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    keep_history(place, 0)?;
    ensure!(fill(place, 600).is_err());
    eventually("the member exits", PATIENCE, || member.ended().context("it runs"))?;
    ensure!(disk.free_bytes()? < 48 * MIB, "a merge of its files has filled the disk");
    fs::remove_file(place.data_dir().join("member/reserved-space"))?;
    fs::remove_file(place.path("output"))?;

    let _member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    // RocksDB's own merges would copy the deleted values too, and fill the disk again.
    delete_from_and_compact(place, 10)?;
    disk.wait_for_free_mib(200)?;
    load::defragment(&place.endpoint())?;
    let log = text(&place.data_dir().join("member/state/00000001/LOG"));
    ensure!(log.contains("compaction") && !log.contains("No space left"));
    Ok(())
}

#[test]
fn on_a_tight_disk_a_backup_keeps_the_history_and_a_large_lease_drops_it() -> Result<()> {
    let disk = Disk::of_mib(1000)?;
    let place = &disk.0;
    let _member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    keep_history(place, 0)?;
    let revision = fill(place, 50)?;
    delete_and_compact(place)?;
    let lease = load::grant(&place.endpoint(), 600)?;
    fill_leased(place, 130, lease)?;
    load::defragment(&place.endpoint())?;
    disk.leave_mib(280)?;

    take_snapshot(place)?;

    ensure!(value_at(place, 7, revision)? == value(7));

    wait_for_last_entry(place, "reports its room")?;
    load::run(async {
        LeaseClient::new(load::connect(&place.endpoint()))
            .lease_revoke(LeaseRevokeRequest { id: lease })
            .await
    })?;
    ensure!(load::get(&place.endpoint(), &key(7))?.is_none() && value_at(place, 7, revision).is_err());
    ensure!(text(&place.path("output")).contains("no room to archive this change"));
    Ok(())
}

#[test]
fn archiving_a_large_deletion_takes_less_memory_than_its_values() -> Result<()> {
    const DELETED_MIB: u64 = 200;
    let disk = Disk::of_mib(2000)?;
    let place = &disk.0;
    let member = place.start_serving(&mut place.member(&["--log-level=info"]))?;
    keep_history(place, 0)?;
    let revision = fill(place, DELETED_MIB)?;
    usage::forget_peak(member.pid())?;
    let before = usage::resident_mib(member.pid());

    delete_and_compact(place)?;

    let grown = usage::peak_mib(member.pid()) - before;
    ensure!(grown < DELETED_MIB as f64, "memory grew by {grown} MiB");
    for number in [0, DELETED_MIB - 1] {
        ensure!(value_at(place, number, revision)? == value(number));
    }
    Ok(())
}

/// One MiB that does not compress. Each value is compressed alone, so they may resemble each other.
fn value(number: u64) -> Vec<u8> {
    static NOISE: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let mut noise = vec![0; MIB as usize];
        SmallRng::seed_from_u64(1).fill_bytes(&mut noise);
        noise
    });
    [&number.to_be_bytes(), NOISE.as_slice()].concat()
}

fn key(number: u64) -> String {
    format!("/big/{number:03}")
}

/// Returns the last revision.
fn fill(place: &Place, mib: u64) -> Result<i64> {
    fill_leased(place, mib, 0)
}

fn fill_leased(place: &Place, mib: u64, lease: i64) -> Result<i64> {
    load::run(async {
        let mut kv = KvClient::new(load::connect(&place.endpoint()));
        let mut revision = 0;
        for number in 0..mib {
            let put = PutRequest {
                key: key(number).into(),
                value: value(number).into(),
                lease,
                ..Default::default()
            };
            revision = kv.put(put).await?.into_inner().header.context("a header")?.revision;
        }
        Ok(revision)
    })
}

fn delete_and_compact(place: &Place) -> Result<()> {
    delete_from_and_compact(place, 0)
}

fn delete_from_and_compact(place: &Place, first: u64) -> Result<()> {
    let delete = || DeleteRangeRequest { range_end: "/big0".into(), ..wire::delete(&key(first)) };
    let kv = || KvClient::new(load::connect(&place.endpoint()));
    // On a busy machine it may outlast one request.
    eventually("the deletion", PATIENCE, || Ok(load::run(async { kv().delete_range(delete()).await })?))?;
    let revision = load::put(&place.endpoint(), "compacted", "")?;
    load::run(async { kv().compact(CompactionRequest { revision, physical: true }).await })?;
    Ok(())
}

/// A limit of 0 is the default.
fn keep_history(place: &Place, max_bytes: u64) -> Result<()> {
    let rules = vec![Rule { keep: Keep::Versions.into(), ..Rule::default() }];
    let request = ConfigureRequest { rules, max_bytes, ..Default::default() };
    load::run(async { ArchiveClient::new(load::connect(&place.endpoint())).configure(request).await })?;
    Ok(())
}

fn value_at(place: &Place, number: u64, revision: i64) -> Result<Vec<u8>> {
    let request = RangeAtRequest { key: key(number).into(), revision, ..Default::default() };
    let page =
        load::run(async { ArchiveClient::new(load::connect(&place.endpoint())).range_at(request).await })?;
    Ok(page.into_inner().kvs.first().context("the key existed")?.value.to_vec())
}

fn wait_for_last_entry(place: &Place, text: &str) -> Result<()> {
    eventually(&format!("the last entry of the log says {text:?}"), PATIENCE, || {
        let last = look(&place.data_dir().join("member/wal"))?.last(1);
        ensure!(last.iter().any(|entry| entry.what.contains(text)));
        Ok(())
    })
}

fn archive_bytes(place: &Place) -> Result<u64> {
    gauge(place, "balsa_store_archive_disk_bytes")
}

fn gauge(place: &Place, name: &str) -> Result<u64> {
    let page = balsa_lab::process::output(
        Command::new("curl").args(["-sf", "--noproxy", "*"]).arg(place.endpoint() + "/metrics"),
    )?;
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(value.context("the metric is missing")?.parse::<f64>()? as u64)
}

fn take_snapshot(place: &Place) -> Result<()> {
    load::run(async {
        let channel = load::connect(&place.endpoint());
        let mut backup = MaintenanceClient::new(channel).snapshot(SnapshotRequest {}).await?.into_inner();
        while backup.message().await?.is_some() {}
        anyhow::Ok(())
    })
}
