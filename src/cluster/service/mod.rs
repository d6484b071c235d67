//! Answers the JSON calls of machines under `/balsa/v1/`, on the port of every API server.
//!
//! RBAC lets every machine call every route, and bootstrap tokens call `invitation` and `join`. Each route checks the
//! rest itself, starting with [`Service::caller`]. A new route is a file and an arm of `Service::route`.

mod claim;
mod config;
pub mod discovery;
pub mod join;
mod program;
mod renew;
mod roster;
mod run;
mod sync;

use std::sync::Arc;
use std::time::Duration;

use balsa_apiserver::body::{self, Answer};
use balsa_apiserver::http::extension::{Call, Extension};
use balsa_apiserver::request::User;
use balsa_base::client_faults::ClientFaults;
use balsa_client::{Client, ClientConfig};
use balsa_schema::error::ApiError;
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::cluster::certs::authorities::Authorities;
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::machines::protocol::{REFUSED, REMOVED};
use crate::cluster::machines::{Identity, Record, Records};
use crate::cluster::settings::Settings;
use roster::Roster;

/// Below the 60 s after which a client gives up.
const CALL_TIMEOUT: Duration = Duration::from_secs(55);

/// Fails if this machine could not start with the settings.
pub type CheckSettings = fn(&Settings) -> anyhow::Result<()>;

pub struct Service {
    settings: Arc<Settings>,
    /// Goes through this machine's apiserver, with all rights.
    pub records: Records,
    pub client_faults: Option<ClientFaults>,
    roster: watch::Sender<Roster>,
    check_settings: CheckSettings,
}

impl Service {
    pub fn new(settings: Arc<Settings>, check_settings: CheckSettings) -> anyhow::Result<Arc<Self>> {
        let config = ClientConfig::from_kubeconfig(&settings.layout.component_kubeconfig(ADMIN), "balsa-up")?;
        let records = Records { api: Client::new(config)? };
        let client_faults = settings.state.cluster.has_chaos.then(ClientFaults::default);
        Ok(Arc::new(Self {
            settings,
            records,
            client_faults,
            roster: watch::Sender::default(),
            check_settings,
        }))
    }

    async fn route(&self, call: Call) -> Result<Answer, ApiError> {
        let user = &call.user;
        match call.route.as_str() {
            "cluster" => reply(&crate::backup::after_restore::fence::lineage(&self.settings.state)),
            "metrics" => Ok(crate::cluster::monitoring::metrics(&self.machines().await)),
            "targets" => reply(&crate::cluster::monitoring::targets(
                &self.machines().await,
                &self.settings.state.cluster,
            )),
            "authorities" => reply(&self.authorities(user).await?),
            "config" => reply(&config::answer(self, user, parse(&call)?).await?),
            "invitation" => reply(&join::invite(self, user, parse(&call)?).await?),
            "join" => reply(&join::answer(self, user, parse(&call)?).await?),
            "program" => program::answer(self, user, parse(&call)?).await,
            "renew" => reply(&renew::answer(self, user, parse(&call)?).await?),
            "sync" => reply(&sync::answer(self, user, parse(&call)?).await?),
            _ => Err(ApiError::unknown_resource()),
        }
    }

    /// Returns the current record of the calling machine. The identity in it is the certificate's, so an edit of the
    /// record gives no rights.
    async fn caller(&self, user: &User) -> Result<Record, ApiError> {
        let identity =
            Identity::of_user(user).ok_or_else(|| refused("this call needs a machine's certificate"))?;
        self.until_ready().await;
        let name = &identity.name;
        match self.records.get(name).await.map_err(unavailable)? {
            Some(record) if record.is_removed || record.identity.uid != identity.uid => Err(removed(name)),
            Some(record) => Ok(Record { identity, ..record }),
            None => Err(refused(format!(
                "the cluster has no record of the machine {name}: join again with the line that {} prints",
                identity.role.token_command()
            ))),
        }
    }

    async fn authorities(&self, user: &User) -> Result<Authorities, ApiError> {
        if !self.caller(user).await?.identity.role.is_control_plane() {
            return Err(refused("only a control plane gets the keys of the CAs"));
        }
        Authorities::export(&self.settings.layout).map_err(unavailable)
    }

    async fn machines(&self) -> Vec<Record> {
        self.until_ready().await;
        self.roster.borrow().machines()
    }

    /// Waits until this control plane has registered itself and has read the records.
    async fn until_ready(&self) {
        // `self` holds the sender, so the wait cannot fail.
        drop(self.roster.subscribe().wait_for(Roster::is_complete).await);
    }
}

impl Extension for Service {
    fn client_faults(&self) -> Option<&ClientFaults> {
        self.client_faults.as_ref()
    }

    fn enables_metrics_api(&self) -> bool {
        self.settings.state.cluster.metrics_api
    }

    fn answer(self: Arc<Self>, call: Call) -> BoxFuture<'static, Result<Answer, ApiError>> {
        Box::pin(async move {
            let answered = tokio::time::timeout(CALL_TIMEOUT, self.route(call)).await;
            answered.map_err(|_| ApiError::timeout("the control plane is not ready: see balsa status"))?
        })
    }

    /// The node of a removed machine must not register again, nor act for a later machine of its name.
    fn admit(&self, user: &User) -> Result<(), ApiError> {
        let Some(name) = user.name.strip_prefix("system:node:") else { return Ok(()) };
        let roster = self.roster.borrow();
        // This machine's node starts before its record is written.
        if user.uid == self.settings.state.identity.uid && !roster.is_complete() {
            return Ok(());
        }
        match roster.is_withdrawn(name, user) {
            Some(true) => Err(removed(name)),
            Some(false) => Ok(()),
            None => Err(unavailable("the API server has not read the records of the machines yet")),
        }
    }
}

fn parse<T: DeserializeOwned>(call: &Call) -> Result<T, ApiError> {
    serde_json::from_slice(&call.body)
        .map_err(|error| ApiError::bad_request(format!("{}: {error}", call.route)))
}

fn reply(value: &impl Serialize) -> Result<Answer, ApiError> {
    Ok(body::json(http::StatusCode::OK, serde_json::to_vec(value).map_err(ApiError::internal)?))
}

fn refused(sentence: impl Into<String>) -> ApiError {
    ApiError::new(403, REFUSED, sentence, None)
}

fn unavailable(error: impl std::fmt::Display) -> ApiError {
    ApiError::service_unavailable(format!("{error:#}"))
}

fn removed(name: &str) -> ApiError {
    ApiError::new(403, REMOVED, format!("the machine {name} was removed from the cluster"), None)
}

/// The caller repeats the call, which then sees the other write.
fn conflict() -> ApiError {
    ApiError::new(409, "Conflict", "another call changed the same machine or token", None)
}
