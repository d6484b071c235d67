//! Work on the state as a whole: compaction on a schedule, the space quota, defragmentation, hashes and their comparison.

pub mod auto_compaction;
pub mod corruption;
pub mod defragment;
pub mod hash;
pub mod quota;
