//! Chaos experiments on several machines. The scripts of `chaos/` run on m1, beside the pod `web` that most faults strike.

use anyhow::{Result, ensure};

use crate::dual_stack::machine;
use crate::harness::{self, Machine, Site, says, stdout_of, until};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

#[test]
fn faults_are_measured_in_a_pod_and_leave_nothing() -> Result<()> {
    harness::run(|site| {
        let (m1, _w1) = cluster(site)?;
        ["network", "containers", "endings"].into_iter().try_for_each(|name| script(&m1, name))
    })
}

#[test]
fn runs_are_admitted_and_judged() -> Result<()> {
    harness::run(|site| {
        let (m1, _w1) = cluster(site)?;
        ["rights", "verdicts", "etcd"].into_iter().try_for_each(|name| script(&m1, name))
    })
}

#[test]
fn one_client_of_the_api_is_struck() -> Result<()> {
    harness::run(|site| script(&cluster(site)?.0, "clients"))
}

#[test]
fn faults_end_without_the_control_plane() -> Result<()> {
    harness::run(|site| {
        let (m1, w1) = cluster(site)?;
        let w1_is_clean = || {
            until("w1 is clean", || {
                w1.sh("! pgrep -x balsa-fault && test -z \"$(ls /var/lib/balsa/node/faults)\"")
            })
        };
        // The store, the API server, the controller and m1's node die at once.
        shell(
            &m1,
            "begin '{for: 15s, partition: {names: [client]}}, {for: 1h, pause: {names: [web]}}, {for: 1h, delay: {names: [web], latency: 1s}}'",
        )?;
        m1.kill()?;
        shell(&m1, "is_clean")?;
        w1_is_clean()?;
        m1.start("up")?;
        shell(&m1, "verdict 2 'the node restarted'; says hello fetch")?;

        // The holders die too, so the next start must undo their faults.
        shell(
            &m1,
            "begin '{for: 1h, pause: {names: [web]}}, {for: 1h, partition: {names: [web]}}'; kill -STOP $(</var/lib/balsa/balsa.pid); kill -KILL $(holders)",
        )?;
        m1.kill()?;
        shell(&m1, "says 'NFQUEUE.*(FROZEN|frozen 1)' traces")?;
        m1.start("up")?;
        shell(&m1, "is_clean; verdict 2 'the node restarted'")
    })
}

#[test]
fn chaos_is_off_until_it_is_enabled() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let run = format!(
            "chaos run {ROOT}/examples/chaos/hello.yaml --dry-run --kubeconfig=/var/lib/balsa/kubeconfig"
        );
        says(&m1.balsa_fails(&run)?, "balsa config set enable-chaos=true")?;
        m1.balsa("config set enable-chaos=true")?;
        until("the kinds are served", || says(&m1.balsa_fails(&run)?, "has not opted in"))?;
        m1.kubectl("label namespace default chaos.balsa.local/allow=true")?;
        m1.run_hello()?;
        says(&m1.balsa(&run)?, "at 12s: kill hello-")
    })
}

#[test]
fn three_bugs_of_an_operator_are_found_and_a_correct_one_passes() -> Result<()> {
    harness::run(|site| script(&cluster(site)?.0, "operator"))
}

#[test]
fn faults_of_machines_are_measured_and_leave_nothing() -> Result<()> {
    harness::run(|site| {
        let (m1, w1) = cluster(site)?;
        let m2 = machine(site, "m2", 3)?;
        m2.start(&m1.join_line("--control-plane")?)?;
        let s1 = machine(site, "s1", 4)?;
        s1.start(&m1.join_line("--store-only")?)?;
        of_cluster(&m1, r#". "$ROOT/tests/machines/chaos/machines.sh""#)?;
        // The fault has stopped the holder's parent, so its guard must undo it.
        of_cluster(&m1, "manifest '{for: 1h, pause: {target: w1}}' | kubectl create -f -")?;
        until("w1 is paused", || w1.sh("pgrep -r T -F /var/lib/balsa/balsa.pid"))?;
        shell(&w1, "kill -KILL $(holders)")?;
        of_cluster(&m1, "verdict 2 'killed by signal'")?;
        [m1, m2, s1, w1].iter().try_for_each(has_no_fault)
    })
}

#[test]
fn the_live_store_is_judged_under_faults() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--enable-chaos")?;
        let (m2, s1) = (site.join("m2", &m1, "--control-plane")?, site.join("s1", &m1, "--store-only")?);
        // Deleting the check's keys makes the store look as if it had lost writes.
        of_cluster(
            &m1,
            "begin '{for: 5m, delay: {target: s1, latency: 1ms}}' 'expect: [{storeConsistency: {}}]'; store del --prefix /balsa-chaos/; balsa chaos stop test",
        )?;
        of_cluster(
            &m1,
            "verdict 1 'no_write_lost: VIOLATED.*report are in ([-/a-z0-9]+)'; test -s ${BASH_REMATCH[1]}/report.html; kubectl delete $kind test",
        )?;
        let holds = "OK.*linearizable: holds.*lock_fenced: holds.*no_write_lost: holds.*serial_by_revision: holds.*watch_reliable: holds";
        of_cluster(&m1, &format!(r#"says '{holds}' balsa chaos run "$ROOT/examples/chaos/store.yaml""#))?;

        // This kills the majority, every API server, the controller and the check's parent, in the middle of a delay.
        of_cluster(
            &m1,
            "manifest '{for: 20s, delay: {target: s1, latency: 10ms}}, {at: 5s, kill: {target: \"m1,m2\", allowQuorumLoss: true, allowNoRestart: true}}' 'expect: [{store-consistency: {}}]' | kubectl create -f -",
        )?;
        until("both are dead", || {
            ensure!(!m1.is_running() && !m2.is_running(), "one runs");
            Ok(())
        })?;
        m2.spawn("up")?;
        m1.start("up")?;
        of_cluster(&m1, &format!("verdict 0 '{holds}'; verdict 0 '4 processes killed'"))?;

        let (s2, s3) = (site.join("s2", &m1, "--store-only")?, site.join("s3", &m1, "--witness")?);
        let shapes =
            ["one_way", "deaf", "ring", "bridge", "port_refused", "port_dropped"].into_iter().enumerate();
        let faults = shapes.map(|(turn, shape)| {
            format!("{{at: {}s, for: 3s, partition: {{target: follower, shape: {shape}}}}}, ", 3 * turn)
        });
        of_cluster(
            &m1,
            &format!(
                "says '{holds}' run '{}' 'expect: [{{storeConsistency: {{}}}}]'",
                String::from_iter(faults)
            ),
        )?;
        shell(&m1, "says '^$' store get --prefix /balsa-chaos")?;
        [m1, m2, s1, s2, s3].iter().try_for_each(has_no_fault)
    })
}

#[test]
fn a_component_with_its_own_process_is_struck_alone() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--enable-chaos --only store,apiserver,keeper")?;
        let scheduler = m1.start_beside(harness::program()?, "up --only scheduler")?;
        let fault = "{kill: {target: m1/scheduler, allowQuorumLoss: true, allowNoRestart: true}}";
        of_cluster(
            &m1,
            &format!(
                "eventually 0 '1 processes killed.*ran scheduler[^,]' run '{fault}'; exits 2 'runs no scheduler' run '{fault}'"
            ),
        )?;
        ensure!(m1.is_running() && !scheduler.is_alive(), "another process was killed");
        Ok(())
    })
}

fn has_no_fault(machine: &Machine) -> Result<()> {
    shell(machine, "eventually 0 '^$' machine_traces")
}

fn of_cluster(machine: &Machine, text: &str) -> Result<()> {
    shell(machine, &format!("kind=ClusterExperiment; {text}"))
}

fn cluster(site: &Site) -> Result<(Machine, Machine)> {
    let (m1, w1) = (machine(site, "m1", 1)?, machine(site, "w1", 2)?);
    m1.start("up --enable-chaos --cluster-cidr 10.244.0.0/16,fd00:10:244::/56")?;
    w1.start(&m1.join_line("")?)?;
    script(&m1, "setup").map(|()| (m1, w1))
}

fn script(machine: &Machine, name: &str) -> Result<()> {
    shell(machine, &format!(". \"$ROOT/tests/machines/chaos/{name}.sh\""))
}

fn shell(machine: &Machine, text: &str) -> Result<()> {
    let path = format!("{}:{}", harness::program()?.with_file_name("").display(), std::env::var("PATH")?);
    let text = format!(r#". "$ROOT/tests/assertions.sh"; . "$ROOT/tests/machines/chaos/prelude.sh"; {text}"#);
    let mut bash = machine.command_within(3 * harness::PATIENCE, "bash")?;
    stdout_of(bash.args(["-c", &text]).env("PATH", path).env("ROOT", ROOT)).map(drop)
}
