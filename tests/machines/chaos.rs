//! Chaos experiments on two machines. The scripts of `chaos/` run on m1, beside the pod `web` that most faults strike.

use anyhow::Result;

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
