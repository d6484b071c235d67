//! `balsa chaos report`: shows a run's progress until it has finished, and writes the lab's report for it.

use std::collections::HashSet;

use anyhow::{Result, ensure};
use balsa_chaos_engine::history::{FaultRecord, History};
use balsa_chaos_engine::report::series::Probes;
use balsa_chaos_engine::report::{self, Heading};
use balsa_history::ClusterFlags;
use balsa_history::cluster::{Cluster, code_of, path, unless};
use balsa_machinery::chaos::AUTHOR;
use jiff::Timestamp;
use tokio::time::Instant;

use super::files::{Reports, say};
use crate::api::experiment::{Phase, Spec, Status, unix_ms};
use crate::api::{API_VERSION, Experiment};
use crate::judge;
use crate::limits::{LEAD, PATIENCE, TICK};

pub const IS_OFF: &str =
    "this cluster runs no experiments: on a control plane, run balsa config set enable-chaos=true";

#[derive(clap::Args)]
pub struct Args {
    /// A name from kubectl get experiments or clusterexperiments
    name: String,
    #[command(flatten)]
    reports: Reports,
    #[command(flatten)]
    cluster: ClusterFlags,
}

pub async fn run(args: Args) -> Result<u8> {
    let cluster = args.cluster.connect().await?;
    follow(&cluster, &get(&cluster, &cluster.namespace, &args.name).await?, &args.reports).await
}

/// The name may have its type in front, as kubectl prints it.
pub async fn get(cluster: &Cluster, namespace: &str, name: &str) -> Result<Experiment> {
    let (kind, name) = name.rsplit_once('/').unwrap_or(("", name));
    ensure!(!name.is_empty(), "give the experiment's name");
    let of_cluster = async || cluster.get(&path(API_VERSION, "", "clusterexperiments", name)).await;
    if kind.to_lowercase().starts_with("cluster") {
        return of_cluster().await;
    }
    match cluster.get(&path(API_VERSION, namespace, "experiments", name)).await {
        Err(error) if kind.is_empty() && code_of(&error) == Some(404) => {
            unless(&[403, 404], of_cluster().await)?.ok_or(error)
        }
        found => found,
    }
}

/// Returns the verdict's exit code.
pub async fn follow(cluster: &Cluster, experiment: &Experiment, reports: &Reports) -> Result<u8> {
    let (spec, mut shown) = (experiment.parse_spec()?, HashSet::new());
    let show = |status: &Status| {
        progress(&spec, status)
            .into_iter()
            .filter(|line| shown.insert(line.clone()))
            .for_each(|line| say(&line))
    };
    let status = wait(cluster, experiment, spec.longest(), show).await?;
    let verdict = judge::verdict(&spec, &status);
    say(&verdict.text());

    let folder = report::make_folder(&reports.out, experiment.name(), status.seed.into())?;
    std::fs::write(
        folder.join("experiment.json"),
        serde_json::to_vec_pretty(&experiment.with_status(&status))?,
    )?;
    let origin_ms = unix_ms(status.start_time.unwrap_or(experiment.created()));
    let us = |time: Timestamp| unix_ms(time).saturating_sub(origin_ms) * 1000;
    let faults = spec.faults.iter().zip(&status.faults).filter_map(|(fault, status)| {
        let (verb, what, from_us, until_us) =
            (fault.verb.clone(), status.what.clone(), us(status.start_time?), us(status.end_time?));
        Some(FaultRecord { verb, what, members: Vec::new(), from_us, until_us, plan: None, left_out: false })
    });
    let named = spec
        .expect
        .iter()
        .zip(&status.expect)
        .map(|(one, observed)| (one.title().1, &observed.series))
        .collect();
    let author =
        experiment.metadata.annotations.as_ref().and_then(|all| all.get(AUTHOR)).cloned().unwrap_or_default();
    let about = format!("Created by {author} at {}.", experiment.created());
    let heading = Heading {
        scenario: experiment.name(),
        about: &about,
        seed: status.seed.into(),
        target: if experiment.is_of_cluster() { "the cluster" } else { experiment.namespace() },
    };
    report::series::write(
        &folder,
        &heading,
        &History { faults: faults.collect(), ..History::default() },
        &Probes { origin_ms, named },
        &verdict,
    )?;
    say(&format!("report: {}", folder.join("report.html").display()));
    Ok(verdict.exit_code())
}

/// It outlasts an API server that is away for a while.
pub async fn wait(
    cluster: &Cluster,
    experiment: &Experiment,
    longest: std::time::Duration,
    mut show: impl FnMut(&Status),
) -> Result<Status> {
    let (began, mut unrefused) = (Instant::now(), Instant::now());
    loop {
        match cluster.get::<Experiment>(&experiment.path()).await {
            Ok(current) => {
                unrefused = Instant::now();
                ensure!(current.uid() == experiment.uid(), "the experiment was replaced");
                let status: Status = current.read_status()?;
                show(&status);
                if status.phase == Phase::Finished {
                    return Ok(status);
                }
                ensure!(status.phase != Phase::Pending || began.elapsed() < 2 * PATIENCE, IS_OFF);
            }
            // An API server that has just started may not know the kind or the user's rights yet.
            Err(error) if matches!(code_of(&error), Some(401..=404)) => {
                if unrefused.elapsed() > LEAD {
                    return Err(error);
                }
            }
            Err(_) => unrefused = Instant::now(),
        }
        ensure!(
            began.elapsed() < longest + PATIENCE,
            "the run has not finished: check the control plane; faults end by themselves on time"
        );
        tokio::time::sleep(TICK).await;
    }
}

fn progress(spec: &Spec, status: &Status) -> Vec<String> {
    let Some(start) = status.start_time else { return Vec::new() };
    let mut events = Vec::from_iter(
        (!spec.expect.is_empty()).then(|| (unix_ms(start), "all expectations hold".to_owned())),
    );
    for fault in &status.faults {
        events.extend(
            fault
                .start_time
                .filter(|_| fault.in_force || fault.evidence.count > 0)
                .map(|time| (unix_ms(time), format!("began: {}", fault.what))),
        );
        events.extend(fault.end_time.map(|time| (unix_ms(time), format!("ended: {}", fault.what))));
    }
    for (expectation, observed) in spec.expect.iter().zip(&status.expect) {
        events.extend(
            observed
                .series
                .gaps
                .iter()
                .map(|gap| (gap.from_ms, format!("{} fails: {}", expectation.title().1, gap.error))),
        );
    }
    events.sort();
    events
        .into_iter()
        .map(|(ms, text)| format!("{:6.1}s  {text}", ms.saturating_sub(unix_ms(start)) as f64 / 1e3))
        .collect()
}
