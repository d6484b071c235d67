//! A Deployment that kubectl applies. A watch tells when its pods run, because a polling kubectl would take a core.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, ClientConfig, Reflector, Scope};
use balsa_lab::Cluster;
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

const PATIENCE: Duration = Duration::from_secs(180);

/// Seconds from the start of `kubectl apply`.
pub struct Times {
    pub first_stored: f64,
    pub all_running: f64,
}

/// `probe` is the readiness probe of a web server on port 80, or null.
pub fn apply(cluster: &Cluster, replicas: usize, probe: &Value) -> Result<Times> {
    let container = json!({
        "name": "main", "image": "balsa.local/busybox:1", "readinessProbe": probe,
        "command": ["sh", "-c", "trap exit TERM; httpd -f -h /etc & wait"],
    });
    let template =
        json!({ "metadata": { "labels": { "bench": "node" } }, "spec": { "containers": [container] } });
    let path = crate::cluster::write_manifest(cluster, "bench", replicas, &template)?;
    let mut kubectl = cluster.kubectl(&["apply", "-f", &path]);
    let config = ClientConfig::from_kubeconfig(&cluster.kubeconfig(), "bench")?;
    let timed = async {
        let mut reflector = Reflector::<Pod>::new(Client::new(config)?, Scope::default());
        let (pods, mut events) = (reflector.store(), reflector.subscribe());
        tokio::spawn(reflector.run(CancellationToken::new()));
        pods.wait_synced().await;
        let (began, mut first_stored) = (Instant::now(), None);
        let mut kubectl = kubectl.stdout(std::process::Stdio::null()).spawn()?;
        while pods.list().iter().filter(|pod| runs(pod)).count() < replicas {
            events.recv().await.context("the watch ended")?;
            first_stored = first_stored.or((!pods.is_empty()).then(|| began.elapsed().as_secs_f64()));
        }
        let all_running = began.elapsed().as_secs_f64();
        ensure!(kubectl.wait()?.success(), "kubectl apply failed");
        Ok(Times { first_stored: first_stored.context("pods of an earlier round still run")?, all_running })
    };
    cluster.host().run_inside(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime
            .block_on(async { tokio::time::timeout(PATIENCE, timed).await })
            .context("the pods do not run")?
    })?
}

/// Returns when the node has removed the pods.
pub fn delete(cluster: &Cluster) -> Result<()> {
    cluster.kubectl_ok(&["delete", "deployment", "bench", "--cascade=foreground"])?;
    cluster.kubectl_until("the pods go", PATIENCE, &["get", "pods", "-o", "name"], str::is_empty).map(drop)
}

fn runs(pod: &Pod) -> bool {
    pod.status.as_ref().is_some_and(|status| {
        status.conditions.iter().flatten().any(|one| one.type_ == "Ready" && one.status == "True")
    })
}
