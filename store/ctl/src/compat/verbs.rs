//! The released subcommands, which `Subcommand` succeeds.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::subcommand::{self, Subcommand};
use crate::{
    alarm, auth, bench, check, compaction, completion, defrag, del, diff, downgrade, elect, endpoint, get,
    hashkv, history, inspect, lease, lock, member, mirror, move_leader, offline, put, role, snapshot, top,
    txn, user, verify, watch,
};

#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    /// Read a key, a range or a prefix
    #[command(arg = clap::arg!(--stream).hide(true))]
    Get(get::Args),
    /// Write a key
    Put(put::Args),
    /// Delete a key, a range or a prefix
    Del(del::Args),
    /// Run a transaction that is read from stdin
    Txn(txn::Args),
    /// Print changes to keys as they happen
    Watch(watch::Args),
    /// Create, renew, inspect and revoke leases
    Lease {
        #[command(subcommand)]
        verb: lease::Verb,
    },
    /// Hold a distributed lock until interrupted, or while a command runs
    Lock(lock::Args),
    /// Campaign in a leader election, or follow one
    Elect(elect::Args),
    /// Discard the history before a revision
    #[command(alias = "compact")]
    Compaction(compaction::Args),
    /// Continuously copy keys to another cluster
    MakeMirror(mirror::Args),
    /// List, add, change and remove members
    Member {
        #[command(subcommand)]
        verb: member::Verb,
    },
    /// Make another member the leader
    MoveLeader(move_leader::Args),
    /// Show the status, health or data hash of each endpoint
    Endpoint {
        #[command(flatten)]
        args: endpoint::Args,
        #[command(subcommand)]
        verb: endpoint::Verb,
    },
    /// List and clear alarms
    Alarm {
        #[command(subcommand)]
        verb: alarm::Verb,
    },
    /// Return unused database space to the file system, one member at a time
    Defrag(defrag::Args),
    /// Check, begin or abort the downgrade of an etcd cluster
    Downgrade {
        #[command(subcommand)]
        verb: downgrade::Verb,
    },
    /// Turn authentication on or off, or show its status
    Auth {
        #[command(subcommand)]
        verb: auth::Verb,
    },
    /// Manage users and their roles
    User {
        #[command(subcommand)]
        verb: user::Verb,
    },
    /// Manage roles and their permissions
    Role {
        #[command(subcommand)]
        verb: role::Verb,
    },
    /// Test the cluster's throughput or memory use
    Check {
        #[command(subcommand)]
        verb: check::Verb,
    },
    /// Show all retained and archived versions of a key with their times and writers, newest first
    History(history::Args),
    /// Show the changes between two revisions or times
    Diff(diff::Args),
    /// Show members, rates and the largest prefixes, refreshed continuously
    Top(top::Args),
    /// Summarize a member's data directory without starting a server
    Inspect(inspect::Args),
    /// Check that the members agree on their data, their archives and their Raft positions
    Verify(verify::Args),
    /// Print a hash of the key history in a snapshot file
    Hashkv(hashkv::Args),
    /// Check a data directory's storage version. Balsa has only one, so nothing is converted
    Migrate(offline::MigrateArgs),
    /// Save, inspect and restore snapshots
    Snapshot {
        #[command(subcommand)]
        verb: snapshot::Verb,
    },
    /// Benchmark Balsa or etcd, with the workloads and flags of etcd's benchmark tool
    Bench {
        #[command(flatten)]
        common: bench::Common,
        #[command(subcommand)]
        verb: bench::Verb,
    },
    /// Print a shell completion script
    Completion(completion::Args),
    /// Print the versions of balsactl and its API
    Version,
}

pub async fn run(flags: &Flags, verb: Verb) -> Result<(), Failure> {
    let subcommand = match verb {
        Verb::Get(args) => Subcommand::Get(args.into()),
        Verb::Put(args) => Subcommand::Put(args),
        Verb::Del(args) => Subcommand::Del(args),
        Verb::Txn(args) => Subcommand::Txn(args),
        Verb::Watch(args) => Subcommand::Watch(args),
        Verb::Lease { verb } => Subcommand::Lease { verb },
        Verb::Lock(args) => Subcommand::Lock(args),
        Verb::Elect(args) => Subcommand::Elect(args),
        Verb::Compaction(args) => Subcommand::Compaction(args),
        Verb::MakeMirror(args) => Subcommand::MakeMirror(args),
        Verb::Member { verb } => Subcommand::Member { verb },
        Verb::MoveLeader(args) => Subcommand::MoveLeader(args),
        Verb::Endpoint { args, verb } => Subcommand::Endpoint { args, verb },
        Verb::Alarm { verb } => Subcommand::Alarm { verb },
        Verb::Defrag(args) => Subcommand::Defrag(args),
        Verb::Downgrade { verb } => Subcommand::Downgrade { verb },
        Verb::Auth { verb } => Subcommand::Auth { verb },
        Verb::User { verb } => Subcommand::User { verb },
        Verb::Role { verb } => Subcommand::Role { verb },
        Verb::Check { verb } => Subcommand::Check { verb },
        Verb::History(args) => Subcommand::History(args),
        Verb::Diff(args) => Subcommand::Diff(args),
        Verb::Top(args) => Subcommand::Top(args),
        Verb::Inspect(args) => Subcommand::Inspect(args),
        Verb::Verify(args) => Subcommand::Verify(args),
        Verb::Hashkv(args) => Subcommand::Hashkv(args),
        Verb::Migrate(args) => Subcommand::Migrate(args),
        Verb::Snapshot { verb } => Subcommand::Snapshot { verb },
        Verb::Bench { common, verb } => Subcommand::Bench { common, verb },
        Verb::Completion(args) => Subcommand::Completion(args),
        Verb::Version => Subcommand::Version,
    };
    subcommand::run(flags, subcommand).await
}
