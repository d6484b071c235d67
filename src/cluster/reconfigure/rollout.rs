//! Brings a version of the cluster's settings to the machines, one at a time.
//!
//! A command starts from the newest copy that any control plane has. So an interrupted one can be repeated on any of
//! them, and no key is lost.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::Node;

use crate::cluster::certs::order::Dispatcher;
use crate::cluster::machines::cert_order::Task;
use crate::cluster::machines::leaves::MACHINE;
use crate::cluster::machines::shared_config::{Action, ROUTE, Request, SharedConfig};
use crate::cluster::machines::{Record, protocol};
use crate::cluster::operation_lock::ClusterLock;
use crate::cluster::status::survey::within;
use crate::host::step;

const CALL_TIMEOUT: Duration = Duration::from_secs(20);

pub struct Rollout<'a> {
    pub dispatcher: &'a Dispatcher,
    lock: &'a ClusterLock<'a>,
    /// As they were at the start of the command.
    pub control_planes: Vec<Record>,
    pub config: SharedConfig,
}

impl<'a> Rollout<'a> {
    /// Needs all control planes and store members, because a restart must not cost the store its majority.
    pub async fn begin(dispatcher: &'a Dispatcher, lock: &'a ClusterLock<'a>) -> Result<Self> {
        let mut rollout =
            Self { dispatcher, lock, control_planes: Vec::new(), config: SharedConfig::default() };
        let mut machines = dispatcher.machines().await?;
        machines.retain(|record| record.identity.role.is_privileged());
        for record in &machines {
            let name = &record.identity.name;
            let record = dispatcher.order(name, Task::Report).await.context("nothing was changed")?;
            if !record.identity.role.is_control_plane() {
                continue;
            }
            ensure!(
                record.report.config.is_some(),
                "{name} runs an earlier release: run balsa upgrade --all first"
            );
            ensure!(
                !record.report.certificates.is_split,
                "{name} cannot restart its components: start it without --only"
            );
            let theirs = rollout.call(&record, Action::Read).await?;
            if theirs.version > rollout.config.version {
                rollout.config = theirs;
            }
            rollout.control_planes.push(record);
        }
        Ok(rollout)
    }

    /// Returns when every control plane runs with `next`. All of them check it before the first one stores it.
    pub async fn advance(&mut self, next: SharedConfig) -> Result<()> {
        if next != self.config {
            for record in &self.control_planes {
                self.call(record, Action::Check(next.clone())).await.context("nothing was changed")?;
            }
            self.config = next.with_next_version();
        }
        // The machines are listed anew each time, so that one that joins meanwhile is not missed.
        let is_next = |record: &Record| record.identity.role.is_control_plane() && !self.runs_on(record);
        while let Some(record) = self.dispatcher.machines().await?.into_iter().find(is_next) {
            self.lock.confirm().await?;
            self.call(&record, Action::Install(self.config.clone())).await?;
            self.reached(&record.identity.name, "has stored the settings");
            self.order(&record.identity.name).await?;
            self.wait_for(&record.identity.name).await?;
        }
        Ok(())
    }

    /// Machines that cannot follow now keep their order, and carry it out when they can.
    pub async fn reach_other_machines(&self) -> Result<()> {
        for record in self.dispatcher.machines().await?.iter().filter(|record| !self.runs_on(record)) {
            let name = &record.identity.name;
            self.lock.confirm().await?;
            let delay = self.delay(record).await?;
            self.order(name).await?;
            match delay {
                Some(delay) => println!("  {name} follows {delay}"),
                None => self.wait_for(name).await?,
            }
        }
        Ok(())
    }

    async fn delay(&self, record: &Record) -> Result<Option<&'static str>> {
        let api = &self.dispatcher.admin.api;
        let is_ready = async || match api.get::<Node>("", &record.identity.name).await {
            Err(error) if error.is_not_found() => Ok(false),
            node => {
                let conditions = node?.status.and_then(|status| status.conditions).unwrap_or_default();
                anyhow::Ok(
                    conditions
                        .iter()
                        .any(|condition| condition.type_ == "Ready" && condition.status == "True"),
                )
            }
        };
        Ok(if record.identity.role.has_node() && !self.dispatcher.until(is_ready).await? {
            Some("when it is back")
        } else if record.report.config.is_none() {
            Some("when it is upgraded")
        } else {
            record.report.certificates.is_split.then_some("when you restart its processes")
        })
    }

    fn runs_on(&self, record: &Record) -> bool {
        record.report.config.as_ref().and_then(|applied| applied.version) >= Some(self.config.version)
    }

    async fn order(&self, name: &str) -> Result<()> {
        let (records, version) = (&self.dispatcher.admin.records, self.config.version);
        self.dispatcher
            .until(async || records.update(name, |record| record.orders.config = version).await)
            .await?;
        self.reached(name, "has its order");
        Ok(())
    }

    /// The shape of the keyring tells the phases of `balsa secrets-encrypt` apart.
    fn reached(&self, name: &str, what: &str) {
        let keyring = &self.config.keyring;
        step::reached(&format!("{name} {what} (newest key writes: {})", keyring.writer == keyring.newest()));
    }

    async fn wait_for(&self, name: &str) -> Result<()> {
        let has_followed = async || {
            let record = self.dispatcher.admin.records.get(name).await?.context("its record is gone")?;
            match record.report.problems.get(ROUTE) {
                _ if self.runs_on(&record) => Ok(()),
                Some(problem) => bail!("{problem}"),
                None => bail!("it does not answer"),
            }
        };
        self.dispatcher.until(has_followed).await.with_context(|| {
            format!("the change stops at {name}. Read its log, start it, and repeat this command. If a setting keeps it from starting, run balsa config unset --local NAME there. Cause")
        })?;
        println!("  {name} is done");
        Ok(())
    }

    async fn call(&self, record: &Record, action: Action) -> Result<SharedConfig> {
        let (admin, name) = (&self.dispatcher.admin, &record.identity.name);
        let request = Request::new(&admin.state.cluster, action);
        let attempt = async || {
            let client = protocol::client_of(&admin.layout, MACHINE, &record.place.apiserver_url())?;
            match within(CALL_TIMEOUT, protocol::call::<SharedConfig>(&client, ROUTE, &request)).await {
                Err(error) if !error.downcast_ref().is_some_and(protocol::is_final) => Err(error),
                outcome => Ok(outcome),
            }
        };
        let answer = self
            .dispatcher
            .until(attempt)
            .await
            .with_context(|| format!("the API server of {name} does not answer"))?;
        answer.with_context(|| format!("{name} refuses"))
    }
}
