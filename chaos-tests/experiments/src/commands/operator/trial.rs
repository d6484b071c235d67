//! Makes the change once in a new namespace, with one fault at most. The fault is an ordinary experiment.

use anyhow::{Context, Result, ensure};
use balsa_history::cluster::{path, unless};
use balsa_history::output::headline;
use http::Method;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::end_state::{EndState, Reference};
use super::pods::{self, Account};
use super::scratch::{Manifest, Scratch};
use super::{Args, LONGEST_WAIT, say, until};
use crate::api::experiment::{FaultStatus, Phase, Status};
use crate::api::{API_VERSION, Experiment};
use crate::commands::{report, stop};
use crate::limits::{DURATION, PATIENCE};

const CHANGES_READ: usize = 5000;
const CHANGES_SHOWN: usize = 100;

/// In JSON, it is the effect of the fault `api`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum Disturbance {
    /// The write is applied, but answered with a timeout
    #[value(alias = "lostAnswer")]
    LostAnswer,
    /// Watches of the written resource stand still until the operator is quiet
    #[value(alias = "staleCache")]
    StaleCache,
    /// The write is applied, and the operator is killed before the answer
    Kill,
}

impl Disturbance {
    pub fn name(self) -> &'static str {
        match self {
            Self::LostAnswer => "lost-answer",
            Self::StaleCache => "stale-cache",
            Self::Kill => "kill",
        }
    }
}

pub struct Trials<'a> {
    /// By the operator, in all trials.
    pub writes: usize,
    args: &'a Args,
    user: &'a str,
    account: Option<Account>,
    scratch: Scratch,
    setup: Vec<Vec<Manifest>>,
    change: Vec<Vec<Manifest>>,
    /// With the pods that it would kill.
    armed: Option<(Experiment, Vec<Value>)>,
}

#[derive(Default)]
pub struct Trial {
    pub state: EndState,
    pub history: Vec<String>,
    /// Those of the operator that changed something.
    pub writes: usize,
    pub was_struck: bool,
}

impl<'a> Trials<'a> {
    pub async fn prepare(args: &'a Args, user: &'a str) -> Result<Self> {
        let account = Account::of_user(user);
        ensure!(
            account.is_some() || !args.faults.contains(&Disturbance::Kill),
            "{user} is not written like system:serviceaccount:NAMESPACE:NAME, so it has no pods to kill: add --faults lost-answer,stale-cache"
        );
        let scratch = Scratch::new(args.cluster.connect().await?, args.cluster.namespace()).await?;
        unless(&[404], scratch.cluster.get::<Value>(&format!("/apis/{API_VERSION}")).await)?
            .context(report::IS_OFF)?;
        let [setup, change] = [&args.setup, &args.apply]
            .map(|files| files.iter().map(|file| scratch.load(file)).collect::<Result<_>>());
        let trials =
            Self { writes: 0, args, user, account, scratch, setup: setup?, change: change?, armed: None };
        if let Some(Account { namespace, name }) =
            trials.account.as_ref().filter(|account| account.namespace != trials.scratch.name)
        {
            trials.scratch.cluster.get::<Value>(&path("v1", namespace, "serviceaccounts", name)).await?;
            for fault in &args.faults {
                trials.order(*fault, 1, &[], "?dryRun=All").await?;
            }
        }
        say(&format!("each trial creates and deletes the namespace {}", trials.scratch.name));
        Ok(trials)
    }

    pub async fn play(&mut self, fault: Option<(Disturbance, u32, &Reference<'_>)>) -> Result<Trial> {
        self.clean().await?;
        self.scratch.create().await?;
        for step in &self.setup {
            self.scratch.apply(step).await?;
            self.scratch.falls_quiet(self.args.quiet_for, Instant::now() + self.args.timeout).await?;
        }
        if let Some((fault, nth, _)) = fault {
            self.arm(fault, nth).await?;
        } else if let Some(account) =
            self.account.as_ref().filter(|_| self.writes > 0 && self.args.faults.contains(&Disturbance::Kill))
        {
            // The second undisturbed trial shows which fields depend on the operator's pod.
            account.fresh_pods(&self.scratch.cluster, 0).await?;
        }
        let (start, mut trial) = (self.scratch.revision().await?, Trial::default());
        for step in 0..self.change.len() {
            self.scratch.apply(&self.change[step]).await?;
            let goal = fault.filter(|_| step + 1 == self.change.len()).map(|(.., reference)| reference);
            let is_quiet = self.settle(&mut trial, start, goal).await?;
            ensure!(
                trial.writes > 0 || trial.was_struck,
                "{} changed nothing in {}: check --as, and that the operator watches that namespace",
                self.user,
                self.scratch.name
            );
            ensure!(
                is_quiet || trial.was_struck,
                "objects still change after --timeout, so there is no end state"
            );
        }
        ensure!(
            !self.disarm(true).await?,
            "the operator wrote again after it seemed done: raise --quiet-for"
        );
        self.writes += trial.writes;
        Ok(trial)
    }

    pub async fn clean(&mut self) -> Result<()> {
        let forgotten = self.forget().await;
        self.scratch.delete(&self.change).await.and(forgotten)
    }

    /// Waits until the namespace is quiet and has reached the goal, or until the timeout. Returns whether it is quiet.
    async fn settle(&mut self, trial: &mut Trial, start: u64, goal: Option<&Reference<'_>>) -> Result<bool> {
        // A new pod may first have to wait for its predecessor's lease.
        let first_write_by = Instant::now() + if self.writes > 0 { LONGEST_WAIT } else { self.args.timeout };
        let mut deadline = Instant::now() + self.args.timeout;
        loop {
            let is_quiet = self.scratch.falls_quiet(self.args.quiet_for, deadline).await?;
            if self.fault_status().await?.is_some_and(|fault| fault.triggered || fault.evidence.count > 0) {
                (trial.was_struck, deadline) =
                    (self.disarm(false).await?, Instant::now() + self.args.timeout);
                continue;
            }
            let changes = self.scratch.changes(start, CHANGES_READ).await?;
            trial.writes = changes.iter().filter(|change| change.origin.user == self.user).count();
            if trial.writes == 0 && Instant::now() < first_write_by {
                deadline = Instant::now() + self.args.timeout;
                continue;
            }
            trial.history = changes
                .iter()
                .rev()
                .take(CHANGES_SHOWN)
                .map(|change| headline(change, &self.scratch.name))
                .collect();
            trial.state = self.scratch.state(&changes).await?;
            if goal.map_or(trial.state.is_ready, |goal| goal.differences(&trial.state).is_empty())
                || Instant::now() > deadline
            {
                return Ok(is_quiet);
            }
        }
    }

    async fn arm(&mut self, fault: Disturbance, nth: u32) -> Result<()> {
        let pods = match &self.account {
            // Each further restart of a pod would wait twice as long.
            Some(account) if fault == Disturbance::Kill => {
                account.fresh_pods(&self.scratch.cluster, 1).await?
            }
            _ => Vec::new(),
        };
        self.armed = Some((self.order(fault, nth, &pods, "").await?, pods));
        until("the fault is in force", async || {
            Ok(self.fault_status().await?.is_some_and(|fault| fault.in_force || fault.triggered))
        })
        .await
    }

    async fn order(&self, fault: Disturbance, nth: u32, pods: &[Value], query: &str) -> Result<Experiment> {
        let (namespace, field, name) = match &self.account {
            Some(Account { namespace, name }) => (namespace, "serviceAccount", name.as_str()),
            None => (&self.scratch.name, "user", self.user),
        };
        let mut api = json!({ field: name, "effect": fault, "nth": nth, "inNamespace": self.scratch.name });
        if fault == Disturbance::Kill {
            api["names"] = pods.iter().map(pods::name).collect();
        }
        let length = DURATION.min(LONGEST_WAIT + 2 * self.args.timeout * self.change.len() as u32);
        let spec =
            json!({ "settle": "0s", "faults": [{ "for": format!("{}s", length.as_secs()), "api": api }] });
        let experiment = json!({ "apiVersion": API_VERSION, "kind": "Experiment", "metadata": { "generateName": "operator-" }, "spec": spec });
        self.scratch
            .cluster
            .send(Method::POST, &(path(API_VERSION, namespace, "experiments", "") + query), Some(&experiment))
            .await
    }

    async fn fault_status(&self) -> Result<Option<FaultStatus>> {
        let Some((experiment, _)) = &self.armed else { return Ok(None) };
        let mut status: Status =
            self.scratch.cluster.get::<Experiment>(&experiment.path()).await?.read_status()?;
        ensure!(
            status.phase != Phase::Finished || status.verdict == "OK",
            "the fault failed: {}",
            status.message
        );
        Ok(status.faults.pop())
    }

    /// Ends the fault, and returns whether it struck. A kill that is under way ends by itself.
    async fn disarm(&mut self, is_unused: bool) -> Result<bool> {
        let (Some((experiment, pods)), cluster) = (&self.armed, &self.scratch.cluster) else {
            return Ok(false);
        };
        let killed = self.account.as_ref().filter(|_| !is_unused && !pods.is_empty());
        if killed.is_none() {
            stop::request(cluster, experiment).await?;
        }
        let fault =
            report::wait(cluster, experiment, PATIENCE, |_| {}).await?.faults.pop().unwrap_or_default();
        ensure!(fault.problems.is_empty(), "the fault failed: {}", fault.problems.join("; "));
        if let Some(account) = killed {
            account.await_restart(cluster, pods).await?;
        }
        self.forget().await.map(|()| fault.evidence.count > 0)
    }

    async fn forget(&mut self) -> Result<()> {
        if let Some((experiment, _)) = &self.armed {
            unless(
                &[404],
                self.scratch.cluster.send::<Value>(Method::DELETE, &experiment.path(), None).await,
            )?;
        }
        self.armed = None;
        Ok(())
    }
}
