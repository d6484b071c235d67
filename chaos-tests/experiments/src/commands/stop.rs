//! `balsa chaos stop`.

use anyhow::{Result, ensure};
use balsa_history::ClusterFlags;
use balsa_history::cluster::{Cluster, path, unless};
use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use super::files::say;
use super::report;
use crate::api::{API_VERSION, Experiment, HasStatus, Kind, Object, Schedule};
use crate::limits::PATIENCE;

#[derive(clap::Args)]
pub struct Args {
    /// Names from kubectl get experiments or clusterexperiments
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    names: Vec<String>,
    /// Stop all experiments and suspend all schedules, in all namespaces unless you name one or may see only your own
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    cluster: ClusterFlags,
}

/// One failure does not keep the others from being stopped.
pub async fn run(args: Args) -> Result<()> {
    let cluster = &args.cluster.connect().await?;
    let (mut experiments, mut outcomes, mut stopped) = (Vec::new(), Vec::new(), Vec::new());
    for name in &args.names {
        outcomes
            .push(report::get(cluster, &cluster.namespace, name).await.map(|found| experiments.push(found)));
    }
    if args.all {
        let namespace = args.cluster.namespace().unwrap_or_default();
        let mut schedules: Vec<Schedule> = Vec::new();
        outcomes.push(list(cluster, namespace).await.map(|found| schedules = found));
        for schedule in
            schedules.iter().filter(|schedule| schedule.spec.ok().is_none_or(|spec| !spec.suspend))
        {
            let told = |()| say(&format!("{} is suspended", schedule.title()));
            outcomes.push(set(cluster, schedule, "suspend").await.map(told));
        }
        experiments = list(cluster, namespace).await?;
    }
    for experiment in experiments.iter().filter(|experiment| !experiment.is_finished()) {
        outcomes.push(request(cluster, experiment).await.map(|()| stopped.push(experiment)));
    }
    for experiment in &stopped {
        outcomes.push(confirm(cluster, experiment).await);
    }
    let failures =
        Vec::from_iter(outcomes.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")));
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    if stopped.is_empty() {
        say("nothing was running");
    }
    Ok(())
}

pub async fn request(cluster: &Cluster, experiment: &Experiment) -> Result<()> {
    set(cluster, experiment, "stop").await
}

async fn confirm(cluster: &Cluster, experiment: &Experiment) -> Result<()> {
    let status =
        unless(&[404], report::wait(cluster, experiment, PATIENCE, |_| {}).await)?.unwrap_or_default();
    say(&format!("{} is stopped", experiment.title()));
    for fault in &status.faults {
        fault.problems.iter().for_each(|problem| say(&format!("  {}: {problem}", fault.what)));
    }
    Ok(())
}

async fn set<S: HasStatus>(cluster: &Cluster, object: &Object<S>, field: &str) -> Result<()> {
    unless(
        &[404],
        cluster.send::<Value>(Method::PATCH, &object.path(), Some(&json!({ "spec": { field: true } }))).await,
    )
    .map(drop)
}

async fn list<S: HasStatus>(cluster: &Cluster, namespace: &str) -> Result<Vec<Object<S>>>
where
    Object<S>: Kind,
{
    let plural = Object::<S>::PLURAL;
    let get = async |namespace| {
        unless(&[404], cluster.get::<Value>(&path(API_VERSION, namespace, plural, "")).await)
    };
    let listed = match unless(&[403], get(namespace).await)? {
        Some(listed) => listed,
        None => get(&cluster.namespace).await.inspect(|_| {
            say(&format!("only the {plural} of the namespace {} are included", cluster.namespace))
        })?,
    };
    let of_cluster = if namespace.is_empty() {
        unless(
            &[403, 404],
            cluster.get::<Value>(&path(API_VERSION, "", &format!("cluster{plural}"), "")).await,
        )?
    } else {
        None
    };
    Ok(listed
        .iter()
        .chain(&of_cluster)
        .flat_map(|list| balsa_history::resources::items(&list["items"]))
        .map(Object::deserialize)
        .collect::<Result<_, _>>()?)
}
