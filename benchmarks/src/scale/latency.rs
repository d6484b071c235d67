//! Measures upstream's latency objectives while one Deployment a second starts a rollout.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;

use super::load;
use crate::connection::{Access, Connection, Write};
use crate::objects;
use crate::requests::await_answer;
use crate::sample::Sample;

const LENGTH: Duration = Duration::from_secs(60);
const PODS: &str = "/api/v1/namespaces/default/pods";

pub async fn under_rollout(access: &Access, nodes: usize) -> Result<()> {
    println!(
        "\n| while {} pods a second are replaced | samples | p50, ms | p99, ms | objective, ms |\n|---|---|---|---|---|",
        load::REPLICAS
    );
    let deployments =
        Vec::from_iter((0..load::per_namespace(nodes)).filter(|number| load::is_deployment(*number)));
    let stamp = |turn: usize| json!({ "metadata": { "annotations": { "turn": turn.to_string() } } });
    let roll = async |connection: &mut Connection, turn| {
        let path = format!(
            "/apis/apps/v1/namespaces/team-0/deployments/app-{}",
            deployments[turn % deployments.len()]
        );
        Write::patch(path, &json!({ "spec": { "template": stamp(turn) } })).send(connection).await
    };
    let write = async |connection: &mut Connection, turn| {
        Write::patch("/api/v1/namespaces/team-0/configmaps/app-1".to_owned(), &stamp(turn))
            .send(connection)
            .await
    };
    let read = |path: &'static str| {
        async move |connection: &mut Connection, _| {
            let code = connection.ask("GET", path, "", "").await?.code;
            ensure!(code == 200, "GET {path}: {code}");
            Ok(())
        }
    };
    let start = async |connection: &mut Connection, turn| {
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": format!("probe-{turn}") }, "spec": objects::pod_spec() });
        Write::create(PODS, &pod).send(connection).await?;
        await_answer(access, &format!("{PODS}/probe-{turn}"), |pod| pod["status"]["phase"] == "Running").await
    };
    tokio::try_join!(
        row(access, "patch of a Deployment", [1000, 1000], roll),
        row(access, "patch of a ConfigMap", [50, 1000], write),
        row(access, "get", [50, 1000], read("/api/v1/nodes/steady-0")),
        row(access, "list of a fifth of the pods", [10_000, 30_000], read("/api/v1/namespaces/team-0/pods")),
        row(access, "list of all pods", [30_000, 30_000], read("/api/v1/pods")),
        row(access, "start of a pod, with its simulated second", [1000, 5000], start),
    )
    .map(drop)
}

async fn row(
    access: &Access,
    name: &str,
    [every_ms, objective_ms]: [u64; 2],
    request: impl AsyncFn(&mut Connection, usize) -> Result<()>,
) -> Result<()> {
    let Sample { operations, p50_ms, p99_ms, .. } =
        sample(access, LENGTH, Duration::from_millis(every_ms), request).await?;
    println!("| {name} | {operations} | {p50_ms:.0} | {p99_ms:.0} | {objective_ms} |");
    Ok(())
}

/// Repeats `request`, which gets the number of its turn.
pub async fn sample(
    access: &Access,
    length: Duration,
    every: Duration,
    request: impl AsyncFn(&mut Connection, usize) -> Result<()>,
) -> Result<Sample> {
    let (mut connection, began, mut latencies) =
        (Connection::open(access).await?, Instant::now(), Vec::new());
    while began.elapsed() < length {
        let sent = Instant::now();
        request(&mut connection, latencies.len()).await?;
        latencies.push(sent.elapsed());
        tokio::time::sleep(every.saturating_sub(sent.elapsed())).await;
    }
    Ok(Sample::of(latencies, length))
}
