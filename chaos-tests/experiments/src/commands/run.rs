//! `balsa chaos run`.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use balsa_history::ClusterFlags;
use balsa_history::cluster::{Cluster, path, unless};
use http::Method;
use k8s_openapi::List;
use k8s_openapi::api::core::v1::Pod;
use serde::Deserialize;
use serde_json::Value;

use super::files::{self, Reports, say};
use super::{report, stop};
use crate::aim::Field;
use crate::api::expectation::Subject;
use crate::api::experiment::{DRY_RUN, Spec};
use crate::api::{API_VERSION, Experiment};
use crate::mesh::{self, MESH_VERSION};

#[derive(clap::Args)]
pub struct Args {
    /// YAML or JSON with one Experiment, ClusterExperiment, PodChaos, NetworkChaos, StressChaos or DNSChaos, or - for standard input
    file: PathBuf,
    /// Check the file and your rights, and name the pods and machines that would be struck now
    #[arg(long)]
    dry_run: bool,
    /// Seed for the choice of pods and machines. Default: the file's, or a random one
    #[arg(long)]
    seed: Option<u32>,
    #[command(flatten)]
    reports: Reports,
    #[command(flatten)]
    cluster: ClusterFlags,
}

pub async fn run(args: Args) -> Result<u8> {
    let (mut document, seed) = load(&args)?;
    let cluster = args.cluster.connect().await?;
    let is_of_cluster = document["kind"] == "ClusterExperiment";
    ensure!(
        !is_of_cluster || document["metadata"]["namespace"].is_null(),
        "a ClusterExperiment has its namespace in `spec.namespace`"
    );
    let usual = if is_of_cluster { args.cluster.namespace().unwrap_or_default() } else { &cluster.namespace };
    let field = &mut document[if is_of_cluster { "spec" } else { "metadata" }]["namespace"];
    let namespace = field.as_str().filter(|name| !name.is_empty()).unwrap_or(usual).to_owned();
    *field = namespace.clone().into();
    let draft = Experiment::deserialize(&document)?;
    // The server would only call their fields unknown.
    if draft.parse_spec().is_ok() {
        draft.read_spec()?;
    }
    ensure!(
        args.cluster.namespace().is_none_or(|given| given == namespace),
        "the file is for the namespace {namespace}: change it, or leave out --namespace"
    );
    let collection = draft.path() + "?fieldValidation=Strict";
    let served = unless(&[404], cluster.get::<Value>(&format!("/apis/{API_VERSION}")).await)?;
    served.context(report::IS_OFF)?;
    // The server names a misspelt field, which would here be only a missing one.
    cluster.send::<Value>(Method::POST, &format!("{collection}&dryRun=All"), Some(&document)).await?;
    let spec = draft.parse_spec()?;
    if args.dry_run {
        return preview(&cluster, &draft, &spec, seed).await;
    }
    std::fs::create_dir_all(&args.reports.out).context("create the directory of --out")?;
    let mut signalled = files::signals()?;
    let experiment: Experiment = cluster.send(Method::POST, &collection, Some(&document)).await?;
    say(&format!("{}, seed {seed}", experiment.title()));
    let interrupted = async {
        signalled().await;
        say("stopping the run; press Ctrl-C again to leave at once");
        tokio::select! { Err(error) = stop::request(&cluster, &experiment) => return Err(error), () = signalled() => {} }
        bail!("left before the verdict; the faults end by themselves")
    };
    tokio::select! {
        code = report::follow(&cluster, &experiment, &args.reports) => code,
        failure = interrupted => failure,
    }
}

/// Each run gets a name of its own, so that a file can run again.
fn load(args: &Args) -> Result<(Value, u32)> {
    let mut documents = files::documents(&args.file)?;
    ensure!(
        documents.len() == 1,
        "the file has {} documents: give one experiment, which can have several faults",
        documents.len()
    );
    let mut document = documents.remove(0);
    let seed = args
        .seed
        .or(Option::deserialize(&document["spec"]["seed"]).context("seed")?)
        .unwrap_or_else(rand::random);
    if document["apiVersion"] == MESH_VERSION {
        let translated = mesh::translate(&document, seed)?;
        translated.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        document = translated.experiment;
    }
    ensure!(
        document["apiVersion"] == API_VERSION
            && matches!(document["kind"].as_str(), Some("Experiment" | "ClusterExperiment"))
            && document["spec"].is_object(),
        "the file is not an Experiment of {API_VERSION} with a spec; create a Schedule with kubectl apply"
    );
    let mut metadata = document["metadata"].as_object().cloned().unwrap_or_default();
    let stem = ["generateName", "name"]
        .into_iter()
        .find_map(|field| document["metadata"][field].as_str())
        .unwrap_or("experiment");
    metadata.retain(|field, _| {
        !matches!(field.as_str(), "name" | "uid" | "resourceVersion" | "managedFields" | "ownerReferences")
    });
    metadata.insert("generateName".to_owned(), format!("{}-", stem.trim_end_matches('-')).into());
    (document["metadata"], document["spec"]["seed"]) = (metadata.into(), seed.into());
    Ok((document, seed))
}

/// Only the controller knows the store's members, so it words the faults of machines.
async fn rehearse(cluster: &Cluster, draft: &Experiment) -> Result<Vec<String>> {
    let mut document = serde_json::json!(draft);
    document["spec"]["dryRun"] = true.into();
    let experiment: Experiment = cluster.send(Method::POST, &draft.path(), Some(&document)).await?;
    let status = report::wait(cluster, &experiment, 2 * crate::limits::PATIENCE, |_| {}).await;
    cluster.send::<Value>(Method::DELETE, &experiment.path(), None).await?;
    let status = status?;
    ensure!(status.interruption == DRY_RUN, "{}", status.interruption);
    Ok(status.faults.into_iter().map(|fault| fault.what).collect())
}

async fn preview(cluster: &Cluster, draft: &Experiment, spec: &Spec, seed: u32) -> Result<u8> {
    let namespace = draft.scope();
    let of_machines = if spec.needs_machines() { rehearse(cluster, draft).await? } else { Vec::new() };
    let pods = if namespace.is_empty() {
        Vec::new()
    } else {
        cluster.get::<List<Pod>>(&path("v1", namespace, "pods", "")).await?.items
    };
    let field = Field::new(pods, Vec::new());
    say(&format!("with --seed {seed} and the cluster as it is now:"));
    for (index, fault) in spec.faults.iter().enumerate() {
        let length = if fault.length.is_zero() { String::new() } else { format!(" for {:?}", fault.length) };
        let aimed = fault
            .strikes_pods()
            .then(|| field.aim(fault, seed))
            .transpose()
            .with_context(|| format!("faults[{index}]"))?;
        let parts = aimed
            .map(|aimed| aimed.what)
            .or(fault.machines.as_ref().and(of_machines.get(index).cloned()))
            .into_iter()
            .chain(fault.api.as_ref().map(|api| api.describe(namespace)));
        let what = Vec::from_iter(parts).join(" after ");
        say(&format!("  at {}s{length}: {what}", fault.at.as_secs_f64()));
    }
    for expectation in spec.expect.iter().filter(|one| matches!(one.subject, Subject::Probe(_))) {
        let (kind, title) = expectation.title();
        let pod = field.prober(&expectation.terms.from, &spec.faults).with_context(|| title.clone())?;
        say(&format!("  {kind} {title} from {}", pod.name));
    }
    Ok(0)
}
