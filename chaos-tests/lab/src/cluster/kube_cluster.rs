//! A cluster on machines of the lab: made, waited for, struck, healed, taken away.
//!
//! All that a fault changes lives in its machines, so dropping it, also while a panic unwinds, undoes every fault and ends
//! every process. [`KubeCluster::leave`] is the way to let it go on instead.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use tonic::transport::ClientTlsConfig;

use super::init::BALSA_DIR;
use super::life::Life;
use super::machine::Machine;
use super::store_disk::StoreDisk;
use super::unit::{Unit, units};
use super::{entrances, flags, install, pki};
use crate::faults::{self, Arena, Struck};
use crate::scenario::Disk;
use crate::single_node::make_busybox_image;
use crate::topology::{MachinePlan, Role, Topology};
use crate::{Gateway, Host, Network, Target, binary, eventually};

/// How a cluster is to be, and where it keeps its files.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setup {
    pub topology: Topology,
    /// The machines' data goes below it.
    pub data: PathBuf,
    /// Logs, `kubeconfig` and `balsactl.env`.
    pub folder: PathBuf,
    /// What members of the store keep their data on.
    pub disk: Disk,
    /// And what they run; all else is Balsa.
    pub store: Target,
    /// Archives that nodes import at start, beside busybox.
    #[serde(default)]
    pub images: Vec<PathBuf>,
}

impl Setup {
    /// A machine's `/var/lib/balsa`, as the lab sees it.
    pub(super) fn balsa_dir(&self, plan: &MachinePlan) -> PathBuf {
        self.data.join(&plan.name).join(BALSA_DIR)
    }

    /// The folder with the CAs and their keys.
    pub(super) fn founders_pki(&self) -> PathBuf {
        self.balsa_dir(&self.topology.machines()[self.topology.founder()]).join("pki")
    }

    pub(super) fn log_of(&self, unit_name: &str) -> PathBuf {
        self.folder.join(format!("{}.log", unit_name.replace('/', "-")))
    }
}

/// Stock programs that take the place of our API server, controllers or scheduler, with the same flags.
pub type StockParts = BTreeMap<Role, PathBuf>;

/// Where commands that use the cluster run.
pub(super) enum Door {
    /// On a host of the cluster's network.
    Clients(Host),
    /// On this machine, which has a cable to that network.
    Uplink,
}

/// Machines and units are in the order of the plan.
pub(super) struct Running {
    pub machines: Vec<Machine>,
    pub units: Vec<Unit>,
    pub struck: Struck,
}

pub struct KubeCluster {
    // Dropped in this order: the lab's own clients, machines with their processes, the clients' host, then the bridge.
    gateway: Gateway,
    machines: Vec<Machine>,
    door: Door,
    _network: Network,
    setup: Setup,
    stock: StockParts,
    plans: Vec<MachinePlan>,
    units: Vec<Unit>,
    store_client: ClientTlsConfig,
    pub(super) struck: Struck,
}

impl KubeCluster {
    /// Makes machines, joins them, and starts all parts, some of which may not serve yet.
    pub fn start(setup: Setup, network: Network) -> Result<Self> {
        Self::start_mixed(setup, network, StockParts::new())
    }

    /// The same with some stock parts.
    pub fn start_mixed(setup: Setup, network: Network, stock: StockParts) -> Result<Self> {
        let clients = network.clients_host()?;
        Self::start_behind(setup, network, Door::Clients(clients), stock)
    }

    pub(super) fn start_behind(
        setup: Setup,
        network: Network,
        door: Door,
        stock: StockParts,
    ) -> Result<Self> {
        setup.topology.check()?;
        let plans = setup.topology.machines();
        let make = |plan: &MachinePlan| {
            make_machine(&setup, &network, plan).with_context(|| format!("make {}", plan.name))
        };
        let mut machines = plans.iter().map(make).collect::<Result<Vec<_>>>()?;
        let started = install::install(&setup, &mut machines)?;
        entrances::write(&setup)?;
        let running = Running { machines, units: units(&plans), struck: Struck::default() };
        let mut cluster = Self::take_over(setup, network, door, running)?;
        cluster.stock = stock;
        cluster.continue_from(started)?;
        let late = cluster.stock_clients_to_start();
        for unit in 0..cluster.units.len() {
            if cluster.units[unit].life.is_none() && !late.contains(&unit) {
                cluster.start_unit(unit)?;
            }
        }
        Ok(cluster)
    }

    /// Keeps the processes of the installation as units, or ends them and empties the store.
    fn continue_from(&mut self, mut started: install::Started) -> Result<()> {
        if !self.needs_new_store() {
            for unit in &mut self.units {
                unit.life = started.remove(&(unit.machine, unit.role));
            }
            return Ok(());
        }
        started.values().try_for_each(Life::kill)?;
        for member in self.units.iter().filter(|unit| unit.role == Role::Store) {
            let data = self.store_data_of(member.machine);
            std::fs::remove_dir_all(&data).with_context(|| format!("remove {}", data.display()))?;
        }
        Ok(())
    }

    /// A stock etcd cannot read our members' files, a stock apiserver must create stock's roles, and a store alone
    /// starts without keys. The machines then keep their certificates and settings, but have no records.
    fn needs_new_store(&self) -> bool {
        self.setup.store != Target::Balsa
            || self.stock.contains_key(&Role::Apiserver)
            || !self.setup.topology.has_kubernetes()
    }

    /// A stock component exits if the API is not ready, and no kubelet restarts it here. So `wait_ready` starts these.
    fn stock_clients_to_start(&self) -> Vec<usize> {
        let waits = |unit: &Unit| {
            unit.life.is_none() && unit.role != Role::Apiserver && self.stock.contains_key(&unit.role)
        };
        (0..self.units.len()).filter(|unit| waits(&self.units[*unit])).collect()
    }

    /// With what runs already, because an earlier process has left it running.
    pub(super) fn take_over(setup: Setup, network: Network, door: Door, running: Running) -> Result<Self> {
        let Running { machines, units, struck } = running;
        let store_client = pki::store_client(&setup)?;
        let gateway = match &door {
            Door::Clients(host) => Gateway::on(host)?,
            Door::Uplink => Gateway::here()?,
        };
        let plans = setup.topology.machines();
        Ok(Self {
            gateway,
            machines,
            door,
            _network: network,
            setup,
            stock: StockParts::new(),
            plans,
            units,
            store_client,
            struck,
        })
    }

    /// Ends this handle and leaves the cluster running.
    pub(super) fn leave(self) {
        std::mem::forget(self);
    }

    /// The folder of each node's container runtime.
    pub fn runtime_folders(&self) -> impl Iterator<Item = PathBuf> {
        let nodes = self.plans.iter().filter(|plan| plan.roles.contains(&Role::Nodeagent));
        nodes.map(|plan| self.setup.balsa_dir(plan).join("node/runtime"))
    }

    /// The member's files. The folder above them may be the mount point of its disk.
    pub(super) fn store_data_of(&self, machine: usize) -> PathBuf {
        self.setup.balsa_dir(&self.plans[machine]).join("store/member")
    }

    /// What the lab's own clients show to members of the store.
    pub(super) fn store_client(&self) -> &ClientTlsConfig {
        &self.store_client
    }

    pub(super) fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    pub fn setup(&self) -> &Setup {
        &self.setup
    }

    pub fn units(&self) -> &[Unit] {
        &self.units
    }

    pub(super) fn unit_mut(&mut self, number: usize) -> &mut Unit {
        &mut self.units[number]
    }

    pub fn machines(&self) -> &[Machine] {
        &self.machines
    }

    pub fn plans(&self) -> &[MachinePlan] {
        &self.plans
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.setup.folder.join("kubeconfig")
    }

    /// Where the lab's own clients run; a cluster of `./dev lab` has none.
    pub fn clients_host(&self) -> Option<&Host> {
        match &self.door {
            Door::Clients(host) => Some(host),
            Door::Uplink => None,
        }
    }

    pub(super) fn door(&self) -> &Door {
        &self.door
    }

    pub fn log_of(&self, unit: &Unit) -> PathBuf {
        self.setup.log_of(&unit.name)
    }

    pub fn start_unit(&mut self, number: usize) -> Result<()> {
        let unit = &self.units[number];
        ensure!(unit.life.is_none(), "{} runs already", unit.name);
        let (program, arguments) = self.command_line(unit)?;
        let log = self.log_of(unit);
        let life = self.machines[unit.machine].start(&program, &arguments, &log)?;
        let unit = &mut self.units[number];
        (unit.life, unit.paused, unit.clock) = (Some(life), false, None);
        Ok(())
    }

    fn command_line(&self, unit: &Unit) -> Result<(PathBuf, Vec<String>)> {
        let topology = &self.setup.topology;
        let stock = match (unit.role, &self.setup.store) {
            (Role::Balancer, _) => return Ok((program("lab")?, flags::balancer(topology))),
            (Role::Store, Target::Etcd(etcd)) => Some(etcd),
            (role, _) => self.stock.get(&role),
        };
        let mut arguments = flags::only(unit.role);
        if unit.role == Role::Store && (unit.joins || self.needs_new_store()) {
            arguments.extend(flags::initial_cluster(topology, if unit.joins { "existing" } else { "new" }));
        }
        let Some(stock) = stock else { return Ok((program("balsa")?, arguments)) };
        arguments.push(format!("--print-flags={}", unit.role.name()));
        let printed = install::balsa(&self.machines[unit.machine], &arguments)?;
        Ok((absolute(stock)?, printed.lines().map(str::to_owned).collect()))
    }

    /// SIGKILL; nothing to do for one that does not run.
    pub fn kill_unit(&mut self, number: usize) -> Result<()> {
        let unit = &mut self.units[number];
        if let Some(life) = unit.life.take() {
            life.kill().with_context(|| format!("kill {}", unit.name))?;
            unit.paused = false;
        }
        Ok(())
    }

    pub fn pause_unit(&mut self, number: usize) -> Result<()> {
        self.signal(number, Signal::SIGSTOP, true)
    }

    pub fn resume_unit(&mut self, number: usize) -> Result<()> {
        self.signal(number, Signal::SIGCONT, false)
    }

    fn signal(&mut self, number: usize, signal: Signal, paused: bool) -> Result<()> {
        let unit = &mut self.units[number];
        if let Some(life) = unit.life {
            life.signal(signal)?;
            unit.paused = paused;
        }
        Ok(())
    }

    /// All processes of the machine end at once, containers too.
    pub fn power_off(&mut self, machine: usize) -> Result<()> {
        self.machines[machine].power_off()?;
        for unit in self.units.iter_mut().filter(|unit| unit.machine == machine) {
            if let Some(life) = unit.life.take() {
                life.reap();
            }
            unit.paused = false;
        }
        Ok(())
    }

    /// Boots a machine that has no power; nothing to do for one that has.
    pub(super) fn switch_on(&mut self, machine: usize) -> Result<()> {
        let data = self.setup.data.join(&self.plans[machine].name);
        match self.machines[machine].power() {
            None => self.machines[machine].switch_on(&data),
            Some(_) => Ok(()),
        }
    }

    /// A program beside the cluster's parts, which ends with its machine.
    pub(super) fn start_beside(
        &mut self,
        machine: usize,
        program: &Path,
        arguments: &[String],
    ) -> Result<Life> {
        let log = self.setup.folder.join(format!("{}-beside.log", self.plans[machine].name));
        self.machines[machine].start(program, arguments, &log)
    }

    /// Undoes all faults, and starts what ended by itself.
    pub fn heal(&mut self) -> Result<()> {
        let healed = faults::heal(self);
        let stopped = (0..self.units.len()).filter(|&unit| self.units[unit].life.is_none());
        let started = stopped.collect::<Vec<_>>().into_iter().try_for_each(|unit| self.start(unit));
        healed.and(started)
    }

    /// Units that ended although nothing stopped them, and their last words.
    pub fn deaths(&mut self) -> Vec<(usize, String)> {
        let mut deaths = Vec::new();
        for number in 0..self.units.len() {
            if self.units[number].life.is_some_and(|life| !life.is_alive()) {
                let log = tail(&self.log_of(&self.units[number]), 12);
                let unit = &mut self.units[number];
                if let Some(life) = unit.life.take() {
                    life.reap();
                }
                let text = format!("{} ended by itself; its last lines:\n{log}", unit.name);
                deaths.push((number, text));
            }
        }
        deaths
    }

    /// The machine whose member says of itself that it leads.
    pub fn store_leader(&self) -> Result<usize> {
        let leader = self.membership().leader(Duration::ZERO)?;
        Ok(self.units[leader].machine)
    }

    /// Waits until the store has a leader, the API is ready and every worker is.
    pub fn wait_ready(&mut self, timeout: Duration) -> Result<()> {
        self.wait_for("the store has a leader", timeout, |cluster| cluster.store_leader().map(drop))?;
        if !self.setup.topology.has_kubernetes() {
            return Ok(());
        }
        self.wait_for("the API is ready", timeout, |cluster| {
            cluster.kubectl_ok(&["get", "--raw", "/readyz"]).map(drop)
        })?;
        if self.stock.contains_key(&Role::Apiserver) {
            self.apply(include_str!("../../../../examples/stock-apiserver.yaml"))?;
            // An installer gives the API server this right, for logs and exec.
            let (role, user) =
                ("--clusterrole=system:kubelet-api-admin", "--user=kube-apiserver-kubelet-client");
            self.kubectl_ok(&["create", "clusterrolebinding", "kubelet-client", role, user])?;
        }
        self.stock_clients_to_start().into_iter().try_for_each(|unit| self.start_unit(unit))?;
        self.wait_for("the nodes are ready", timeout, Self::check_nodes)
    }

    fn check_nodes(&self) -> Result<()> {
        let path = "-o=jsonpath={.items[*].status.conditions[?(@.type=='Ready')].status}";
        let ready = self.kubectl_ok(&["get", "nodes", path])?;
        let count = ready.split_whitespace().filter(|status| *status == "True").count();
        let workers = usize::from(self.setup.topology.workers);
        ensure!(count == workers, "{count} of {workers} nodes are ready");
        Ok(())
    }

    /// A part that ends meanwhile, for want of containerd for example, is an error with its last words.
    fn wait_for(&mut self, what: &str, timeout: Duration, look: impl Fn(&Self) -> Result<()>) -> Result<()> {
        let died = eventually(what, timeout, || match self.deaths().pop() {
            Some((_, text)) => Ok(Some(text)),
            None => look(self).map(|()| None),
        })?;
        match died {
            Some(text) => bail!("{what}: {text}"),
            None => Ok(()),
        }
    }
}

/// Boots a machine with its routes, images and disk.
fn make_machine(setup: &Setup, network: &Network, plan: &MachinePlan) -> Result<Machine> {
    let balsa_dir = setup.balsa_dir(plan);
    if plan.roles.contains(&Role::Nodeagent) {
        let images = balsa_dir.join("node/runtime/images");
        make_busybox_image(&images)?;
        for archive in &setup.images {
            let name = archive.file_name().context("an archive of images has a name")?;
            symlink(archive, images.join(name)).context("give a node its images")?;
        }
    }
    let host = network.host(&plan.name, plan.number)?;
    host.route_everything_out()?;
    // An API server calls webhooks and aggregated servers in pods, but no node agent runs beside it.
    let workers = setup.topology.addresses_of(Role::Nodeagent);
    if let Some(worker) = workers.first().filter(|_| plan.roles.contains(&Role::Apiserver)) {
        host.route_through(flags::SERVICE_RANGE, *worker)?;
        host.route_through(flags::POD_RANGE, *worker)?;
    }
    let forgetful = setup.disk.forgetful().filter(|_| plan.roles.contains(&Role::Store));
    let mount = |metadata| StoreDisk::mount(&host, &balsa_dir.join("store"), metadata);
    let disk = forgetful.map(mount).transpose()?;
    let mut machine = Machine::new(plan.name.clone(), host, disk, None);
    machine.switch_on(&setup.data.join(&plan.name))?;
    Ok(machine)
}

/// The path by which a machine finds a program of this project.
pub(super) fn program(name: &str) -> Result<PathBuf> {
    absolute(&binary(name)?)
}

fn tail(log: &Path, lines: usize) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let skip = text.lines().count().saturating_sub(lines);
    text.lines().skip(skip).collect::<Vec<_>>().join("\n")
}

/// A machine has another working folder. A bare name is looked for on the path, there as here.
fn absolute(program: &Path) -> Result<PathBuf> {
    if program.components().count() == 1 {
        return Ok(program.to_owned());
    }
    program.canonicalize().with_context(|| format!("find {}", program.display()))
}
