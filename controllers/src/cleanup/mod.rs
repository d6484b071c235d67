//! These controllers delete leftover objects and migrate stored ones.

pub mod garbage;
pub mod namespace;
pub mod pod_garbage;
pub mod storage_migration;
pub mod storage_version_garbage;
