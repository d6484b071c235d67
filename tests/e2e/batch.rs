//! Jobs run to their end, one by one or numbered; cron jobs make them; stateful sets keep names and order.

use anyhow::{Result, ensure};
use balsa_lab::Cluster;

use super::kubectl::{RUNNING, apply, get, kubectl, rolled_out, until_gone};

const JOBS: &str = "
apiVersion: batch/v1
kind: Job
metadata: { name: numbered }
spec:
  completions: 2
  parallelism: 2
  completionMode: Indexed
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: 'balsa.local/busybox:latest'
          imagePullPolicy: IfNotPresent
          command: [sh, -c, 'echo number $JOB_COMPLETION_INDEX on $(hostname)']
---
apiVersion: batch/v1
kind: Job
metadata: { name: hopeless }
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - { name: main, image: 'balsa.local/busybox:latest', imagePullPolicy: IfNotPresent, command: [sh, -c, exit 3] }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: yearly }
spec:
  schedule: '0 0 1 1 *'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - { name: main, image: 'balsa.local/busybox:latest', imagePullPolicy: IfNotPresent, command: ['true'] }
";

pub fn jobs_run_to_their_end(cluster: &mut Cluster) -> Result<()> {
    let file = apply(cluster, "jobs.yaml", JOBS)?;
    kubectl(cluster, "create job by-hand --from=cronjob/yearly")?;
    for done in ["numbered", "by-hand"] {
        cluster.kubectl_ok(&["wait", "--for=condition=Complete", &format!("job/{done}"), "--timeout=60s"])?;
    }
    kubectl(cluster, "wait --for=condition=Failed job/hopeless --timeout=60s")?;
    let log = kubectl(cluster, "logs -l batch.kubernetes.io/job-completion-index=1")?;
    ensure!(log.trim() == "number 1 on numbered-1", "the log of number 1: {log}");
    let counts = get(cluster, "job numbered", "{.status.succeeded} {.status.completedIndexes}")?;
    ensure!(counts == "2 0,1", "counts: {counts}");
    cluster.kubectl_ok(&["delete", "-f", &file])?;
    cluster.kubectl_until("their pods go", RUNNING, &["get", "pods", "-o", "name"], |pods| {
        !pods.contains("numbered") && !pods.contains("hopeless") && !pods.contains("by-hand")
    })?;
    Ok(())
}

const SET: &str = "
apiVersion: v1
kind: Service
metadata: { name: peers }
spec: { clusterIP: None, selector: { app: peers }, ports: [{ port: 80 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: peers }
spec:
  serviceName: peers
  replicas: 2
  selector: { matchLabels: { app: peers } }
  template:
    metadata: { labels: { app: peers } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - { name: main, image: 'balsa.local/busybox:latest', imagePullPolicy: IfNotPresent, command: [sleep, '1000'] }
";

pub fn stateful_sets_keep_names(cluster: &mut Cluster) -> Result<()> {
    let file = apply(cluster, "peers.yaml", SET)?;
    rolled_out(cluster, "statefulset/peers")?;
    let found = kubectl(cluster, "exec peers-0 -- nslookup peers-1.peers.default.svc.cluster.local")?;
    ensure!(found.contains("peers-1.peers"), "peers-0 asks for peers-1: {found}");
    kubectl(cluster, "set image statefulset/peers main=balsa.local/busybox:1")?;
    rolled_out(cluster, "statefulset/peers")?;
    let template = "{range .items[*]}{.metadata.name}={.spec.containers[0].image} {end}";
    let images = get(cluster, "pods -l app=peers", template)?;
    ensure!(
        images.trim() == "peers-0=balsa.local/busybox:1 peers-1=balsa.local/busybox:1",
        "images: {images}"
    );
    cluster.kubectl_ok(&["delete", "-f", &file])?;
    until_gone(cluster, "pods -l app=peers")
}
