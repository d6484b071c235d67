//! `kubectl top` and an autoscaler work through both control planes, until an APIService takes the API over.

use anyhow::{Result, ensure};

use super::refuses;
use crate::harness::{Machine, says, until};

const GET: &str = "get --raw /apis/metrics.k8s.io/v1beta1";
const WORKLOAD: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: { name: busy }
spec:
  selector: { matchLabels: { app: busy } }
  template:
    metadata: { labels: { app: busy }, annotations: { note: hunter2 } }
    spec:
      nodeName: m2
      initContainers: [{ name: setup, image: balsa.local/busybox, imagePullPolicy: Never, command: [echo, hunter2] }]
      containers:
        - name: main
          image: balsa.local/busybox
          imagePullPolicy: Never
          command: [sh, -c, 'while sleep 0.05; do :; done']
          env: [{ name: WORD, value: hunter2 }]
          resources: { requests: { cpu: 1m } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: jane }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit }
subjects: [{ kind: User, name: jane }]
";
const API_SERVICE: &str = "
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: { name: v1beta1.metrics.k8s.io }
spec:
  { group: metrics.k8s.io, version: v1beta1, groupPriorityMinimum: 100, versionPriority: 100,
    service: { namespace: kube-system, name: metrics-server } }
";

pub fn check(m1: &Machine, m2: &Machine) -> Result<()> {
    m1.apply(WORKLOAD)?;
    // Helm refuses to install over an existing object.
    refuses(m1, "get apiservice v1beta1.metrics.k8s.io", "NotFound")?;
    m1.apply(API_SERVICE)?;
    until("the API steps aside", || refuses(m2, &format!("{GET}/nodes"), "ServiceUnavailable"))?;
    m1.kubectl("delete apiservice v1beta1.metrics.k8s.io")?;
    m1.kubectl("rollout status deployment/busy")?;
    m2.kubectl_says("top node m1", "Mi")?;
    m1.kubectl_says("top pod --containers -l app=busy --as jane", "main")?;
    m1.kubectl("autoscale deployment busy --max=2 --cpu-percent=10")?;
    // metrics-server drops a pod if one of its containers has a start time and no usage.
    let page = m1.kubectl("get --raw /api/v1/nodes/m2/proxy/metrics/resource")?;
    ensure!(!page.contains("setup"), "an exited container has metrics: {page}");

    let table = m2.kubectl("get nodes.metrics.k8s.io --field-selector metadata.name!=m2")?;
    ensure!(table.contains("WINDOW") && table.contains("m1") && !table.contains("m2"), "{table}");
    for path in ["pods?labelSelector=app=other", "namespaces/kube-public/pods"] {
        says(&m1.kubectl(&format!("{GET}/{path}"))?, r#""items":[]"#)?;
    }
    for (rest, reason) in [
        ("pods --as jane", "Forbidden"),
        ("nodes --as jane", "Forbidden"),
        ("nodes/absent", "NotFound"),
        ("namespaces/default/nodes", "NotFound"),
        ("pods?watch=true", "MethodNotAllowed"),
        ("pods?fieldSelector=spec.nodeName=m2", "BadRequest"),
    ] {
        refuses(m1, &format!("{GET}/{rest}"), reason)?;
    }
    m1.kubectl("create namespace brief")?;
    m1.kubectl("delete namespace brief")?;
    m1.kubectl_says("get deployment busy -o jsonpath={.spec.replicas}", "2")
}
