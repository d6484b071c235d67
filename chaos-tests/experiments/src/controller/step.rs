//! Does the I/O of one step of a run.
//!
//! The status says that a fault has started before anything is struck, and that write fails if the experiment has changed.
//! So a fault happens once at most, even with two leaders or a stale cache.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, DeleteOptions, ListOptions, ObjectRef, Patch, Resource};
use balsa_faults::Evidence;
use balsa_machinery::chaos::{ALLOW_LABEL, AUTHOR, LAST_FAULT};
use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use serde_json::json;

use super::plan::Run;
use super::{Site, machines, observe, orders};
use crate::aim::{Aimed, Field};
use crate::api::expectation::{Expectation, Subject};
use crate::api::experiment::{DRY_RUN, Phase, Spec, Status};
use crate::api::strike::{Entry, Stage, Task};
use crate::api::{ClusterExperiment, Experiment, Strike};
use crate::fleet::Fleet;
use crate::limits::{LATENESS, PATIENCE, REMARK_CHARS, REMARKS_PER_FAULT, RUNS_PER_NAMESPACE};

pub struct Step<'a> {
    pub client: &'a Client,
    pub site: &'a dyn Site,
    pub experiment: Experiment,
    pub strikes: Vec<Arc<Strike>>,
    /// The number of older experiments in its namespace that have not finished.
    pub ahead: usize,
}

impl Step<'_> {
    pub async fn take(mut self) -> Result<()> {
        let (parsed, empty) = (self.experiment.read_spec(), Spec::default());
        let mut run = Run {
            now: Timestamp::now(),
            spec: parsed.as_ref().unwrap_or(&empty),
            status: self.experiment.read_status()?,
        };
        if run.status.phase != Phase::Ending
            && let Some(reason) =
                self.veto(&run).await?.or(parsed.as_ref().err().map(|error| format!("{error:#}")))
        {
            run.interrupt(&reason);
        }
        match run.status.phase {
            Phase::Pending => return self.begin(run).await,
            Phase::Checking | Phase::Running => {
                observe::sample(self.client, &self.experiment, &mut run).await
            }
            Phase::Ending | Phase::Finished => {}
        }
        let reports =
            self.strikes.iter().filter_map(|strike| strike.order().ok().zip(strike.read_status().ok()));
        let reports = Vec::from_iter(reports);
        let due = run.advance(&reports);
        if !due.is_empty() {
            return self.strike(run, &due).await;
        }
        self.save(&run.status).await?;
        self.stop_strikes(|entry| run.must_stop(entry, &reports)).await
    }

    async fn veto(&self, run: &Run<'_>) -> Result<Option<String>> {
        let (experiment, is_new) = (&self.experiment, run.status.phase == Phase::Pending);
        let is_allowed = experiment.scope().is_empty()
            || match self.client.get::<Namespace>("", experiment.scope()).await {
                Err(error) if error.is_not_found() => false,
                found => found?
                    .metadata
                    .labels
                    .unwrap_or_default()
                    .get(ALLOW_LABEL)
                    .is_some_and(|value| value == "true"),
            };
        let check = || {
            ensure!(!experiment.is_stopped(), "the run was stopped");
            ensure!(is_allowed, "the namespace no longer allows experiments");
            ensure!(
                experiment.metadata.annotations.iter().any(|all| all.contains_key(AUTHOR)),
                "the API server did not check the author's rights: upgrade all control planes"
            );
            // Neither a restored backup nor turning chaos on again may set off old experiments.
            ensure!(
                run.status.start_time.is_some() || run.now < experiment.created() + 2 * PATIENCE,
                "the run did not start in time: create it again"
            );
            ensure!(
                !is_new || self.ahead < RUNS_PER_NAMESPACE,
                "{RUNS_PER_NAMESPACE} experiments already run in this namespace"
            );
            // Two of them could together cost the store its majority.
            ensure!(
                !is_new || self.ahead == 0 || !experiment.is_of_cluster(),
                "another ClusterExperiment is running"
            );
            Ok(())
        };
        Ok(check().err().map(|reason| reason.to_string()))
    }

    async fn begin(&mut self, mut run: Run<'_>) -> Result<()> {
        run.begin(self.experiment.spec.get()?.run.seed.unwrap_or_else(rand::random));
        let (field, mut fleet) = (self.field().await?, None);
        if run.spec.needs_machines() {
            let Some(ready) = self.fleet(&run, self.experiment.created() + LATENESS).await? else {
                return Ok(());
            };
            fleet = Some(ready);
        }
        let strikes = self
            .prepare(&mut run, &field, fleet.as_ref())
            .inspect_err(|error| run.interrupt(&format!("{error:#}")))
            .unwrap_or_default();
        self.save(&run.status).await?;
        self.create(&strikes, &mut run).await
    }

    /// Returns the Strikes of the expectations, or why the run cannot start.
    fn prepare(&self, run: &mut Run, field: &Field, fleet: Option<&Fleet>) -> Result<Vec<Strike>> {
        fleet.map(|fleet| machines::rehearse(fleet, run)).transpose()?;
        let (spec, mut strikes) = (run.spec, Vec::new());
        for (index, Expectation { subject, terms }) in spec.expect.iter().enumerate() {
            match (subject, fleet) {
                (Subject::Probe(probe), _) => {
                    let task =
                        Task::Probe { probe: probe.clone(), every: terms.every.0, timeout: terms.timeout.0 };
                    let shots = field
                        .prober(&terms.from, &spec.faults)
                        .and_then(|pod| pod.shots(&task, terms.container.as_slice()));
                    let shots = shots.with_context(|| format!("expect[{index}] has no pod to probe from"))?;
                    strikes.extend(orders::for_pods(
                        &self.experiment,
                        Entry::Expect(index),
                        spec.longest(),
                        &shots,
                    ));
                }
                (Subject::Store, Some(fleet)) => strikes.extend(self.store_check(fleet, run, index)?),
                (Subject::Store | Subject::State(_), _) => {}
            }
        }
        ensure!(self.experiment.spec.get()?.dry_run != Some(true), DRY_RUN);
        Ok(strikes)
    }

    async fn strike(&mut self, mut run: Run<'_>, due: &[usize]) -> Result<()> {
        let (field, mut fleet, faults) = (self.field().await?, None, &run.spec.faults);
        if let Some(fault) = due.iter().map(|index| &faults[*index]).find(|fault| fault.machines.is_some()) {
            let stored: Status = self.experiment.read_status()?;
            let free = stored
                .faults
                .iter()
                .filter_map(|other| other.end_time)
                .fold(stored.since + fault.at, Timestamp::max);
            let Some(ready) = self.fleet(&run, free + LATENESS).await? else { return Ok(()) };
            fleet = Some(ready);
        }
        let (mut strikes, mut of_pods, mut of_machines) = (Vec::new(), Vec::new(), Vec::new());
        for &index in due {
            let (fault, status) = (&faults[index], &mut run.status.faults[index]);
            let outcome = if let Some(fleet) = fleet.as_ref().filter(|_| fault.machines.is_some()) {
                self.aim_at_machines(fleet, &mut run, index, &mut strikes)
                    .map(|blow| of_machines.push((fleet, index, blow)))
            } else if let Some(api) = fault.api.as_ref().filter(|_| !status.triggered) {
                let (scope, machines) = (self.experiment.scope(), self.site.machines().await?);
                let orders = orders::for_servers(
                    &self.experiment,
                    index,
                    fault.length,
                    &[api.resolve(scope)],
                    &machines,
                );
                (status.what, status.strikes) = (api.describe(scope), orders.len());
                strikes.extend(orders);
                Ok(())
            } else {
                field.aim(fault, run.status.seed).map(|aimed| {
                    status.what = if status.triggered {
                        format!("{} after {}", aimed.what, status.what)
                    } else {
                        aimed.what.clone()
                    };
                    status.strikes += aimed.shots.len();
                    strikes.extend(orders::for_pods(
                        &self.experiment,
                        Entry::Faults(index),
                        fault.length,
                        &aimed.shots,
                    ));
                    of_pods.push((index, aimed));
                })
            };
            if let Err(error) = outcome {
                let status = &mut run.status.faults[index];
                (status.problems, status.end_time) = (vec![format!("{error:#}")], Some(run.now));
            }
        }
        self.save(&run.status).await?;
        self.create(&strikes, &mut run).await?;
        for (index, aimed) in of_pods {
            self.complete_pods(&mut run, index, &aimed).await;
        }
        for (fleet, index, blow) in of_machines {
            self.complete(fleet, &mut run, index, &blow).await;
        }
        self.save(&run.status).await
    }

    /// Does what the fault's Strikes do not.
    async fn complete_pods(&self, run: &mut Run<'_>, index: usize, aimed: &Aimed<'_>) {
        let (fault, status) = (&run.spec.faults[index], &mut run.status.faults[index]);
        if fault.task.is_some() {
            let marks = aimed
                .victims
                .iter()
                .map(|pod| self.mark::<Pod>(self.experiment.scope(), &pod.name, Some(&pod.uid), &fault.verb));
            join_all(Vec::from_iter(marks)).await;
            return;
        }
        let mut problems = self.delete(aimed, fault.grace).await;
        status.evidence = Evidence::new((aimed.victims.len() - problems.len()) as u64, "pods deleted");
        problems.truncate(REMARKS_PER_FAULT);
        (status.problems, status.end_time) = (problems, Some(run.now));
    }

    async fn field(&self) -> Result<Field> {
        if self.experiment.scope().is_empty() {
            return Ok(Field::new(Vec::new(), Vec::new()));
        }
        let (namespace, all) = (self.experiment.scope(), ListOptions::default());
        Ok(Field::new(
            self.client.list(namespace, &all).await?.items,
            self.client.list(namespace, &all).await?.items,
        ))
    }

    /// A refusal, such as that of a quota or a webhook, ends the run.
    async fn create(&mut self, strikes: &[Strike], run: &mut Run<'_>) -> Result<()> {
        let outcomes = join_all(strikes.iter().map(|strike| self.client.create(strike))).await;
        let Some(error) = outcomes.into_iter().find_map(Result::err) else { return Ok(()) };
        run.interrupt(&format!("a Strike could not be created: {error}"));
        self.save(&run.status).await.and(Err(error.into()))
    }

    /// Gives `balsa why` and the timeline a change of the victim that leads to the experiment.
    pub(super) async fn mark<K: Resource>(&self, namespace: &str, name: &str, uid: Option<&str>, verb: &str) {
        let text = format!("{verb} by experiment {} at {:.0}", self.experiment.name(), Timestamp::now());
        let mut patch = json!({ "metadata": { "annotations": { LAST_FAULT: text } } });
        if let Some(uid) = uid {
            patch["metadata"]["uid"] = uid.into();
        }
        if let Err(error) =
            self.client.patch::<K>(&ObjectRef::new(namespace, name), &Patch::Merge(patch)).await
        {
            tracing::warn!(kind = K::KIND, name, %error, "a struck object was not annotated");
        }
    }

    /// Returns the failures.
    async fn delete(&self, aimed: &Aimed<'_>, grace: Duration) -> Vec<String> {
        let deletions = aimed.victims.iter().map(|pod| async {
            let options = DeleteOptions {
                grace_period_seconds: Some(grace.as_secs_f64().ceil() as i64),
                ..only(&pod.uid)
            };
            let error =
                self.client.delete::<Pod>(self.experiment.scope(), &pod.name, &options).await.err()?;
            Some(format!("{:.REMARK_CHARS$}", error.to_string()))
        });
        join_all(Vec::from_iter(deletions)).await.into_iter().flatten().collect()
    }

    async fn stop_strikes(&self, must_stop: impl Fn(Entry) -> bool) -> Result<()> {
        for strike in &self.strikes {
            if !strike.is_stopped()
                && strike.status().is_none_or(|report| report.phase != Stage::Ended)
                && strike.spec.ok().is_some_and(|spec| must_stop(spec.order.entry))
            {
                let stop = Patch::Merge(json!({ "spec": { "stop": true } }));
                self.client
                    .patch::<Strike>(&ObjectRef::new(strike.namespace(), strike.name()), &stop)
                    .await?;
            }
        }
        Ok(())
    }

    async fn save(&mut self, status: &Status) -> Result<()> {
        if self.experiment.read_status()? != *status {
            let updated = self.experiment.with_status(status);
            let written = if updated.is_of_cluster() {
                self.client
                    .update_status::<ClusterExperiment>(&updated.cast())
                    .await
                    .map(|written| written.cast())
            } else {
                self.client.update_status(&updated).await
            };
            self.experiment = written.context("write the status")?;
        }
        Ok(())
    }
}

/// Deletes the object only if it has this uid.
pub fn only(uid: &str) -> DeleteOptions {
    DeleteOptions {
        preconditions: Some(Preconditions { uid: Some(uid.to_owned()), resource_version: None }),
        ..DeleteOptions::default()
    }
}
