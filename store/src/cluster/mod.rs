//! Holds the member table and the cluster version of the applied state.

pub mod level;
pub(crate) mod lineage;
pub mod table;
pub mod witness;

pub use table::MemberTable;
