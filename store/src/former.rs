//! The paths and names that released programs import. Nothing in this workspace uses them.

#[deprecated(note = "use `context::MemberContext`")]
pub mod status {
    pub use crate::context::{CLUSTER_VERSION, MemberContext as Identity, SERVER_VERSION};
}

#[deprecated(note = "use `services`, `middleware`, `net` and `maintenance`")]
pub mod server {
    pub use crate::maintenance::{corruption, defragment, hash, quota};
    pub use crate::middleware::{client_version, need_leader, observe, rpc_stats, wording};
    pub use crate::net::{connect, credentials, listen, ports, tls};
    pub use crate::services::{
        Services, Shared, auth, cluster, election, health, history, kv, lock, maintenance, range_stream,
        services, snapshot, watch,
    };

    pub mod auto_compaction {
        pub use crate::config::Retention;
        pub use crate::maintenance::auto_compaction::*;
    }

    pub mod lease {
        pub use crate::lease::leader::LeaderLeases;
        pub use crate::services::lease::*;
    }
}
