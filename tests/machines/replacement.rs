//! Three control planes and two workers. Each in turn loses its power for good and is replaced, while clients go on.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::haproxy::Haproxy;
use crate::harness::{self, Machine, Site, longest_gap, timed, until};

const JOIN_LIMIT: Duration = Duration::from_secs(10);
const GAP_LIMIT: Duration = Duration::from_secs(5);
/// A connection to a pod without power gets no answer, so the client gives up and makes another.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
const HELLO_PORT: u16 = 30080;
const CONTROL_PLANE: &str = "--control-plane";
const WORKER: &str = "";

struct Cluster<'a> {
    site: &'a Site,
    balancer: Haproxy,
    /// The three control planes come first.
    machines: Vec<Machine>,
}

#[test]
fn each_of_five_machines_is_replaced_while_clients_go_on() -> Result<()> {
    harness::run(|site| {
        let spares = [site.machine("m4")?, site.machine("m5")?, site.machine("m6")?];
        let mut cluster = Cluster::form(site, &spares)?;
        cluster.spread_hello()?;

        let before = cluster.workers_state()?;
        for (index, spare) in spares.into_iter().enumerate() {
            cluster.replace(index, spare, CONTROL_PLANE)?;
        }
        // Every apiserver that the workers knew when they joined is gone now.
        cluster.wait_for_heartbeats()?;
        let after = cluster.workers_state()?;
        ensure!(after.is_superset(&before), "the workers were disturbed: {before:#?} became {after:#?}");

        cluster.replace(3, site.machine("w3")?, WORKER)?;
        // A successor may also take the old name.
        cluster.replace(4, site.machine("w2")?, WORKER)?;
        let nodes = until("the nodes are listed", || {
            cluster.balancer.kubectl("get nodes -o=jsonpath={.items[*].metadata.name}")
        })?;
        ensure!(nodes == "m4 m5 m6 w2 w3", "{nodes}");
        cluster.wait_for_answers_of_all_pods()
    })
}

impl<'a> Cluster<'a> {
    /// The balancer knows the spare control planes from the start.
    fn form(site: &'a Site, spares: &[Machine]) -> Result<Self> {
        let mut machines = vec![site.up("m1", "")?];
        for (name, role) in [("m2", CONTROL_PLANE), ("m3", CONTROL_PLANE), ("w1", WORKER), ("w2", WORKER)] {
            let machine = site.machine(name)?;
            join(&machine, &machines[0], role)?;
            machines.push(machine);
        }
        machines[0].wait_for_nodes(&["m1", "m2", "m3", "w1", "w2"])?;
        let servers: Vec<_> = machines[..3].iter().chain(spares).map(Machine::address).collect();
        Ok(Self { site, balancer: Haproxy::start(site, &machines[0], &servers)?, machines })
    }

    fn spread_hello(&self) -> Result<()> {
        let m1 = &self.machines[0];
        until("no node has a taint", || {
            let taints = m1.kubectl("get nodes -o=jsonpath={.items[*].spec.taints[*].key}")?;
            ensure!(taints.is_empty(), "{taints}");
            Ok(())
        })?;
        m1.run_hello()?;
        until("hello is scaled", || m1.kubectl("scale deployment/hello --replicas=5"))?;
        self.wait_for_answers_of_all_pods()?;
        for machine in &self.machines {
            ensure!(!machine.containers()?.is_empty(), "{} got no pod", machine.name());
        }
        Ok(())
    }

    fn replace(&mut self, index: usize, successor: Machine, role: &str) -> Result<()> {
        let (victim, survivor) = (&self.machines[index], &self.machines[(index + 1) % 3]);
        let name = victim.name();
        let disturb = || {
            victim.power_off()?;
            until("the machine is removed", || survivor.balsa(&format!("node remove {name}")))?;
            join(&successor, survivor, role)
        };
        let object = self.site.scratch().join("write.json");
        std::fs::write(
            &object,
            r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"write-"}}"#,
        )?;
        let write = format!(
            "--request-timeout=2s create --raw /api/v1/namespaces/default/configmaps -f {}",
            object.display()
        );
        let disturb_service = || {
            let gap = longest_gap(|| self.greeting(survivor), disturb)?;
            timed(&format!("the service's longest gap without {name}"), gap, GAP_LIMIT)
        };
        let gap = longest_gap(|| self.balancer.kubectl(&write), disturb_service)?;
        timed(&format!("kubectl's longest gap without {name}"), gap, GAP_LIMIT)?;
        self.machines[index] = successor;
        self.wait_for_answers_of_all_pods()
            .with_context(|| format!("after the replacement of machine {index}"))
    }

    /// The workers' containers, and the times since which they are Ready.
    fn workers_state(&self) -> Result<BTreeSet<String>> {
        let mut state = BTreeSet::new();
        for worker in &self.machines[3..] {
            let since = "{.metadata.name}@{.status.conditions[?(@.type=='Ready')].lastTransitionTime}";
            let line = format!("get node {} -o=jsonpath={since}", worker.name());
            state.insert(until("the node is read", || self.balancer.kubectl(&line))?);
            state.extend(worker.containers()?);
        }
        Ok(state)
    }

    fn wait_for_heartbeats(&self) -> Result<()> {
        let read = || {
            self.balancer
                .kubectl("get leases -n kube-node-lease w1 w2 -o=jsonpath={.items[*].spec.renewTime}")
        };
        let before = until("the leases are read", read)?;
        until("both workers renew their leases", || {
            let now = read()?;
            ensure!(now.split(' ').all(|time| !before.contains(time)), "{before} became {now}");
            Ok(())
        })
    }

    /// Five pods must answer through the node port of each machine.
    fn wait_for_answers_of_all_pods(&self) -> Result<()> {
        for machine in &self.machines {
            let mut greetings = BTreeSet::new();
            until(&format!("five pods answer through {}", machine.name()), || {
                for _ in 0..20 {
                    greetings.insert(self.greeting(machine)?);
                }
                ensure!(greetings.len() == 5, "{greetings:?}");
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Asks the service from outside the cluster. The answer names the pod.
    fn greeting(&self, through: &Machine) -> Result<String> {
        let address = (through.address(), HELLO_PORT).into();
        let mut stream =
            self.site.clients().run_inside(|| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT))??;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let greeting = response.lines().find(|line| line.starts_with("hello from balsa"));
        greeting.map(str::to_owned).with_context(|| format!("no greeting in {response:?}"))
    }
}

fn join(machine: &Machine, through: &Machine, role: &str) -> Result<()> {
    let line = through.join_line(role)?;
    let started = Instant::now();
    machine.start(&line)?;
    timed(&format!("the join of {}", machine.name()), started.elapsed(), JOIN_LIMIT)
}
