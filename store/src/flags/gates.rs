//! `--feature-gates Name=true,…`: what each of etcd's gates would switch, and whether there is something to switch here.

pub use balsa_base::flags::gates::is_on;
use balsa_base::flags::gates::{self, Gate, gate};

pub const COMPACT_HASH_CHECK: &str = "CompactHashCheck";
pub const INITIAL_CORRUPT_CHECK: &str = "InitialCorruptCheck";

const GATES: &[Gate] = &[
    gate("AllAlpha", Some(false), "enable each gate by name"),
    gate("AllBeta", None, "no beta gate changes anything"),
    gate(COMPACT_HASH_CHECK, None, "the leader compares what compactions left on the members"),
    gate(INITIAL_CORRUPT_CHECK, None, "a member compares its data with the others before it serves"),
    gate(
        "LeaseCheckpoint",
        Some(false),
        "leases are not checkpointed; a new leader resets each lease to its full TTL",
    ),
    gate(
        "LeaseCheckpointPersist",
        Some(false),
        "leases are not checkpointed; a new leader resets each lease to its full TTL",
    ),
    gate(
        "SetMemberLocalAddr",
        Some(false),
        "the routing table chooses the source address of peer connections",
    ),
    gate("StopGRPCServiceOnDefrag", None, "a member keeps serving during defragmentation"),
    gate("TxnModeWriteWithSharedBuffer", None, "transactions read from an immutable snapshot"),
    // etcd 3.7 added this one.
    gate("FastLeaseKeepAlive", None, "a renewal waits for what was committed before it, with either value"),
    gate("PriorityRequest", Some(false), "requests are served in order of arrival"),
];

/// For clap.
pub fn parse(text: &str) -> Result<String, String> {
    gates::parse(text, GATES)
}

#[cfg(test)]
mod tests {
    use super::{INITIAL_CORRUPT_CHECK, is_on, parse};

    #[test]
    fn gates_are_taken_or_refused_by_name() {
        assert!(parse("InitialCorruptCheck=true,AllAlpha=false").is_ok());
        assert!(parse("FastLeaseKeepAlive=true,PriorityRequest=false").is_ok());
        assert_eq!(parse("Nonsense=true"), Err("unrecognized feature gate: Nonsense".to_owned()));
        assert!(parse("LeaseCheckpoint=true").is_err_and(|why| why.contains("is not supported")));
        assert!(is_on("AllAlpha=false, InitialCorruptCheck=true", INITIAL_CORRUPT_CHECK));
        assert!(!is_on("InitialCorruptCheck=true,InitialCorruptCheck=false", INITIAL_CORRUPT_CHECK));
        assert!(parse("LeaseCheckpoint").is_err_and(|why| why.contains("missing bool value")));
    }
}
