//! The kubectl commands that many trials share. `objects` is what follows `kubectl get`, such as `pods -l app=hello`.

use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::{Cluster, eventually};

/// For what involves starting containers.
pub const RUNNING: Duration = Duration::from_secs(60);
/// For evictions, and for clusters that have just started.
pub const PATIENCE: Duration = Duration::from_secs(180);

/// The standard output of a kubectl that must succeed. `line` is split at spaces.
pub fn kubectl(cluster: &Cluster, line: &str) -> Result<String> {
    cluster.kubectl_ok(&line.split(' ').collect::<Vec<_>>())
}

/// Applies `manifest`, with the scratch directory in place of `@SCRATCH@`. Returns the path of the file.
pub fn apply(cluster: &Cluster, name: &str, manifest: &str) -> Result<String> {
    let scratch = cluster.scratch().display().to_string();
    let path = format!("{scratch}/{name}");
    std::fs::write(&path, manifest.replace("@SCRATCH@", &scratch)).context("write the manifest")?;
    cluster.kubectl_ok(&["apply", "-f", &path])?;
    Ok(path)
}

/// Retries, because a new cluster refuses pods until it has the default service account.
pub fn create_pod(cluster: &Cluster, pod: &serde_json::Value) -> Result<()> {
    let file = cluster.scratch().join("pod.json").display().to_string();
    std::fs::write(&file, pod.to_string())?;
    eventually("the pod is created", RUNNING, || cluster.kubectl_ok(&["create", "-f", &file])).map(drop)
}

/// Prints the JSONPath template `path` for `objects`.
pub fn get(cluster: &Cluster, objects: &str, path: &str) -> Result<String> {
    cluster.kubectl_ok(&get_arguments(objects, &format!("jsonpath={path}")))
}

/// Waits until `wanted` accepts the output of [`get`].
pub fn get_until(
    cluster: &Cluster,
    what: &str,
    objects: &str,
    path: &str,
    wanted: impl Fn(&str) -> bool,
) -> Result<()> {
    let format = format!("jsonpath={path}");
    cluster.kubectl_until(what, RUNNING, &get_arguments(objects, &format), wanted).map(drop)
}

/// Waits until [`get`] prints exactly `expected`.
pub fn shows(cluster: &Cluster, objects: &str, path: &str, expected: &str) -> Result<()> {
    get_until(cluster, &format!("{objects} shows {expected:?}"), objects, path, |shown| shown == expected)
}

/// Waits, for up to [`PATIENCE`], until the output of [`get`] begins with `start`.
pub fn shows_start(cluster: &Cluster, objects: &str, path: &str, start: &str) -> Result<String> {
    let format = format!("jsonpath={path}");
    cluster.kubectl_until(start, PATIENCE, &get_arguments(objects, &format), |shown| shown.starts_with(start))
}

/// Waits for an event of `pod` whose message contains `text`.
pub fn has_event(cluster: &Cluster, pod: &str, text: &str) -> Result<()> {
    let events = format!("events --field-selector involvedObject.name={pod}");
    get_until(cluster, text, &events, "{.items[*].message}", |messages| messages.contains(text))
}

pub fn until_ready(cluster: &Cluster, objects: &str) -> Result<()> {
    kubectl(cluster, &format!("wait --for=condition=Ready {objects} --timeout=60s")).map(drop)
}

pub fn until_gone(cluster: &Cluster, objects: &str) -> Result<()> {
    let what = format!("{objects} are gone");
    cluster.kubectl_until(&what, RUNNING, &get_arguments(objects, "name"), str::is_empty).map(drop)
}

pub fn rolled_out(cluster: &Cluster, workload: &str) -> Result<()> {
    cluster.kubectl_ok(&["rollout", "status", workload, "--timeout=60s"]).map(drop)
}

/// The output of a shell script that must succeed in `pod`.
pub fn sh(cluster: &Cluster, pod: &str, script: &str) -> Result<String> {
    cluster.kubectl_ok(&["exec", pod, "--", "sh", "-c", script])
}

fn get_arguments<'a>(objects: &'a str, format: &'a str) -> Vec<&'a str> {
    ["get"].into_iter().chain(objects.split(' ')).chain(["-o", format]).collect()
}
