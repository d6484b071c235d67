//! Takes a machine out of its cluster. An interrupted removal can be repeated.
//!
//! The member goes first: a machine stops when it loses its rights, and of two members the other could then remove nothing.
//! The Node goes last, when its agent can no longer register it again.

use std::time::Duration;

use anyhow::{Context, Result};
use balsa_client::{Client, DeleteOptions, ListOptions, ObjectKey, Resource};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use tokio::net::TcpStream;

use super::{drain, removable};
use crate::cluster::machines::{Admin, Role, StoreClient};
use crate::cluster::operation_lock::ClusterLock;
use crate::cluster::settings::KUBELET_PORT;
use crate::cluster::status::facts::{Facts, Health, Machine};
use crate::cluster::status::survey::{self, PATIENCE, within};
use crate::host::retry::retry;

/// Each step outlasts an election and the move to another apiserver.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// The apiservers need a moment to get past a member that has just died, so a survey that fails is repeated.
const SECOND_LOOKS: usize = 5;

pub async fn run(admin: &Admin, name: &str, drain: Option<&drain::Options>) -> Result<()> {
    ClusterLock::hold(&admin.store, &format!("balsa node remove {name}"), async |lock| {
        let mut facts = check(admin, name).await?;
        if let Some((machine, options)) = facts.machine(name).zip(drain)
            && can_drain(&facts, machine).await
        {
            let drained = drain::run(&admin.api, name, options).await;
            drained.with_context(|| format!("{name} is not removed (--no-drain skips the evictions)"))?;
            facts = check(admin, name).await?;
        }
        lock.confirm().await?;
        remove(admin, &facts, name).await.context("the removal is incomplete, so repeat the command")?;
        advise(&facts, name);
        Ok(())
    })
    .await
}

async fn check(admin: &Admin, name: &str) -> Result<Facts> {
    let mut facts = survey::collect(&admin.layout, PATIENCE).await?;
    for _ in 0..SECOND_LOOKS {
        if !facts.is_complete
            || facts.lacks_majority()
            || !facts.machines.iter().any(|machine| machine.serves_api)
        {
            tokio::time::sleep(Duration::from_secs(1)).await;
            facts = survey::collect(&admin.layout, PATIENCE).await?;
        }
    }
    removable::check(&facts, name)?;
    Ok(facts)
}

/// Pods on a dead machine never finish terminating, and its Node stays Ready for most of a minute.
async fn can_drain(facts: &Facts, machine: &Machine) -> bool {
    let (Some(address), Some(node)) = (machine.address, &machine.node) else { return false };
    let is_down = facts.member(&machine.name).is_some_and(|member| member.health == Health::Down);
    let answers = node.is_ready
        && !is_down
        && within(PATIENCE, TcpStream::connect((address, KUBELET_PORT))).await.is_ok();
    if !answers {
        println!(
            "{} is down, so it is not drained; its pods are replaced once its Node is gone",
            machine.name
        );
    }
    answers
}

async fn remove(admin: &Admin, facts: &Facts, name: &str) -> Result<()> {
    if let Some(member) = facts.member(name) {
        let id = u64::from_str_radix(&member.id, 16)?;
        let others =
            facts.own_members().iter().filter(|other| other.id != member.id && other.health == Health::Up);
        let store = StoreClient {
            endpoints: others.filter_map(|other| other.url.clone()).collect(),
            ..admin.store.clone()
        };
        retry(STEP_TIMEOUT, async || store.remove_member(id).await).await?;
        println!("{name} has left the store");
    }
    let Some(machine) = facts.machine(name) else { return Ok(()) };
    if machine.role.is_some() {
        let mark = async || admin.records.update(name, |record| record.is_removed = true).await;
        let holder = retry(STEP_TIMEOUT, mark).await?.identity.lease_holder();
        // A machine that runs gives up its leases itself, after its last write.
        let has_live_member = facts.member(name).is_some_and(|member| member.health == Health::Up);
        if !machine.serves_api && !has_live_member {
            retry(STEP_TIMEOUT, async || release_leases(&admin.api, &holder).await).await?;
        }
    }
    retry(STEP_TIMEOUT, async || delete::<Lease>(&admin.api, "kube-node-lease", name).await).await?;
    retry(STEP_TIMEOUT, async || delete::<Node>(&admin.api, "", name).await).await?;
    retry(STEP_TIMEOUT, async || delete_pods(&admin.api, name).await).await
}

/// Otherwise the cluster has no controllers and no scheduler until the dead machine's leases expire.
async fn release_leases(api: &Client, holder: &str) -> Result<()> {
    for mut lease in api.list::<Lease>("kube-system", &ListOptions::default()).await?.items {
        if let Some(spec) = lease.spec.as_mut().filter(|spec| spec.holder_identity.as_deref() == Some(holder))
        {
            (spec.holder_identity, spec.lease_duration_seconds) = (Some(String::new()), Some(1));
            api.update(&lease).await?;
        }
    }
    Ok(())
}

/// The pod garbage collector would wait 40 s, in which the pods are not replaced.
async fn delete_pods(api: &Client, node: &str) -> Result<()> {
    for pod in drain::list(api, node).await? {
        let ObjectKey { namespace, name } = ObjectKey::of(&pod);
        let preconditions = Some(Preconditions { uid: pod.metadata.uid, resource_version: None });
        let options =
            DeleteOptions { grace_period_seconds: Some(0), preconditions, ..DeleteOptions::default() };
        api.delete::<Pod>(&namespace, &name, &options).await?;
    }
    Ok(())
}

async fn delete<K: Resource>(api: &Client, namespace: &str, name: &str) -> Result<()> {
    match api.delete::<K>(namespace, name, &DeleteOptions::default()).await {
        Err(error) if !error.is_not_found() => Err(error).with_context(|| format!("delete the {}", K::KIND)),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn advise(facts: &Facts, name: &str) {
    let role = facts.machine(name).and_then(|machine| machine.role);
    match role {
        Some(_) => println!("{name} is removed; if the machine still exists, run balsa down --wipe on it"),
        None => println!("{name} is removed; it had no record, so its credentials are unchanged"),
    }
    if role.is_some_and(Role::is_privileged) {
        println!("its disk holds keys to the whole cluster: unless it is wiped, run balsa certs replace-ca");
    }
    let voters = facts.own_members().iter().filter(|member| member.votes() && member.name != name);
    if voters.count() == 2 {
        println!("the store has two voters, and stops if either fails: add a control plane or a witness");
    }
}
