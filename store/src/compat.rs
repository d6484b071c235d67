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

    pub mod authority {
        pub use crate::net::authority_rewriter::AuthorityRewriter as AuthorityFilter;
    }

    pub mod dispatch {
        pub use crate::services::router::Router as Dispatch;
    }

    pub mod door {
        pub use crate::middleware::authz::{Authz as Doored, AuthzLayer as Door, Need, need_of};
    }

    pub mod gate {
        pub use crate::auth::authorizer::Authorizer as Gate;
    }

    pub mod guard {
        pub use crate::middleware::filter::{
            Filter as Guard, FilterLayer as GuardLayer, Filtered as Guarded,
        };
    }

    pub mod learner {
        pub use crate::middleware::learner::LearnerFilter as LearnerGuard;
    }

    pub mod lease_expiry {
        pub use crate::lease::revoker::Revoker as LeaseExpiry;
    }

    pub mod range_door {
        pub use crate::services::range_bytes::{RangeBytes as RangeDoor, WithRange};
    }

    pub mod turns {
        pub use crate::services::lock_queue::{LockQueue as Turns, *};
    }

    pub mod witness {
        pub use crate::middleware::witness::WitnessFilter as WitnessGuard;
    }

    pub mod auto_compaction {
        pub use crate::config::Retention;
        pub use crate::maintenance::auto_compaction::*;
    }

    pub mod lease {
        pub use crate::lease::leader::LeaderLeases;
        pub use crate::services::lease::*;
    }
}
