//! Keeps the Rust paths of earlier releases working.

pub(crate) mod calls;
pub(crate) mod config;
mod importer;

pub use balsa_network::{announce, dns, dual_stack, pod_network as network, policy, proxy};

pub mod services {
    use balsa_client::Client;
    pub use balsa_network::{Args, Error};
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    pub async fn start(
        config: &crate::config::Config,
        client: &Client,
        tasks: &TaskTracker,
        shutdown: &CancellationToken,
    ) -> Result<(), Error> {
        let network = crate::cni::network_config(&config.clone().into());
        balsa_network::start(&network, client, tasks, shutdown).await.map(drop)
    }
}

pub(crate) mod admission {
    pub use crate::pod::refusal::{REJECTED, Refusal};
}

pub(crate) mod eviction {
    pub use crate::host::pressure::Pressure;
    pub use crate::pod::terms::{EVICTED, Terms};
}

pub(crate) mod node {
    pub use crate::host::{capacity, thresholds};
}

pub(crate) mod observe {
    pub use crate::usage::{resource_metrics, stats};

    pub mod usage {
        pub use crate::usage::Usage;
    }
}

pub(crate) mod pod {
    pub use crate::worker::{act, env, hooks, image, kill, orphan, settings, static_pods, status_writer};

    pub mod dispatch {
        pub use crate::pod::facts::Pods;
        pub use crate::worker::dispatch::*;
    }

    pub mod worker {
        pub use crate::observe::signal::Signal;
        pub use crate::worker::task::*;
    }
}

pub(crate) mod pod_observed {
    pub use crate::worker::inspect::observe;
}

pub(crate) mod resources {
    pub use crate::config::ResourceSettings as Settings;
}

pub(crate) mod runtime {
    pub use crate::pod::label;
}

pub(crate) mod serve {
    pub use crate::runtime::log_line;
}

pub(crate) mod volume {
    pub use crate::host::mounts;
}
