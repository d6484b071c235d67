//! The cost of our controllers and scheduler in a large cluster: at rest, and for one changed pod.
//!
//! The measured processes have rolled all Deployments out themselves, so their memory has aged.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_lab::usage::{cpu_seconds, resident_mib};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::hollow;
use crate::connection::{Access, Connection, Write};
use crate::objects::{self, REPLICAS};
use crate::requests::{PATIENCE, await_answer, send_all};
use crate::servers::{Program, Side, balsa, data_dir};

const NODES: usize = 1_000;
/// The pods of each namespace but `small`.
const LARGE: usize = 10_000;
/// Events are still on their way when the last pod runs.
const SETTLE: Duration = Duration::from_secs(15);
const IDLE: Duration = Duration::from_secs(30);
const CHANGES: u32 = 500;
/// The controllers must finish one change before the next, or they would handle several at once.
const CHANGE_PAUSE: Duration = Duration::from_millis(25);
const MB_PER_MIB: f64 = 1.048_576;

pub fn table(divisor: usize, runtime: &Runtime) -> Result<String> {
    let (dir, nodes) = (data_dir()?, NODES / divisor);
    let side = Side::start(Program::Balsa, dir.path(), runtime)?;
    runtime.block_on(hollow::register(&side.access, nodes))?;
    let mut controllers = balsa("controllers")?;
    controllers.arg("--use-service-account-credentials");
    let controllers = side.start_component("kube-controller-manager", controllers)?;
    let scheduler = side.start_component("kube-scheduler", balsa("scheduler")?)?;
    let cluster = Cluster { access: &side.access, pids: [controllers.pid(), scheduler.pid()] };
    let table = runtime.block_on(async {
        tokio::select! {
            Err(error) = hollow::stay_alive(&side.access, nodes) => Err(error),
            table = cluster.measure(nodes, LARGE / divisor) => table,
        }
    });
    table.with_context(|| format!("{}\n{}", controllers.log_tail(10), scheduler.log_tail(10)))
}

struct Cluster<'a> {
    access: &'a Access,
    /// The controllers and the scheduler.
    pids: [u32; 2],
}

impl Cluster<'_> {
    async fn measure(&self, nodes: usize, large: usize) -> Result<String> {
        let started = Instant::now();
        let pods = self
            .roll_out(&[
                ("large", large),
                ("second", large),
                ("third", large - REPLICAS),
                ("small", REPLICAS),
            ])
            .await?;
        let rollout = started.elapsed().as_secs();
        tokio::time::sleep(SETTLE).await;
        let before = self.cpu_seconds();
        tokio::time::sleep(IDLE).await;
        let idle = (self.cpu_seconds() - before) / IDLE.as_secs_f64();
        let [controllers, scheduler] = self.pids.map(|pid| resident_mib(pid) * MB_PER_MIB);
        ensure!(controllers > 0.0 && scheduler > 0.0, "a measured process has ended");
        let (in_large, in_small) =
            (self.ms_per_change("large", idle).await?, self.ms_per_change("small", idle).await?);
        Ok(format!(
            "Each Deployment has {REPLICAS} pods, a Service and a disruption budget, and each namespace a quota. The nodes renew their\n\
             leases every 10 s, also at rest.\n\n\
             | controllers and scheduler together, {nodes} nodes, {pods} pods | Balsa | aim |\n|---|---|---|\n\
             | from the first Deployment until all are available, s | {rollout} | |\n\
             | memory after that, MB | {:.0} (controllers {controllers:.0}, scheduler {scheduler:.0}) | < 400 |\n\
             | CPU at rest, % of a core | {:.1} | < 5 |\n\
             | CPU for one pod's changed readiness in a namespace of {REPLICAS} pods, ms | {in_small:.2} | |\n\
             | the same in a namespace of {large} pods, ms | {in_large:.2} | the same: no scan |\n",
            controllers + scheduler,
            idle * 100.0,
        ))
    }

    /// Returns the number of pods.
    async fn roll_out(&self, namespaces: &[(&str, usize)]) -> Result<usize> {
        for (name, pods) in namespaces {
            send_all(self.access, [objects::namespace(name)]).await?;
            send_all(self.access, (0..pods / REPLICAS).flat_map(|number| objects::application(name, number)))
                .await?;
        }
        let pods = namespaces.iter().map(|(_, pods)| pods).sum();
        let starting = tokio::time::timeout(PATIENCE, hollow::start_pods(self.access, pods as u32));
        starting.await.context("wait for all pods to be bound")??;
        let are_available = |list: &Value| {
            list["items"]
                .as_array()
                .into_iter()
                .flatten()
                .all(|item| item["status"]["availableReplicas"] == REPLICAS)
        };
        await_answer(self.access, "/apis/apps/v1/deployments", are_available).await?;
        let spec = json!({ "hard": { "pods": "20k", "requests.cpu": "2k" } });
        let quota = json!({ "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "all" }, "spec": spec });
        let create = |(name, _): &(&str, usize)| {
            Write::create(format!("/api/v1/namespaces/{name}/resourcequotas"), &quota)
        };
        send_all(self.access, namespaces.iter().map(create)).await?;
        Ok(pods)
    }

    /// Turns one pod's readiness off and on. The result leaves out `idle`, the share of a core that is used anyway.
    async fn ms_per_change(&self, namespace: &str, idle: f64) -> Result<f64> {
        let mut connection = Connection::open(self.access).await?;
        let list = connection.get(&format!("/api/v1/namespaces/{namespace}/pods?limit=1")).await?;
        let (started, before) = (Instant::now(), self.cpu_seconds());
        for change in 0..CHANGES {
            let status = json!({ "conditions": objects::conditions(change % 2 == 1) });
            objects::status_patch(&list["items"][0], &status).send(&mut connection).await?;
            tokio::time::sleep(CHANGE_PAUSE).await;
        }
        Ok((self.cpu_seconds() - before - idle * started.elapsed().as_secs_f64()) * 1e3 / f64::from(CHANGES))
    }

    fn cpu_seconds(&self) -> f64 {
        self.pids.into_iter().map(cpu_seconds).sum()
    }
}
