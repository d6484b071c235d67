//! Gives a sandbox simulated nodes, with the scheduler and the Metrics API.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Result;
use balsa_apiserver::body::Answer;
use balsa_apiserver::http::extension::{Call, Extension};
use balsa_apiserver::request::User;
use balsa_client::ClientConfig;
use balsa_nodeagent::simulation::{self, Profile, Simulation};
use balsa_scheduler::{SchedulerArgs, run_scheduler};
use balsa_schema::error::ApiError;
use futures::future::BoxFuture;

use super::controllers::client_flags;
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::machine::up::flags;
use crate::machine::up::parts::Parts;

pub struct MetricsApi;

impl Extension for MetricsApi {
    fn enables_metrics_api(&self) -> bool {
        true
    }

    fn answer(self: Arc<Self>, _: Call) -> BoxFuture<'static, Result<Answer, ApiError>> {
        Box::pin(async { Err(ApiError::unknown_resource()) })
    }

    fn admit(&self, _: &User) -> Result<(), ApiError> {
        Ok(())
    }
}

pub async fn start(
    count: u32,
    profile: Profile,
    layout: &Layout,
    apiserver_flags: &[String],
    parts: &mut Parts,
) -> Result<()> {
    let scheduler = flags::parse::<SchedulerArgs>(Part::Scheduler, client_flags(layout, apiserver_flags))?
        .into_config()?;
    let admin = ClientConfig::from_kubeconfig(&layout.kubeconfig(), "balsa-sandbox")?;
    let simulation = Simulation {
        admin,
        count,
        profile,
        address: Ipv4Addr::LOCALHOST.into(),
        is_tainted: false,
        keeps_nodes: true,
    };
    parts.start(Part::Scheduler, |ready, stop| run_scheduler(scheduler, ready, stop));
    parts.start(Part::NodeAgent, |ready, stop| simulation::run(simulation, ready, stop));
    parts.until_ready(Part::Scheduler).await?;
    parts.until_ready(Part::NodeAgent).await
}
