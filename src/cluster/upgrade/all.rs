//! `balsa upgrade --all`: gives each machine its orders, one machine at a time.
//!
//! Every machine fetches and tries the program before the first one restarts. A repeated command continues where one stopped.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use jiff::Timestamp;

use super::plan::{self, Goal};
use super::{GRACE, OWN_PROGRAM, Upgrade, VERSION, way_back};
use crate::cluster::machines::digest::Digest;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::upgrade_order::{self, Action, Offer, Order, Progress, Terms};
use crate::cluster::machines::{Admin, certificates};
use crate::cluster::operation_lock::{self, ClusterLock};
use crate::cluster::status::facts::Facts;
use crate::host::retry::retry;

struct Rollout<'a> {
    upgrade: &'a Upgrade,
    admin: &'a Admin,
    lock: &'a ClusterLock<'a>,
}

pub async fn run(upgrade: &Upgrade, admin: &Admin) -> Result<()> {
    ClusterLock::hold(&admin.store, "balsa upgrade --all", async |lock| {
        let rollout = Rollout { upgrade, admin, lock };
        rollout.await_interrupted().await?;
        let facts = upgrade.require(|facts| plan::check_all(facts, upgrade.goal)).await?;
        for machine in facts.machines.iter().filter(|machine| machine.version.is_empty()) {
            println!("{} is left out: it has never run balsa up", machine.name);
        }
        match upgrade.goal {
            Goal::Forward => rollout.forward(&facts).await,
            Goal::Back => rollout.back(&facts).await,
            Goal::Finish => rollout.finish(&facts).await,
        }
    })
    .await
}

impl Rollout<'_> {
    /// A machine looks healthy until it obeys the order of a killed run. Restarting another could cost the majority.
    async fn await_interrupted(&self) -> Result<()> {
        let ca_pem = certificates::read(&self.admin.layout.certificate(Ca::Cluster.stem()))?;
        let records = retry(GRACE, async || Ok(self.admin.records.list().await?)).await;
        let records = records.context("the API does not list the machines (see balsa status)")?;
        for order in records.iter().filter_map(|record| record.orders.upgrade.as_ref()) {
            let Some(terms) = order.verify(&ca_pem).ok().filter(|terms| terms.action.restarts()) else {
                continue;
            };
            let Ok(left) = Duration::try_from((terms.not_after + GRACE).duration_since(Timestamp::now()))
            else {
                continue;
            };
            println!("waiting for {}, which an interrupted command has told to restart", terms.machine);
            let has_reacted = |facts: &Facts| plan::check_reacted(facts, &terms, order);
            // The checks that follow judge a machine that stays away, because going back may be the cure.
            drop(self.upgrade.survey_until(left.min(operation_lock::LIFE), has_reacted).await);
            self.withdraw(&terms.machine).await;
        }
        Ok(())
    }

    async fn forward(&self, facts: &Facts) -> Result<()> {
        plan::THIS.check_fits(facts)?;
        let offer = self.offer().await?;
        println!("the cluster is healthy; upgrading to {VERSION} ({:.8})", offer.program);
        let mut pending = Vec::new();
        for machine in plan::started(facts) {
            let name = &machine.name;
            let runs_it = |progress: &Progress| progress.program.as_ref() == Some(&offer.program);
            if runs_it(&machine.upgrade)
                || runs_it(&self.command(facts, name, Action::Prepare(offer.clone())).await?)
            {
                println!("{name} runs it already");
            } else {
                println!("{name} has the program, and can run it");
                pending.push(name.clone());
            }
        }
        while let Some((name, facts)) = self.take_turn(&mut pending).await? {
            self.restart(&facts, &name, Action::Switch(offer.program.clone()), &offer.program).await?;
        }
        Ok(())
    }

    async fn back(&self, facts: &Facts) -> Result<()> {
        // Workers go first, and know fewer settings. A refusal must come before any of them restarts.
        let Upgrade { layout, programs, .. } = self.upgrade;
        if let Some(previous) = programs.selection()?.previous
            && programs.has(&previous).await
        {
            let warnings = way_back::check(layout, &programs.path(&previous)).await;
            for warning in warnings.context("nothing was changed")? {
                eprintln!("warning: {warning}");
            }
        }
        let upgraded = plan::started(facts).filter(|machine| machine.upgrade.previous.is_some());
        let mut pending: Vec<_> = upgraded.map(|machine| machine.name.clone()).collect();
        if pending.is_empty() {
            let advice = "on a machine that does not start, run balsa upgrade --back";
            ensure!(
                self.upgrade.programs.selection()?.has_gone_back
                    || plan::started(facts).any(|machine| machine.upgrade.is_unfinished),
                "no machine reports an unfinished upgrade; {advice}"
            );
            println!("the running machines have gone back already; {advice}");
        }
        while let Some((name, facts)) = self.take_turn(&mut pending).await? {
            let Some(previous) = &plan::machine(&facts, &name)?.upgrade.previous else { continue };
            self.restart(&facts, &name, Action::Back, previous).await?;
        }
        Ok(())
    }

    async fn finish(&self, facts: &Facts) -> Result<()> {
        for machine in plan::started(facts) {
            self.command(facts, &machine.name, Action::Finish).await?;
            println!("{} has finished its upgrade", machine.name);
        }
        Ok(())
    }

    async fn offer(&self) -> Result<Offer> {
        let Upgrade { programs, state, .. } = self.upgrade;
        let _files = programs.lock_patiently(self.upgrade.timeout).await?;
        let program = programs.keep(OWN_PROGRAM.as_ref()).await?;
        Ok(Offer {
            size_bytes: tokio::fs::metadata(programs.path(&program)).await?.len(),
            program,
            source: state.place.apiserver_url(),
        })
    }

    /// Checks the cluster anew, also after the last machine, and chooses the next one: the leader may have changed.
    async fn take_turn(&self, pending: &mut Vec<String>) -> Result<Option<(String, Facts)>> {
        let goal = self.upgrade.goal;
        let check = |facts: &Facts| {
            plan::check_all(facts, goal)?;
            plan::next(facts, goal, pending).map_or(Ok(()), |name| plan::check_turn(facts, goal, name))
        };
        let facts = self.upgrade.require(check).await?;
        let Some(name) = plan::next(&facts, goal, pending).cloned() else { return Ok(None) };
        pending.retain(|other| *other != name);
        println!("{}", plan::announcement(&facts, &name));
        Ok(Some((name, facts)))
    }

    /// The order stays until the machine is back, so that a repeated command finds it.
    async fn restart(&self, facts: &Facts, name: &str, action: Action, program: &Digest) -> Result<()> {
        let restarted = async {
            self.order(facts, name, action).await?;
            self.upgrade.await_restart(name, &plan::machine(facts, name)?.upgrade, program).await
        };
        let outcome = restarted.await;
        self.withdraw(name).await;
        outcome
    }

    async fn command(&self, facts: &Facts, name: &str, action: Action) -> Result<Progress> {
        let outcome = self.order(facts, name, action).await;
        self.withdraw(name).await;
        outcome
    }

    /// An order that stays is harmless: it expires. Without the lock, the order may be another command's.
    async fn withdraw(&self, name: &str) {
        if self.lock.confirm().await.is_ok() {
            drop(self.post(name, None).await);
        }
    }

    /// Gives one order, and waits until the machine has answered or restarted.
    async fn order(&self, facts: &Facts, name: &str, action: Action) -> Result<Progress> {
        let run = plan::machine(facts, name)?
            .upgrade
            .run
            .clone()
            .with_context(|| format!("{name} takes no orders"))?;
        let mut terms = Terms { machine: name.to_owned(), run, not_after: Timestamp::MIN, action };
        match self.issue(&mut terms).await {
            // The machine was still fetching the program for an interrupted command.
            Err(error) if terms.was_read_late(&error, Timestamp::now()) => self.issue(&mut terms).await,
            outcome => outcome,
        }
    }

    /// Sets the deadline of `terms`.
    async fn issue(&self, terms: &mut Terms) -> Result<Progress> {
        self.lock.confirm().await?;
        terms.not_after = Timestamp::now() + upgrade_order::LIFE;
        let name = &terms.machine;
        let order = Order::sign(terms, &certificates::read(&self.admin.layout.key(Ca::Cluster.stem()))?)?;
        self.post(name, Some(&order)).await?;
        crate::host::step::reached(&format!("{name} has an order (restart: {})", terms.action.restarts()));
        let outcome = retry(self.upgrade.timeout, async || self.outcome(terms, &order).await).await;
        outcome.flatten().with_context(|| format!("the upgrade stops at {name}"))
    }

    async fn post(&self, name: &str, order: Option<&Order>) -> Result<()> {
        let write =
            async || self.admin.records.update(name, |record| record.orders.upgrade = order.cloned()).await;
        retry(GRACE, write).await.map(drop)
    }

    /// The outer error means that there is no outcome yet.
    async fn outcome(&self, terms: &Terms, order: &Order) -> Result<Result<Progress>> {
        let progress =
            self.admin.records.get(&terms.machine).await?.context("its record is gone")?.report.upgrade;
        match progress.answer.clone().filter(|answer| answer.order == order.signature) {
            Some(answer) => Ok(answer.error.map_or(Ok(progress), |error| Err(anyhow!(error)))),
            None if terms.action.restarts() && progress.run.as_ref() != Some(&terms.run) => Ok(Ok(progress)),
            None => bail!(
                "it does not answer: read its log; balsa upgrade --back works there even if balsa does not run"
            ),
        }
    }
}
