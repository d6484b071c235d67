//! `/metrics`: the member's counters and the readings of its state, under etcd's names.

use crate::context::{CLUSTER_VERSION, MemberContext, SERVER_VERSION};
use crate::maintenance::slowness;
use crate::metrics::{Counter, Histogram, Metrics, Page, health_checks, process};
use crate::mvcc::counts::Counts;
use crate::watch::WatchHub;

impl Metrics {
    /// Writes all metrics as they are now.
    pub fn render(&self, page: &mut Page, context: &MemberContext, hub: &WatchHub) {
        self.of_server(page, context);
        self.of_disk(page, context);
        facts(page, context);
        of_slowness(page, context);
        of_scrubs(page, context);
        of_keys(page, context);
        of_watches(page, hub);
        health_checks::render(page, &[&self.livez, &self.readyz]);
        let members: Vec<u64> = context.mvcc.members().iter().map(|member| member.member_id).collect();
        self.peers.render(page, context.member_id, &members);
        process::render(page);
    }

    fn of_server(&self, page: &mut Page, context: &MemberContext) {
        let leadership = context.consensus.leadership();
        let progress = context.consensus.progress();
        let flag = |is_so: bool| f64::from(u8::from(is_so));
        page.level("etcd_server_has_leader", "1 if a leader is known", flag(leadership.leader.is_some()));
        page.level("etcd_server_is_leader", "1 if this member leads", flag(leadership.is_leader));
        page.level("etcd_server_is_learner", "1 if this member is a learner", flag(context.is_learner()));
        let quota = context.quota_bytes as f64;
        page.level("etcd_server_quota_backend_bytes", "Most bytes of the database; negative: any", quota);
        // etcd names these gauges like counters; so do its dashboards.
        let committed = progress.committed_index as f64;
        page.level("etcd_server_proposals_committed_total", "Index of the last committed entry", committed);
        let applied = progress.applied_index as f64;
        page.level("etcd_server_proposals_applied_total", "Index of the last applied entry", applied);
        let pending = "Proposals that wait for their reply";
        page.gauge("etcd_server_proposals_pending", pending, &self.proposals_pending);
        let installing = "1 while a leader's snapshot is installed";
        page.gauge("etcd_server_snapshot_apply_in_progress_total", installing, &self.installs.under_way);
        let counters: [(&str, &str, &Counter); 9] = [
            ("etcd_server_leader_changes_seen_total", "Leader changes seen", &self.leader_changes_seen),
            ("etcd_server_proposals_failed_total", "Proposals without a reply", &self.proposals_failed),
            ("etcd_server_read_indexes_failed_total", "Read barriers that failed", &self.read_indexes_failed),
            ("etcd_server_slow_read_indexes_total", "Read barriers that took long", &self.read_indexes_slow),
            ("etcd_server_slow_apply_total", "Applies that took too long", &self.slow_apply),
            ("etcd_server_health_success", "Health checks that passed", &self.health_success),
            ("etcd_server_health_failures", "Health checks that failed", &self.health_failures),
            ("etcd_server_learner_promote_successes", "Learners promoted by this member", &self.promotions),
            ("etcd_debugging_server_lease_expired_total", "Leases that ran out", &self.leases_expired),
        ];
        for (name, help, counter) in counters {
            page.counter(name, help, counter);
        }
        let name = "etcd_server_range_duration_seconds";
        page.family(name, "histogram", "Time to read a range");
        page.buckets(name, &[("success", "true")], &self.range_seconds.succeeded);
        page.buckets(name, &[("success", "false")], &self.range_seconds.failed);
    }

    fn of_disk(&self, page: &mut Page, context: &MemberContext) {
        let counts = context.mvcc.counts();
        let histograms: [(&str, &str, &Histogram); 8] = [
            (
                "etcd_disk_wal_fsync_duration_seconds",
                "Time to write and sync the raft log",
                &self.log.fsync_seconds,
            ),
            (
                "etcd_disk_backend_commit_duration_seconds",
                "Time to write a batch to the state",
                &counts.commit_seconds,
            ),
            ("etcd_disk_backend_defrag_duration_seconds", "Time to defragment", &self.defragment_seconds),
            (
                "etcd_disk_backend_snapshot_duration_seconds",
                "Time to make a snapshot file",
                &self.snapshot_file_seconds,
            ),
            ("etcd_mvcc_hash_duration_seconds", "Time to hash everything", &self.hash_seconds),
            ("etcd_mvcc_hash_rev_duration_seconds", "Time to hash a revision", &self.hash_kv_seconds),
            (
                "etcd_snap_db_fsync_duration_seconds",
                "Time to sync a received snapshot",
                &self.installs.fsync_seconds,
            ),
            (
                "etcd_snap_db_save_total_duration_seconds",
                "Time to receive a snapshot",
                &self.installs.save_seconds,
            ),
        ];
        for (name, help, histogram) in histograms {
            page.histogram(name, help, histogram);
        }
        page.gauge("etcd_disk_defrag_inflight", "1 while this member defragments", &self.defragmentations);
        let written = self.log.written_bytes.get() as f64;
        page.level("etcd_disk_wal_write_bytes_total", "Bytes written to the raft log", written);
        let size = context.mvcc.size();
        let (total, in_use) = (size.total_bytes as f64, size.in_use_bytes as f64);
        page.level("etcd_mvcc_db_total_size_in_bytes", "Bytes that the state takes up", total);
        page.level("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of live state", in_use);
        if let Some(disk) = context.mvcc.version().backend.disk_usage() {
            page.level(
                "balsa_store_archive_disk_bytes",
                "Bytes that the archive takes on disk",
                disk.archive_bytes as f64,
            );
            page.level(
                "balsa_store_disk_free_bytes",
                "Free bytes of the disk that holds the state",
                disk.free_bytes as f64,
            );
        }
    }
}

fn of_slowness(page: &mut Page, context: &MemberContext) {
    let name = "balsa_store_slow_seconds";
    page.family(name, "gauge", "Time of a sync or a round trip, only while it stays slow");
    for slow in slowness::find(context) {
        let seconds = slow.takes.as_secs_f64();
        match &slow.peer {
            Some(peer) => page.sample(name, &[("part", "peer"), ("peer", peer)], seconds),
            None => page.sample(name, &[("part", "disk")], seconds),
        }
    }
}

fn of_scrubs(page: &mut Page, context: &MemberContext) {
    let is_damaged = context.mvcc.scrubs().borrow().damage.is_some();
    page.level(
        "balsa_store_damaged",
        "Whether the last scrub found this member's data unreadable or different",
        f64::from(u8::from(is_damaged)),
    );
}

fn of_keys(page: &mut Page, context: &MemberContext) {
    let mvcc = &context.mvcc;
    let counts: &Counts = mvcc.counts();
    let counters: [(&str, &str, &Counter); 8] = [
        ("etcd_mvcc_put_total", "Puts", &counts.puts),
        ("etcd_mvcc_delete_total", "Deleted keys", &counts.deletes),
        ("etcd_mvcc_range_total", "Ranges", &counts.ranges),
        ("etcd_mvcc_txn_total", "Transactions", &counts.txns),
        ("etcd_debugging_lease_granted_total", "Granted leases", &counts.lease_grants),
        ("etcd_debugging_lease_revoked_total", "Revoked leases", &counts.lease_revokes),
        ("etcd_debugging_lease_renewed_total", "Renewals of leases", &counts.lease_renewals),
        ("etcd_debugging_mvcc_db_compaction_keys_total", "Versions removed", &counts.compacted_versions),
    ];
    for (name, help, counter) in counters {
        page.counter(name, help, counter);
    }
    let levels = [
        ("etcd_debugging_mvcc_current_revision", "Current revision", mvcc.revision() as f64),
        ("etcd_debugging_mvcc_compact_revision", "Compacted revision", mvcc.compact_revision() as f64),
        ("etcd_debugging_mvcc_keys_total", "Live keys", mvcc.key_count() as f64),
        (
            "etcd_debugging_mvcc_total_put_size_in_bytes",
            "Bytes of keys and values put",
            counts.put_bytes.get() as f64,
        ),
        (
            "etcd_debugging_mvcc_db_compaction_last",
            "When a compaction last ended, seconds since 1970",
            counts.compacted_at.get() as f64,
        ),
        ("etcd_debugging_auth_revision", "Revision of users and roles", mvcc.auth().revision() as f64),
    ];
    for (name, help, value) in levels {
        page.level(name, help, value);
    }
    page.histogram("etcd_debugging_lease_ttl_total", "Seconds that leases were granted", &counts.lease_ttls);
    page.histogram(
        "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
        "Time of one step of a compaction",
        &counts.compaction_step_ms,
    );
    page.histogram(
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Time of a compaction",
        &counts.compaction_ms,
    );
}

fn of_watches(page: &mut Page, hub: &WatchHub) {
    let totals = hub.totals();
    let levels = [
        ("etcd_debugging_mvcc_watch_stream_total", "Watch streams", totals.streams),
        ("etcd_debugging_mvcc_watcher_total", "Watchers", totals.watchers),
        ("etcd_debugging_mvcc_slow_watcher_total", "Watchers that catch up", totals.behind),
        (
            "etcd_debugging_mvcc_pending_events_total",
            "Events that wait for their stream",
            totals.pending_events,
        ),
    ];
    for (name, help, value) in levels {
        page.level(name, help, value as f64);
    }
    page.count("etcd_debugging_mvcc_events_total", "Events sent to watchers", totals.sent_events);
}

/// Writes the metrics that carry their information in a label and have the value 1.
fn facts(page: &mut Page, context: &MemberContext) {
    let id = format!("{:x}", context.member_id);
    let facts = [
        (
            "etcd_cluster_version",
            "Version of the cluster",
            "cluster_version",
            CLUSTER_VERSION.trim_end_matches(".0"),
        ),
        ("etcd_server_id", "Id of this member", "server_id", id.as_str()),
        (
            "etcd_server_version",
            "Version of etcd that this member stands in for",
            "server_version",
            SERVER_VERSION,
        ),
    ];
    for (name, help, label, value) in facts {
        page.family(name, "gauge", help);
        page.sample(name, &[(label, value)], 1.0);
    }
}
