//! `balsa upgrade --all`: gives each machine its orders, one machine at a time.
//!
//! Every machine fetches and tries the program before the first one restarts. A repeated command continues where one stopped.

use anyhow::{Context, Result, anyhow, bail, ensure};

use super::plan::{self, Goal};
use super::{GRACE, OWN_PROGRAM, Upgrade, VERSION};
use crate::cluster_lock::ClusterLock;
use crate::machine::leaves::Ca;
use crate::machine::upgrade_order::{self, Action, Offer, Order, Progress, Terms};
use crate::machine::{Admin, certificates};
use crate::retry::retry;
use crate::status::facts::Facts;

struct Rollout<'a> {
    upgrade: &'a Upgrade,
    admin: &'a Admin,
    lock: &'a ClusterLock<'a>,
}

pub async fn run(upgrade: &Upgrade, admin: &Admin) -> Result<()> {
    ClusterLock::hold(&admin.store, "balsa upgrade --all", async |lock| {
        let rollout = Rollout { upgrade, admin, lock };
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
    async fn forward(&self, facts: &Facts) -> Result<()> {
        plan::THIS.check_fits(facts)?;
        let offer = self.offer().await?;
        println!("the cluster is healthy; upgrading to {VERSION} ({:.8})", offer.program);
        let mut pending = Vec::new();
        for machine in plan::started(facts) {
            let name = &machine.name;
            let progress = self.command(facts, name, Action::Prepare(offer.clone())).await?;
            if progress.program.as_ref() == Some(&offer.program) {
                println!("{name} runs it already");
            } else {
                println!("{name} has the program, and can run it");
                pending.push(name.clone());
            }
        }
        while let Some((name, facts)) = self.take_turn(&mut pending).await? {
            self.command(&facts, &name, Action::Switch(offer.program.clone())).await?;
            self.upgrade.await_restart(&name, &plan::machine(&facts, &name)?.upgrade, &offer.program).await?;
        }
        Ok(())
    }

    async fn back(&self, facts: &Facts) -> Result<()> {
        let upgraded = plan::started(facts).filter(|machine| machine.upgrade.previous.is_some());
        let mut pending: Vec<_> = upgraded.map(|machine| machine.name.clone()).collect();
        ensure!(
            !pending.is_empty(),
            "no machine reports an unfinished upgrade; on one that does not start, run balsa upgrade --back"
        );
        while let Some((name, facts)) = self.take_turn(&mut pending).await? {
            let before = &plan::machine(&facts, &name)?.upgrade;
            let Some(previous) = &before.previous else { continue };
            self.command(&facts, &name, Action::Back).await?;
            self.upgrade.await_restart(&name, before, previous).await?;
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
        let _files = programs.lock_patiently().await?;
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

    /// Gives one order, waits until the machine has answered or restarted, and withdraws the order.
    async fn command(&self, facts: &Facts, name: &str, action: Action) -> Result<Progress> {
        let run = plan::machine(facts, name)?
            .upgrade
            .run
            .clone()
            .with_context(|| format!("{name} takes no orders"))?;
        self.lock.confirm().await?;
        let terms = Terms {
            machine: name.to_owned(),
            run,
            not_after: jiff::Timestamp::now() + upgrade_order::LIFE,
            action,
        };
        let order = Order::sign(&terms, &certificates::read(&self.admin.layout.key(Ca::Cluster.stem()))?)?;
        self.post(name, Some(&order)).await?;
        let outcome = retry(self.upgrade.timeout, async || self.outcome(&terms, &order).await).await;
        // An order that stays is harmless: it expires.
        drop(self.post(name, None).await);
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
        let restarts = matches!(terms.action, Action::Switch(_) | Action::Back);
        match progress.answer.clone().filter(|answer| answer.order == order.signature) {
            Some(answer) => Ok(answer.error.map_or(Ok(progress), |error| Err(anyhow!(error)))),
            None if restarts && progress.run.as_ref() != Some(&terms.run) => Ok(Ok(progress)),
            None => bail!(
                "it does not answer: read its log; balsa upgrade --back works there even if balsa does not run"
            ),
        }
    }
}
