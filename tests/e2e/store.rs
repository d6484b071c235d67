//! The stock etcdctl against our store: alone, with three members, and through the death of one.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::process::expect_success;
use balsa_lab::{Cluster, Process, binary, eventually};

use super::clients::output_with_input;
use super::kubectl::kubectl;
use super::loopback::Urls;
use super::output::{says, stdout_of};

const SERVING: &str = "ready to serve client requests";

/// Members of a store on loopback ports of this machine.
struct Members {
    processes: Vec<Process>,
    endpoints: String,
    dir: tempfile::TempDir,
}

impl Members {
    fn start(count: u16) -> Result<Self> {
        let dir = tempfile::tempdir().context("make a data directory")?;
        let urls: Vec<_> = (0..count).map(|_| Urls::reserve()).collect();
        let initial: Vec<_> = (0..).zip(&urls).map(|(at, urls)| format!("m{at}={}", urls.peer)).collect();
        let mut processes = Vec::new();
        for (number, urls) in urls.iter().enumerate() {
            let name = format!("m{number}");
            let mut command = Command::new(binary("balsa")?);
            command.arg("store").args(urls.flags(&name, &dir.path().join(&name), &initial.join(",")));
            processes.push(Process::start(&mut command, &dir.path().join(format!("{name}.log")))?);
        }
        for process in &mut processes {
            process.wait_for_log(SERVING, Duration::from_secs(20))?;
        }
        // Without a scheme: etcdctl 3.4 would put `http://…` into the `:authority` of `endpoint status` (docs/divergence.md).
        let endpoints: Vec<_> = urls.iter().map(|urls| urls.client.replace("http://", "")).collect();
        Ok(Self { processes, endpoints: endpoints.join(","), dir })
    }

    fn etcdctl(&self, arguments: &[&str]) -> Result<String> {
        etcdctl(&self.endpoints, arguments)
    }
}

fn etcdctl(endpoints: &str, arguments: &[&str]) -> Result<String> {
    stdout_of(&mut etcdctl_command(endpoints, arguments)).context("etcdctl (package etcd-client)")
}

fn etcdctl_command(endpoints: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new("etcdctl");
    command.env("ETCDCTL_API", "3").args(["--endpoints", endpoints]).args(arguments);
    command
}

pub fn etcdctl_against(members: u16) -> Result<()> {
    let store = Members::start(members)?;
    let row = |arguments: &[&str], expected: &str| -> Result<()> {
        let printed = store.etcdctl(arguments)?;
        ensure!(
            printed == expected,
            "etcdctl {}: expected {expected:?}, printed {printed:?}",
            arguments.join(" ")
        );
        Ok(())
    };
    row(&["put", "a", "1"], "OK\n")?;
    row(&["put", "a", "2", "--prev-kv"], "OK\na\n1\n")?;
    row(&["get", "a"], "a\n2\n")?;
    row(&["get", "a", "--rev=2"], "a\n1\n")?;
    row(&["put", "b", "3"], "OK\n")?;
    row(&["get", "", "--prefix", "--keys-only"], "a\n\nb\n\n")?;
    row(&["get", "a", "c", "--order=DESCEND", "--print-value-only"], "3\n2\n")?;
    row(&["del", "b", "--prev-kv"], "1\nb\n3\n")?;
    txn(&store)?;
    lease(&store)?;
    watch(&store)?;
    row(&["compaction", "4"], "compacted revision 4\n")?;
    let compacted =
        store.etcdctl(&["get", "a", "--rev=2"]).err().context("a compacted revision is refused")?;
    ensure!(
        format!("{compacted:#}").contains("etcdserver: mvcc: required revision has been compacted"),
        "{compacted:#}"
    );
    let listed = store.etcdctl(&["member", "list"])?;
    ensure!(
        listed.lines().filter(|line| line.contains(", started, m")).count() == usize::from(members),
        "member list:\n{listed}"
    );
    let status = store.etcdctl(&["endpoint", "status"])?;
    ensure!(status.lines().filter(|line| line.contains(", true, ")).count() == 1, "one leader:\n{status}");
    Ok(())
}

fn txn(store: &Members) -> Result<()> {
    let script = "mod(\"a\") > \"0\"\n\nput chosen then\nget a\n\nput chosen else\n\n";
    let output = output_with_input(etcdctl_command(&store.endpoints, &["txn"]), script)?;
    let printed = expect_success("etcdctl txn", &output)?;
    ensure!(printed == "SUCCESS\n\nOK\n\na\n2\n", "etcdctl txn printed {printed:?}");
    Ok(())
}

fn lease(store: &Members) -> Result<()> {
    let granted = store.etcdctl(&["lease", "grant", "60"])?;
    let id = granted.split(' ').nth(1).context("lease ID in the answer")?.to_owned();
    ensure!(granted == format!("lease {id} granted with TTL(60s)\n"), "lease grant printed {granted:?}");
    store.etcdctl(&["put", "leased", "x", &format!("--lease={id}")])?;
    let alive = store.etcdctl(&["lease", "keep-alive", "--once", &id])?;
    ensure!(alive == format!("lease {id} keepalived with TTL(60)\n"), "lease keep-alive printed {alive:?}");
    let left = store.etcdctl(&["lease", "timetolive", &id, "--keys"])?;
    says(&left, "granted with TTL(60s), remaining(")?;
    says(&left, "attached keys([leased])")?;
    store.etcdctl(&["lease", "revoke", &id])?;
    ensure!(store.etcdctl(&["get", "leased"])?.is_empty(), "a revoked lease takes its keys");
    Ok(())
}

/// From a revision in the past, so that what comes does not depend on timing.
fn watch(store: &Members) -> Result<()> {
    let log = store.dir.path().join("watch.out");
    let mut command = etcdctl_command(&store.endpoints, &["watch", "a", "--rev=2", "--prev-kv"]);
    let mut watching = Process::start(&mut command, &log)?;
    watching.wait_for_log("PUT\na\n1\na\n2\n", Duration::from_secs(10))?;
    store.etcdctl(&["put", "a", "watched"])?;
    watching.wait_for_log("PUT\na\n2\na\nwatched\n", Duration::from_secs(10))
}

pub fn killing_one_of_three() -> Result<()> {
    let mut store = Members::start(3)?;
    for number in 0..30 {
        store.etcdctl(&["put", &format!("before/{number}"), "x"])?;
    }
    let victim = leader(&store)?;
    store.processes[victim].kill_nine()?;
    let mut rest: Vec<&str> = store.endpoints.split(',').collect();
    rest.remove(victim);
    let rest = rest.join(",");
    eventually("writes go on", Duration::from_secs(10), || etcdctl(&rest, &["put", "after", "y"]))?;
    let kept = etcdctl(&rest, &["get", "before/", "--prefix", "--limit=1", "--write-out=fields"])?;
    ensure!(kept.contains("\"Count\" : 30"), "acknowledged before the kill: {kept}");
    Ok(())
}

fn leader(store: &Members) -> Result<usize> {
    let status = store.etcdctl(&["endpoint", "status"])?;
    status.lines().position(|line| line.contains(", true, ")).with_context(|| format!("no leader:\n{status}"))
}

/// The store inside `balsa up`, read by the stock etcdctl with a client certificate.
pub fn etcdctl_reads_the_registry(cluster: &mut Cluster) -> Result<()> {
    let keys = stdout_of(&mut registry_command(
        cluster,
        &["get", "/registry/namespaces/", "--prefix", "--keys-only"],
    ))?;
    says(&keys, "/registry/namespaces/default")?;
    says(&keys, "/registry/namespaces/kube-system")?;
    // Older revisions are compacted once the cluster has run for ten minutes.
    let revision = kubectl(
        cluster,
        "create configmap watched --from-literal=a=b -o jsonpath={.metadata.resourceVersion}",
    )?;
    let log = cluster.scratch().join("registry-watch.out");
    let mut watching = Process::start(
        &mut registry_command(
            cluster,
            &["watch", "/registry/configmaps/default/", "--prefix", "--rev", revision.trim()],
        ),
        &log,
    )?;
    watching.wait_for_log("/registry/configmaps/default/watched", Duration::from_secs(10))?;
    kubectl(cluster, "delete configmap watched")?;
    watching.wait_for_log("DELETE\n/registry/configmaps/default/watched", Duration::from_secs(10))
}

fn registry_command(cluster: &Cluster, arguments: &[&str]) -> Command {
    let pki = cluster.data_dir().join("pki");
    let mut command = cluster.host().command("etcdctl");
    command.env("ETCDCTL_API", "3").arg("--endpoints=https://127.0.0.1:2379");
    command.arg("--cacert").arg(pki.join("etcd").join("ca.crt"));
    command
        .arg("--cert")
        .arg(pki.join("apiserver-etcd-client.crt"))
        .arg("--key")
        .arg(pki.join("apiserver-etcd-client.key"));
    command.args(arguments);
    command
}
