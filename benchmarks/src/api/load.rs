//! Clients that each wait for their answer before they ask again, on a connection of their own.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use base64::prelude::*;
use serde_json::json;

use crate::connection::Write;
use crate::connection::{Access, Connection};
use crate::sample::{self, Sample};
use crate::{objects, requests};

/// What gets and patches go round.
const OBJECTS: u64 = 1_000;
/// What lists and pages see; nothing else touches them.
const LISTED: u64 = 5_000;
const PODS: u64 = 200;
const PODS_PATH: &str = "/api/v1/namespaces/few/pods";
const PAGE: usize = 500;
const DATA_BYTES: usize = 1024;
/// Creates are counted and not timed, so that both servers hold the same objects when their memory is compared. A stock server
/// makes about this many in a second for one client, and four times as many for more.
const CREATES_PER_SECOND: u64 = 400;
const FILL_CLIENTS: u64 = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Create,
    Get,
    Patch,
    Apply,
    PodStatus,
    List,
    ProtobufList,
    Page,
}

pub fn maps(namespace: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/configmaps")
}

fn config_map(name: &str) -> String {
    // Random, so that neither the store nor the cache can compress it.
    let data = BASE64_STANDARD.encode(rand::random::<[u8; DATA_BYTES / 4 * 3]>());
    format!(
        r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{name}"}},"data":{{"a":"{data}"}}}}"#
    )
}

/// The namespaces `few`, `listed`, `made` and `watched`, with the objects that the first two begin with.
pub async fn fill(access: &Access) -> Result<()> {
    let mut connection = Connection::open(access).await?;
    for name in ["few", "listed", "made", "watched"] {
        let namespace = format!(r#"{{"apiVersion":"v1","kind":"Namespace","metadata":{{"name":"{name}"}}}}"#);
        let made = connection.ask("POST", "/api/v1/namespaces", "application/json", &namespace).await?;
        ensure!(made.code == 201, "a namespace was answered {}", made.code);
    }
    for (namespace, count) in [("few", OBJECTS), ("listed", LISTED)] {
        let workers = (0..FILL_CLIENTS).map(|worker| {
            let access = access.clone();
            tokio::spawn(async move {
                let mut connection = Connection::open(&access).await?;
                for number in (worker..count).step_by(FILL_CLIENTS as usize) {
                    let map = config_map(&format!("m{number}"));
                    let made = connection.ask("POST", &maps(namespace), "application/json", &map).await?;
                    ensure!(made.code == 201, "a create was answered {}", made.code);
                }
                Ok(())
            })
        });
        sample::join(workers.collect()).await?;
    }
    Write::create("/api/v1/namespaces/few/serviceaccounts", &json!({"metadata": {"name": "default"}}))
        .send(&mut connection)
        .await?;
    let pod = |number| json!({"metadata": {"name": format!("p{number}")}, "spec": objects::pod_spec()});
    requests::send_all(access, (0..PODS).map(|number| Write::create(PODS_PATH, &pod(number)))).await
}

/// One round: `clients` go on for `round`.
pub async fn run(
    access: &Access,
    operation: Operation,
    clients: usize,
    round: Duration,
    on_start: impl FnOnce(),
) -> Result<Sample> {
    // Names that no round before this one had.
    let first = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64 * 1_000_000;
    let next = Arc::new(AtomicU64::new(first));
    let creates = CREATES_PER_SECOND * clients.min(4) as u64 * round.as_secs();
    let mut connections = Vec::new();
    for _ in 0..clients {
        connections.push(Connection::open(access).await?);
    }
    on_start();
    let started = Instant::now();
    let workers = connections.into_iter().map(|mut connection| {
        let next = next.clone();
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            loop {
                let (asked, number) = (Instant::now(), next.fetch_add(1, Ordering::Relaxed));
                let is_over = if operation == Operation::Create {
                    number - first >= creates
                } else {
                    asked - started >= round
                };
                if is_over {
                    break;
                }
                once(&mut connection, operation, number).await?;
                latencies.push(asked.elapsed());
            }
            anyhow::Ok(latencies)
        })
    });
    let latencies = sample::latencies(workers.collect()).await?;
    Ok(Sample::of(latencies, started.elapsed()))
}

async fn once(connection: &mut Connection, operation: Operation, number: u64) -> Result<()> {
    let one = format!("{}/m{}", maps("few"), number % OBJECTS);
    let answer = match operation {
        Operation::Create => {
            let map = config_map(&format!("m{number}"));
            connection.ask("POST", &maps("made"), "application/json", &map).await?
        }
        Operation::Get => connection.ask("GET", &one, "", "").await?,
        Operation::Patch => {
            let patch = format!(r#"{{"data":{{"b":"{number}"}}}}"#);
            connection.ask("PATCH", &one, "application/merge-patch+json", &patch).await?
        }
        Operation::Apply => {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("m{}", number % OBJECTS)}, "data": {"c": number.to_string()}});
            connection
                .ask(
                    "PATCH",
                    &format!("{one}?fieldManager=bench"),
                    "application/apply-patch+yaml",
                    &map.to_string(),
                )
                .await?
        }
        Operation::PodStatus => {
            let mut status = objects::running((number % PODS) as u32);
            status["containerStatuses"][0]["containerID"] = format!("containerd://{number:064x}").into();
            let path = format!("{PODS_PATH}/p{}/status", number % PODS);
            connection
                .ask(
                    "PATCH",
                    &path,
                    "application/strategic-merge-patch+json",
                    &json!({"status": status}).to_string(),
                )
                .await?
        }
        Operation::ProtobufList => {
            connection.accept = "application/vnd.kubernetes.protobuf";
            connection.ask("GET", &maps("listed"), "", "").await?
        }
        Operation::List => connection.ask("GET", &maps("listed"), "", "").await?,
        Operation::Page => connection.ask("GET", &format!("{}?limit={PAGE}", maps("listed")), "", "").await?,
    };
    let least = match operation {
        Operation::ProtobufList | Operation::List => LISTED as usize * DATA_BYTES,
        Operation::Page => PAGE * DATA_BYTES,
        Operation::Create | Operation::Get | Operation::Patch | Operation::Apply | Operation::PodStatus => {
            DATA_BYTES
        }
    };
    ensure!(answer.code < 300, "{operation:?} was answered {}", answer.code);
    ensure!(answer.length > least, "the answer to {operation:?} is not whole");
    Ok(())
}

/// Measures the response size of each kind of request, and pairs it with a marker that identifies such requests.
pub async fn answer_lengths(access: &Access) -> Result<Vec<(&'static str, usize)>> {
    let (mut connection, mut lengths) = (Connection::open(access).await?, Vec::new());
    for (mark, path) in [
        ("protobuf", maps("listed")),
        ("limit=500", maps("listed") + "?limit=500"),
        ("/listed/", maps("listed")),
        ("/pods/", "/api/v1/namespaces/few/pods/p0".to_owned()),
        ("", maps("few") + "/m0"),
    ] {
        connection.accept =
            if mark == "protobuf" { "application/vnd.kubernetes.protobuf" } else { "application/json" };
        lengths.push((mark, connection.ask("GET", &path, "", "").await?.length));
    }
    Ok(lengths)
}
