//! Keeps the paths that released programs import. Nothing in this workspace uses them.

pub use balsa_chaos_engine::{history, properties, report};
pub use balsa_lab::{disk, faults, workloads};

pub mod cluster {
    pub use balsa_lab::cluster::*;
    pub use balsa_lab::topology::{self, Kind, Role, Topology};

    pub mod init {
        pub use balsa_lab::cluster::init::*;
        pub use balsa_lab::process::say_ready;
    }
}

pub mod conformance {
    pub use balsa_suites::conformance::*;

    pub mod suite {
        pub use balsa_lab::process::{output, run};
        pub use balsa_lab::upstream::module;
        pub use balsa_suites::conformance::suite::*;
    }
}

pub mod lab {
    pub use balsa_lab::{
        Authority, Cluster, Condition, Gateway, Host, Member, Network, Process, Release, Setup, StoreCluster,
        Target, authority, binary, clock, eventually, gateway, host, member, membership, network, process,
        sweep, wait,
    };

    pub mod arena {}

    pub mod cluster {
        pub use balsa_lab::process::expect_success;
        pub use balsa_lab::single_node::*;
    }

    pub mod store_cluster {
        pub use balsa_lab::{Setup, StoreCluster, Target};
    }
}

pub mod measure {
    pub use balsa_benchmarks::*;
    pub use balsa_lab::usage as machine;
}

pub mod scenario {
    pub use balsa_lab::duration;
    pub use balsa_lab::scenario::*;
}
