//! Does the I/O of one step of a run.
//!
//! The status says that a fault has started before anything is struck, and that write fails if the experiment has changed.
//! So a fault happens once at most, even with two leaders or a stale cache.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, DeleteOptions, ListOptions, ObjectRef, Patch};
use balsa_faults::Evidence;
use balsa_machinery::chaos::{ALLOW_LABEL, AUTHOR, LAST_FAULT};
use futures::future::{BoxFuture, join_all};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use serde::Deserialize;
use serde_json::json;

use super::plan::Run;
use super::{observe, orders};
use crate::aim::{Aimed, Field};
use crate::api::expectation::Subject;
use crate::api::experiment::{Phase, Spec, Status};
use crate::api::strike::{Entry, Order, Stage, Task};
use crate::api::{Experiment, Strike};
use crate::limits::{PATIENCE, REMARK_CHARS, REMARKS_PER_FAULT, RUNS_PER_NAMESPACE};

/// Lists the names of the machines that have an API server.
pub type ControlPlanes = Box<dyn Fn() -> BoxFuture<'static, Result<Vec<String>>> + Send + Sync>;

pub struct Step<'a> {
    pub client: &'a Client,
    pub control_planes: &'a ControlPlanes,
    pub experiment: Experiment,
    pub strikes: Vec<Arc<Strike>>,
    /// The number of older experiments in its namespace that have not finished.
    pub ahead: usize,
}

impl Step<'_> {
    pub async fn take(mut self) -> Result<()> {
        let (parsed, empty) = (Spec::parse(&self.experiment.spec), Spec::default());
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
                observe::sample(self.client, self.experiment.namespace(), &mut run).await
            }
            Phase::Ending | Phase::Finished => {}
        }
        let reports = self
            .strikes
            .iter()
            .filter_map(|strike| Order::deserialize(&strike.spec).ok().zip(strike.read_status().ok()));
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
        let labels = self
            .client
            .get::<Namespace>("", experiment.namespace())
            .await?
            .metadata
            .labels
            .unwrap_or_default();
        let check = || {
            ensure!(!experiment.is_stopped(), "the run was stopped");
            ensure!(
                labels.get(ALLOW_LABEL).is_some_and(|value| value == "true"),
                "the namespace no longer allows experiments"
            );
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
            Ok(())
        };
        Ok(check().err().map(|reason| reason.to_string()))
    }

    async fn begin(&mut self, mut run: Run<'_>) -> Result<()> {
        run.begin(u32::deserialize(&self.experiment.spec["seed"]).unwrap_or_else(|_| rand::random()));
        let (field, spec, mut strikes) = (self.field().await?, run.spec, Vec::new());
        for (index, expectation) in spec.expect.iter().enumerate() {
            let (Subject::Probe(probe), terms) = (&expectation.subject, &expectation.terms) else { continue };
            let task = Task::Probe { probe: probe.clone(), every: terms.every.0, timeout: terms.timeout.0 };
            match field
                .prober(&terms.from, &spec.faults)
                .and_then(|pod| pod.shots(&task, terms.container.as_slice()))
            {
                Ok(shots) => strikes.extend(orders::for_pods(
                    &self.experiment,
                    Entry::Expect(index),
                    spec.longest(),
                    &shots,
                )),
                Err(error) => {
                    run.interrupt(&format!("expect[{index}] has no pod to probe from: {error}"));
                    return self.save(&run.status).await;
                }
            }
        }
        self.save(&run.status).await?;
        self.create(&strikes, &mut run).await
    }

    async fn strike(&mut self, mut run: Run<'_>, due: &[usize]) -> Result<()> {
        let (field, mut all, mut of_servers) = (self.field().await?, Vec::new(), Vec::new());
        for &index in due {
            let status = &mut run.status.faults[index];
            let fault = &run.spec.faults[index];
            if let Some(api) = fault.api.as_ref().filter(|_| !status.triggered) {
                let orders = orders::for_servers(
                    &self.experiment,
                    index,
                    fault.length,
                    api,
                    &(self.control_planes)().await?,
                );
                (status.what, status.strikes) = (api.describe(self.experiment.namespace()), orders.len());
                of_servers.extend(orders);
                continue;
            }
            match field.aim(fault, run.status.seed) {
                Ok(aimed) => {
                    status.what = if status.triggered {
                        format!("{} after {}", aimed.what, status.what)
                    } else {
                        aimed.what.clone()
                    };
                    status.strikes += aimed.shots.len();
                    all.push((index, aimed));
                }
                Err(error) => (status.problems, status.end_time) = (vec![error.to_string()], Some(run.now)),
            }
        }
        self.save(&run.status).await?;
        self.create(&of_servers, &mut run).await?;
        for (index, aimed) in all {
            let fault = &run.spec.faults[index];
            if fault.task.is_some() {
                self.create(
                    &orders::for_pods(&self.experiment, Entry::Faults(index), fault.length, &aimed.shots),
                    &mut run,
                )
                .await?;
                self.mark(
                    &aimed,
                    &format!("{} by experiment {} at {:.0}", fault.verb, self.experiment.name(), run.now),
                )
                .await;
            } else {
                let (status, mut problems) =
                    (&mut run.status.faults[index], self.delete(&aimed, fault.grace).await);
                status.evidence =
                    Evidence::new((aimed.victims.len() - problems.len()) as u64, "pods deleted");
                problems.truncate(REMARKS_PER_FAULT);
                (status.problems, status.end_time) = (problems, Some(run.now));
            }
        }
        self.save(&run.status).await
    }

    async fn field(&self) -> Result<Field> {
        let (namespace, all) = (self.experiment.namespace(), ListOptions::default());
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

    /// Gives `balsa why` and the timeline a change of the pod that leads to the experiment.
    async fn mark(&self, aimed: &Aimed<'_>, text: &str) {
        let patches = aimed.victims.iter().map(|pod| async {
            let patch =
                Patch::Merge(json!({ "metadata": { "uid": pod.uid, "annotations": { LAST_FAULT: text } } }));
            if let Err(error) = self
                .client
                .patch::<Pod>(&ObjectRef::new(self.experiment.namespace(), &pod.name), &patch)
                .await
            {
                tracing::warn!(pod = pod.name, %error, "a struck pod was not annotated");
            }
        });
        join_all(Vec::from_iter(patches)).await;
    }

    /// Returns the failures.
    async fn delete(&self, aimed: &Aimed<'_>, grace: Duration) -> Vec<String> {
        let deletions = aimed.victims.iter().map(|pod| async {
            let options = DeleteOptions {
                grace_period_seconds: Some(grace.as_secs_f64().ceil() as i64),
                ..only(&pod.uid)
            };
            let error =
                self.client.delete::<Pod>(self.experiment.namespace(), &pod.name, &options).await.err()?;
            Some(format!("{:.REMARK_CHARS$}", error.to_string()))
        });
        join_all(Vec::from_iter(deletions)).await.into_iter().flatten().collect()
    }

    async fn stop_strikes(&self, must_stop: impl Fn(Entry) -> bool) -> Result<()> {
        for strike in &self.strikes {
            if !strike.is_stopped()
                && strike.status["phase"] != json!(Stage::Ended)
                && Entry::deserialize(&strike.spec["entry"]).is_ok_and(&must_stop)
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
        if self.experiment.read_status::<Status>()? != *status {
            self.experiment = self
                .client
                .update_status(&self.experiment.with_status(status))
                .await
                .context("write the status")?;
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
