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
use tokio::signal::unix::{SignalKind, signal};

use super::files::{self, Reports, say};
use super::{report, stop};
use crate::aim::Field;
use crate::api::expectation::Subject;
use crate::api::experiment::Spec;
use crate::api::{API_VERSION, Experiment};
use crate::mesh::{self, MESH_VERSION};

#[derive(clap::Args)]
pub struct Args {
    /// YAML or JSON with one Experiment, PodChaos, NetworkChaos, StressChaos or DNSChaos, or - for standard input
    file: PathBuf,
    /// Check the file and your rights, and name the pods that would be struck now
    #[arg(long)]
    dry_run: bool,
    /// Seed for the choice of pods. Default: the file's, or a random one
    #[arg(long)]
    seed: Option<u32>,
    #[command(flatten)]
    reports: Reports,
    #[command(flatten)]
    cluster: ClusterFlags,
}

pub async fn run(args: Args) -> Result<u8> {
    let (document, seed) = load(&args)?;
    let cluster = args.cluster.connect().await?;
    let namespace = document["metadata"]["namespace"].as_str().unwrap_or(&cluster.namespace);
    ensure!(
        args.cluster.namespace().is_none_or(|given| given == namespace),
        "the file is for the namespace {namespace}: change it, or leave out --namespace"
    );
    let collection = path(API_VERSION, namespace, "experiments", "") + "?fieldValidation=Strict";
    let served = unless(&[404], cluster.get::<Value>(&format!("/apis/{API_VERSION}")).await)?;
    served.context(report::IS_OFF)?;
    // The server names a misspelt field, which would here be only a missing one.
    cluster.send::<Value>(Method::POST, &format!("{collection}&dryRun=All"), Some(&document)).await?;
    let spec = Spec::parse(&document["spec"])?;
    if args.dry_run {
        return preview(&cluster, namespace, &spec, seed).await;
    }
    std::fs::create_dir_all(&args.reports.out).context("create the directory of --out")?;
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let mut signalled = async || tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} };
    let experiment: Experiment = cluster.send(Method::POST, &collection, Some(&document)).await?;
    say(&format!("experiment/{} in {namespace}, seed {seed}", experiment.name()));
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
    let mut documents: Vec<Value> = serde_saphyr::from_multiple(&files::read(&args.file)?)?;
    documents.retain(|document| !document.is_null());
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
            && document["kind"] == "Experiment"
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

async fn preview(cluster: &Cluster, namespace: &str, spec: &Spec, seed: u32) -> Result<u8> {
    let field =
        Field::new(cluster.get::<List<Pod>>(&path("v1", namespace, "pods", "")).await?.items, Vec::new());
    say(&format!("with --seed {seed} and the pods that run now:"));
    for (index, fault) in spec.faults.iter().enumerate() {
        let length = if fault.length.is_zero() { String::new() } else { format!(" for {:?}", fault.length) };
        let aimed = fault
            .strikes_pods()
            .then(|| field.aim(fault, seed))
            .transpose()
            .with_context(|| format!("faults[{index}]"))?;
        let parts = aimed
            .map(|aimed| aimed.what)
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
