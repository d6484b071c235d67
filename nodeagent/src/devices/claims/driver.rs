//! The DRA drivers that are registered, and the calls to them.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_machinery::names;
use tokio::net::UnixStream;
use tokio::sync::watch;
use tonic::transport::Channel;
use tracing::{info, warn};

use crate::devices::wire::dra::v1::dra_plugin_client::DraPluginClient;
use crate::devices::wire::dra::v1::{Claim, Claims, Device};
use crate::devices::wire::dra::v1beta1::dra_plugin_client::DraPluginClient as BetaClient;
use crate::limits::DRA_CALL;
use crate::plugins::registry::{Handler, Session};
use crate::plugins::wire::PluginInfo;
use crate::plugins::{answer, socket};
use crate::runtime::cri;

const V1: &str = "v1.DRAPlugin";
const BETA: &str = "v1beta1.DRAPlugin";

/// Oldest first. A driver is registered twice while it is upgraded, and the newer one is used.
#[derive(Default)]
pub struct Drivers(pub(super) watch::Sender<Vec<Arc<Driver>>>, watch::Sender<super::health::Known>);

pub struct Driver {
    pub name: String,
    is_beta: bool,
    channel: Channel,
}

/// Dropping it unregisters the driver.
struct Registered<'a>(&'a Drivers, Arc<Driver>);

impl Drivers {
    pub fn health(&self) -> watch::Receiver<super::health::Known> {
        self.1.subscribe()
    }

    pub fn get(&self, name: &str) -> Result<Arc<Driver>, String> {
        let newest = self.0.borrow().iter().rfind(|driver| driver.name == name).cloned();
        newest.ok_or_else(|| {
            format!("DRA driver {name} is not registered: run its kubelet plugin on this node")
        })
    }
}

#[async_trait]
impl Handler for Drivers {
    fn plugin_type(&self) -> &'static str {
        "DRAPlugin"
    }

    async fn accept<'a>(&'a self, plugin: PluginInfo, endpoint: PathBuf) -> Result<Session<'a>, String> {
        let service =
            [V1, BETA].into_iter().find(|service| plugin.supported_versions.iter().any(|it| it == service));
        let service = service.ok_or_else(|| format!("the driver must support {V1} or {BETA}"))?;
        if !names::dns_subdomain(&plugin.name.to_lowercase()).is_empty() {
            return Err("the driver's name must be a domain name".to_owned());
        }
        UnixStream::connect(&endpoint)
            .await
            .map_err(|error| format!("connect to {}: {error}", endpoint.display()))?;
        let driver = Arc::new(Driver {
            name: plugin.name,
            is_beta: service == BETA,
            channel: cri::channel(endpoint.clone()),
        });
        info!(driver = driver.name, service, "DRA driver registered");
        self.0.send_modify(|all| all.push(driver.clone()));
        let registered = Registered(self, driver);
        Ok(Box::pin(async move {
            let Driver { name, channel, .. } = &*registered.1;
            tokio::select! {
                () = socket::until_dead(&endpoint) => {}
                () = super::health::follow(&self.1, name, &plugin.supported_versions, channel) => {}
            }
            warn!(driver = registered.1.name, "DRA driver lost");
            drop(registered);
        }))
    }
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|all| all.retain(|other| !Arc::ptr_eq(other, &self.1)));
    }
}

impl Driver {
    pub async fn prepare(self: Arc<Self>, claim: Claim) -> Result<Vec<Device>, String> {
        const CALL: &str = "NodePrepareResources";
        let (channel, request) =
            (self.channel.clone(), cri::request(Claims { claims: vec![claim.clone()] }, DRA_CALL));
        let sent = async {
            match self.is_beta {
                true => BetaClient::new(channel).node_prepare_resources(request).await,
                false => DraPluginClient::new(channel).node_prepare_resources(request).await,
            }
        };
        let mut response = answer(CALL, DRA_CALL, sent).await?;
        check(CALL, &claim, response.claims.get(&claim.uid).map(|it| it.error.as_str()))?;
        Ok(response.claims.remove(&claim.uid).unwrap_or_default().devices)
    }

    pub async fn unprepare(self: Arc<Self>, claim: Claim) -> Result<(), String> {
        const CALL: &str = "NodeUnprepareResources";
        let (channel, request) =
            (self.channel.clone(), cri::request(Claims { claims: vec![claim.clone()] }, DRA_CALL));
        let sent = async {
            match self.is_beta {
                true => BetaClient::new(channel).node_unprepare_resources(request).await,
                false => DraPluginClient::new(channel).node_unprepare_resources(request).await,
            }
        };
        let response = answer(CALL, DRA_CALL, sent).await?;
        check(CALL, &claim, response.claims.get(&claim.uid).map(|it| it.error.as_str()))
    }
}

fn check(call: &str, claim: &Claim, error: Option<&str>) -> Result<(), String> {
    match error.unwrap_or("the driver's answer leaves it out") {
        "" => Ok(()),
        error => Err(format!("{call} failed for ResourceClaim {}: {error}", claim.name)),
    }
}
