//! A real Prometheus runs `examples/monitoring/` against a cluster, and the log is JSON with trace ids.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::Value;

use crate::harness::{self, Machine, says, stdout_of, until};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/monitoring");
/// Seven of the control plane and two of the worker.
const TARGETS: usize = 9;
/// No request is sampled, so no collector is needed.
const TRACING: &str =
    "apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\nsamplingRatePerMillion: 0";
const MIXINS: &str = include_str!("mixins.txt");
const CURL_AS_ADMIN: &str =
    "curl -sSk --noproxy '*' --cert /var/lib/balsa/pki/admin.crt --key /var/lib/balsa/pki/admin.key";
/// An API service that is unavailable, a pod with a claim and a CPU limit, and a pod that gets evicted.
const CAUSES: &str = "
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.absent.test}
spec: {group: absent.test, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: default, name: absent}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeSelector: {kubernetes.io/hostname: m1}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, 'echo a >/data/a; sync /data/a; exec sleep 3600']
    volumeMounts: [{name: data, mountPath: /data}]
    resources: {limits: {cpu: 100m}}
---
apiVersion: v1
kind: Pod
metadata: {name: greedy}
spec:
  nodeSelector: {kubernetes.io/hostname: m1}
  volumes: [{name: small, emptyDir: {sizeLimit: 1Ki}}]
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, 'head -c 100000 /dev/zero >/small/a; exec sleep 3600']
    volumeMounts: [{name: small, mountPath: /small}]
";

#[test]
fn prometheus_runs_the_example() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--expose-metrics --backup-every=1h")?;
        let w1 = site.join("w1", &m1, "")?;
        m1.run_hello()?;
        start_prometheus(&w1, &m1, site.scratch())?;
        until("all targets are up", || {
            let up = query(&w1, "up")?;
            ensure!(up.len() == TARGETS && up.iter().all(|target| target["value"][1] == "1"), "{up:?}");
            Ok(())
        })?;
        let has_data = |expression: &str| {
            until(expression, || query(&w1, expression)?.pop().map(drop).context("it has no data"))
        };
        panels()?.iter().try_for_each(|expression| has_data(expression))?;
        metrics_of_rules()?.iter().try_for_each(|name| has_data(name))?;
        // The mixin's error budget needs this spelling of a bound, and the machines' long polls must not count as POST.
        has_data(r#"apiserver_request_sli_duration_seconds_bucket{verb="POST", le="1"}"#)?;
        has_data(r#"apiserver_request_total{verb="other", code="200"}"#)?;

        w1.stop()?;
        has_data(r#"ALERTS{alertname="TargetDown", alertstate="firing", node="w1"}"#)?;
        let rules = get(&w1, "rules", "type=alert")?.to_string();
        assert!(!rules.contains(r#""health":"err""#), "{rules}");
        Ok(())
    })
}

#[test]
fn the_metrics_of_the_mixins_have_values() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--expose-metrics --store-arg=metrics=extensive")?;
        site.join("m2", &m1, "--control-plane")?;
        m1.apply(CAUSES)?;
        // A request that cannot end in time.
        m1.kubectl("get --raw /api/v1/pods?timeout=1ns&resourceVersion=999999").ok();
        let page = |job: &str| match job {
            "apiserver" => m1.kubectl("get --raw /metrics"),
            "kubelet" => m1.kubectl("get --raw /api/v1/nodes/m1/proxy/metrics"),
            "cadvisor" => m1.kubectl("get --raw /api/v1/nodes/m1/proxy/metrics/cadvisor"),
            "etcd" => m1.sh(&format!("curl -sS --noproxy '*' http://{}:2381/metrics", m1.address())),
            "kube-scheduler" => m1.sh(&format!("{CURL_AS_ADMIN} https://{}:10259/metrics", m1.address())),
            _ => m1.sh(&format!("{CURL_AS_ADMIN} https://{}:10257/metrics", m1.address())),
        };
        let mut wanted = BTreeMap::<&str, Vec<&str>>::new();
        for line in MIXINS.lines().filter(|line| !line.starts_with('#')) {
            let (job, names) = line.split_once(' ').context("a line names no metric")?;
            wanted.entry(job).or_default().extend(names.split(' '));
        }
        until("every metric has a value", || {
            let mut missing = Vec::new();
            for (job, names) in &wanted {
                let page = page(job)?;
                missing.extend(
                    names.iter().filter(|name| !has_value(&page, name)).map(|name| format!("{job} {name}")),
                );
            }
            ensure!(missing.is_empty(), "these have none: {missing:#?}");
            Ok(())
        })
    })
}

/// `wanted` is a name, with `>0` after it if zero is not enough.
fn has_value(page: &str, wanted: &str) -> bool {
    let name = wanted.trim_end_matches(">0");
    let samples =
        page.lines().filter_map(|line| line.strip_prefix(name)).filter(|rest| rest.starts_with([' ', '{']));
    let mut values =
        samples.filter_map(|rest| rest.rsplit('}').next()?.split_whitespace().next()?.parse::<f64>().ok());
    values.any(|value| value > 0.0 || name == wanted)
}

#[test]
fn the_log_is_json_with_trace_ids_and_never_has_colours() -> Result<()> {
    harness::run(|site| {
        let tracing = site.scratch().join("tracing.yaml");
        fs::write(&tracing, TRACING)?;
        // The store logs every call as slow.
        let flags = "--only=store,apiserver --store-arg=warning-unary-request-duration=1us";
        let m1 =
            site.up("m1", &format!("{flags} --apiserver-arg=tracing-config-file={}", tracing.display()))?;
        m1.kubectl("create service clusterip empty --tcp=80")?;
        m1.apply("apiVersion: v1\nkind: Endpoints\nmetadata: {name: empty}")?;
        assert!(m1.kubectl("get --raw /api/v1/namespaces/default/services/empty:80/proxy/").is_err());
        m1.stop()?;
        let lines: Vec<Value> = m1.log().lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        for message in ["a request took too long", "a request failed"] {
            let is_traced = |line: &Value| {
                line["msg"] == message && line["trace_id"].as_str().is_some_and(|id| id.len() == 32)
            };
            assert!(lines.iter().any(is_traced), "{message}");
        }
        m1.start(&format!("up {flags} --log-format=text"))?;
        assert!(m1.log().contains(" WARN ") && !m1.log().contains('\u{1b}'));
        Ok(())
    })
}

/// curl fails if an HTTP/2 response to HEAD has a body.
#[test]
fn head_gets_no_body_on_any_port() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--expose-metrics")?;
        for port in [2379, 6443, 10250, 10257, 10259] {
            let stem = if port == 2379 { "apiserver-etcd-client" } else { "admin" };
            let client = format!("--cert /var/lib/balsa/pki/{stem}.crt --key /var/lib/balsa/pki/{stem}.key");
            let host = if port == 2379 { "127.0.0.1".to_owned() } else { m1.address().to_string() };
            let line = format!(
                "curl -sSk -m 60 --noproxy '*' --head --http2 {client} https://{host}:{port}/metrics"
            );
            // The node does not offer HTTP/2 in its TLS handshake.
            says(&m1.sh(&line)?, if port == 10250 { "HTTP/1.1" } else { "HTTP/2" })?;
        }
        Ok(())
    })
}

/// Follows docs/how-to/monitoring.md, with shorter times.
fn start_prometheus(monitor: &Machine, control_plane: &Machine, dir: &Path) -> Result<()> {
    control_plane.apply(&example("rbac.yaml")?)?;
    for file in ["token", "ca.crt"] {
        let template = dir.join("template");
        fs::write(&template, format!(r#"{{{{index .data "{file}" | base64decode}}}}"#))?;
        let line = format!("-n monitoring get secret prometheus -o go-template-file={}", template.display());
        fs::write(dir.join(file), until("the Secret is filled", || control_plane.kubectl(&line))?)?;
    }
    let config = example("prometheus.yml")?.replace("CONTROL_PLANE", &control_plane.address().to_string());
    fs::write(dir.join("prometheus.yml"), config.replace("15s", "5s"))?;
    fs::write(dir.join("alerts.yml"), example("alerts.yml")?.replace("for: 5m", "for: 0s"))?;
    let flags = format!("--config.file={0}/prometheus.yml --storage.tsdb.path={0}/tsdb", dir.display());
    monitor.start_beside("prometheus", &flags).map(drop)
}

fn example(name: &str) -> Result<String> {
    Ok(fs::read_to_string(format!("{EXAMPLE}/{name}"))?)
}

fn panels() -> Result<Vec<String>> {
    let mut expressions = Vec::new();
    for file in fs::read_dir(format!("{EXAMPLE}/dashboards"))? {
        let dashboard: Value = serde_json::from_slice(&fs::read(file?.path())?)?;
        for panel in dashboard["panels"].as_array().context("a dashboard has no panels")? {
            for target in panel["targets"].as_array().context("a panel has no targets")? {
                expressions.push(target["expr"].as_str().context("a target has no query")?.to_owned());
            }
        }
    }
    Ok(expressions)
}

/// In the rules, every word with an underscore is a metric, unless it is called as a function.
fn metrics_of_rules() -> Result<BTreeSet<String>> {
    let (rules, word) = (example("alerts.yml")?, Regex::new(r"\w+_\w+\(?")?);
    let words = rules.lines().filter(|line| line.contains(" expr: ")).flat_map(|line| word.find_iter(line));
    let names: BTreeSet<_> =
        words.map(|word| word.as_str().to_owned()).filter(|word| !word.ends_with('(')).collect();
    ensure!(names.contains("etcd_server_has_leader"), "the rules were misread: {names:?}");
    Ok(names)
}

fn query(monitor: &Machine, expression: &str) -> Result<Vec<Value>> {
    let answer = get(monitor, "query", &format!("query={expression}"))?;
    answer["data"]["result"].as_array().cloned().with_context(|| answer.to_string())
}

fn get(monitor: &Machine, page: &str, parameter: &str) -> Result<Value> {
    let url = format!("http://127.0.0.1:9090/api/v1/{page}");
    let arguments = ["-sSG", "--noproxy", "127.0.0.1", "--data-urlencode", parameter, &url];
    let answer = stdout_of(monitor.command("curl")?.args(arguments));
    Ok(answer.context("ask Prometheus (package prometheus)")?.parse()?)
}
