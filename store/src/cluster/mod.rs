//! Holds the member table and the cluster version of the applied state.

pub mod level;
pub mod table;
pub mod witness;

pub use table::MemberTable;
