//! Defines and dispatches the subcommands.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::{
    Cli, alarm, archive, auth, bench, check, compaction, completion, defrag, del, diff, downgrade, elect,
    endpoint, get, go_flags, hashkv, history, inspect, lease, lock, member, mirror, move_leader, offline,
    put, role, snapshot, top, txn, user, verify, version, watch,
};

#[derive(Debug, clap::Subcommand)]
pub enum Subcommand {
    /// Read a key, a range or a prefix
    Get(get::Get),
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
    /// Keep changes and their writers beyond compactions; list, size and trim them
    #[command(subcommand)]
    Archive(archive::Verb),
}

pub async fn run(flags: &Flags, subcommand: Subcommand) -> Result<(), Failure> {
    match subcommand {
        Subcommand::Get(args) => get::read(flags, args).await,
        Subcommand::Put(args) => put::run(flags, args).await,
        Subcommand::Del(args) => del::run(flags, args).await,
        Subcommand::Txn(args) => txn::run(flags, args).await,
        Subcommand::Watch(args) => watch::run(flags, args).await,
        Subcommand::Lease { verb } => lease::run(flags, verb).await,
        Subcommand::Lock(args) => lock::run(flags, args).await,
        Subcommand::Elect(args) => elect::run(flags, args).await,
        Subcommand::Compaction(args) => compaction::run(flags, args).await,
        Subcommand::MakeMirror(args) => mirror::run(flags, args).await,
        Subcommand::Member { verb } => member::run(flags, verb).await,
        Subcommand::MoveLeader(args) => move_leader::run(flags, args).await,
        Subcommand::Endpoint { args, verb } => endpoint::run(flags, args, verb).await,
        Subcommand::Alarm { verb } => alarm::run(flags, verb).await,
        Subcommand::Defrag(args) => defrag::run(flags, args).await,
        Subcommand::Downgrade { verb } => downgrade::run(flags, verb).await,
        Subcommand::Auth { verb } => auth::run(flags, verb).await,
        Subcommand::User { verb } => user::run(flags, verb).await,
        Subcommand::Role { verb } => role::run(flags, verb).await,
        Subcommand::Check { verb } => check::run(flags, verb).await,
        Subcommand::History(args) => history::run(flags, args).await,
        Subcommand::Diff(args) => diff::run(flags, args).await,
        Subcommand::Top(args) => top::run(flags, args).await,
        Subcommand::Inspect(args) => inspect::run(flags, &args),
        Subcommand::Verify(args) => verify::run(flags, args).await,
        Subcommand::Hashkv(args) => hashkv::run(flags, &args),
        Subcommand::Migrate(args) => offline::migrate(&args),
        Subcommand::Snapshot { verb } => snapshot::run(flags, verb).await,
        Subcommand::Bench { common, verb } => bench::run(flags, common, verb).await,
        Subcommand::Completion(args) => completion::run(go_flags::command::<Cli>(), &args),
        Subcommand::Version => version::run(),
        Subcommand::Archive(verb) => archive::run(flags, verb).await,
    }
}
