//! `balsa certs replace-ca`: the CAs of the cluster, the store and the front proxy are replaced together, and with them
//! the service account key and the keys of all machines.
//!
//! Each phase changes this machine's files, then brings the other machines in line with them, one at a time.
//! Invariants: a CA signs only after all machines and pods trust it, and it stays trusted until no machine has a leaf of it.
//! An interrupted step is simply repeated. If the leading machine is lost, `start` on another one adds a further set of CAs.

use anyhow::{Context, Result, bail, ensure};
use balsa_apiserver::pki::TokenKey;
use balsa_client::{ListOptions, ObjectKey, ObjectRef, Patch};
use futures::{StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
use serde_json::json;

use super::authorities::Authorities;
use super::order::{AT_ONCE, Dispatcher};
use super::token_key;
use crate::cluster::machines::cert_order::Task;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::{Admin, Record, Role, certificates, inventory};
use crate::cluster::operation_lock::ClusterLock;
use crate::host::step;

pub async fn start(dispatcher: &Dispatcher) -> Result<()> {
    ClusterLock::hold(&dispatcher.admin.store, "balsa certs replace-ca start", async |lock| {
        trust_both(dispatcher, lock).await
    })
    .await
}

pub async fn finish(dispatcher: &Dispatcher, ignore_other_nodes: bool) -> Result<()> {
    ClusterLock::hold(&dispatcher.admin.store, "balsa certs replace-ca finish", async |lock| {
        if !ignore_other_nodes {
            check_no_other_node(dispatcher).await?;
        }
        leave_old(dispatcher, lock).await
    })
    .await
}

async fn trust_both(dispatcher: &Dispatcher, lock: &ClusterLock<'_>) -> Result<()> {
    let Admin { layout, state, .. } = &dispatcher.admin;
    roll_call(dispatcher).await?;
    let machines = dispatcher.machines().await?;
    if let Some(record) = machines.iter().find(|record| record.report.config.is_none()) {
        bail!(
            "{} runs an earlier release, which would keep its keys: run balsa upgrade --all first",
            record.identity.name
        );
    }
    let key = (!token_key::is_foreign(&machines)).then(TokenKey::generate).transpose()?;
    let next = Authorities::prepare(layout, key)?;
    step::reached("the new CAs exist");
    token_key::switch(dispatcher, lock, &next).await?;
    next.stage(layout)?;
    spread(dispatcher, lock, "trusts the new CAs too").await?;
    dispatcher.until(async || check_trust(dispatcher, &next).await).await?;
    let secrets = dispatcher.until(async || token_key::old_secrets(&dispatcher.admin, &next).await).await?;
    println!("all machines and pods trust the new CAs; the old ones still sign. Next:");
    println!("  restart the pods whose programs read ca.crt or their token only at their start");
    println!("  give {} to clients outside the cluster", layout.certificate(Ca::Cluster.stem()).display());
    for ObjectKey { namespace, name } in secrets.iter().map(ObjectKey::of) {
        println!("  find the copies of the token in the Secret {namespace}/{name}, which finish replaces");
    }
    println!("  run balsa certs replace-ca finish on {}", state.identity.name);
    Ok(())
}

async fn leave_old(dispatcher: &Dispatcher, lock: &ClusterLock<'_>) -> Result<()> {
    let layout = &dispatcher.admin.layout;
    let next = Authorities::next(layout)?.context(
        "no replacement was started on this machine, or it is finished: run balsa certs replace-ca start, or finish where that was run",
    )?;
    roll_call(dispatcher).await?;
    check_trust(dispatcher, &next).await?;
    dispatcher.until(async || token_key::reissue_secrets(&dispatcher.admin, &next).await).await?;
    next.switch(layout)?;
    // Spreading a half-installed set would restart every machine once more.
    if !next.has_begun_install(layout)? {
        spread(dispatcher, lock, "has certificates of the new CAs").await?;
    }
    next.install(layout)?;
    spread(dispatcher, lock, "trusts only the new CAs").await?;
    dispatcher.until(async || tell_extension_servers(&dispatcher.admin).await).await?;
    println!(
        "the CAs are replaced. Earlier join tokens, service account tokens and copies of the kubeconfig are void. Next:"
    );
    println!("  copy {} to where it is used", layout.kubeconfig().display());
    println!("  make a backup, because earlier ones hold the old CAs");
    step::reached("the advice is printed");
    // This comes after the advice, because the command cannot be repeated from here on.
    Authorities::forget(layout)?;
    // This takes the reminder to finish out of `balsa status`.
    dispatcher.order(&dispatcher.admin.state.identity.name, Task::Report).await?;
    Ok(())
}

/// A machine that is down would be locked out, and the restart of another one could cost the store its majority.
async fn roll_call(dispatcher: &Dispatcher) -> Result<()> {
    // An interrupted command may have told this machine to restart.
    let machines = dispatcher.machines().await?;
    println!("checking that every machine answers");
    let orders = machines.iter().map(|record| dispatcher.order(&record.identity.name, Task::Report));
    let mut answers = futures::stream::iter(orders).buffer_unordered(AT_ONCE);
    while let Some(Record { identity, report, .. }) = answers.try_next().await? {
        let name = identity.name;
        ensure!(!report.certificates.is_split, "{name} cannot restart its parts: start it without --only");
    }
    Ok(())
}

/// Lists the machines again after each one, so that a machine that joins meanwhile is not missed.
async fn spread(dispatcher: &Dispatcher, lock: &ClusterLock<'_>, outcome: &str) -> Result<()> {
    let admin = &dispatcher.admin;
    let is_in_line = in_line_with(admin)?;
    while let Some(record) = dispatcher.machines().await?.into_iter().find(|record| !is_in_line(record)) {
        let name = &record.identity.name;
        lock.confirm().await?;
        let source = (!dispatcher.is_own(&record)).then(|| admin.state.place.apiserver_url());
        let record = dispatcher.change(name, Task::Adopt { source }, outcome).await?;
        ensure!(
            is_in_line(&record),
            "{name} got other CAs than this machine has: see balsa certs, and repeat this command"
        );
        println!("  {name} {outcome}");
    }
    Ok(())
}

/// Returns a test of whether a machine trusts the CAs in this machine's files, and has only leaves of their signers.
fn in_line_with(admin: &Admin) -> Result<impl Fn(&Record) -> bool> {
    let trusted = inventory::authorities(&admin.layout, Role::ControlPlane)?;
    let signer = |ca: &Ca| Ok(Some(inventory::id(ca.open(&admin.layout, &admin.state.cluster)?.signer())));
    let signers: Vec<_> = Ca::of(Role::ControlPlane).iter().map(signer).collect::<Result<_>>()?;
    Ok(move |record: &Record| {
        let held = &record.report.certificates;
        let needed = trusted
            .iter()
            .filter(|entry| Ca::of(record.identity.role).iter().any(|ca| ca.stem() == entry.name));
        needed.eq(&held.authorities) && held.leaves.iter().all(|leaf| signers.contains(&leaf.signer))
    })
}

async fn check_trust(dispatcher: &Dispatcher, next: &Authorities) -> Result<()> {
    for Record { identity, report, .. } in dispatcher.machines().await? {
        let (name, held) = (&identity.name, report.certificates);
        ensure!(
            next.ids(identity.role).iter().all(|id| held.authorities.iter().any(|ca| ca.id == *id)),
            "{name} does not trust the new CAs yet: run balsa certs replace-ca start again"
        );
        if let Some(pod) = running_pod(&dispatcher.admin, name, &held.stale_pods).await? {
            bail!("the pod {pod} on {name} lacks the new CA: wait or delete it, then repeat this command");
        }
    }
    Ok(())
}

/// Names one of `uids` that has not ended. The volumes of the others are no longer updated.
async fn running_pod(admin: &Admin, node: &str, uids: &[String]) -> Result<Option<String>> {
    if uids.is_empty() {
        return Ok(None);
    }
    let field_selector = format!("spec.nodeName={node},status.phase!=Succeeded,status.phase!=Failed");
    let pods = admin.api.list::<Pod>("", &ListOptions { field_selector, ..ListOptions::default() }).await?;
    let mut pods = pods.items.into_iter().map(|pod| pod.metadata);
    let found = pods.find(|pod| pod.uid.as_ref().is_some_and(|uid| uids.contains(uid)));
    Ok(found.map(|pod| format!("{}/{}", pod.namespace.unwrap_or_default(), pod.name.unwrap_or_default())))
}

async fn check_no_other_node(dispatcher: &Dispatcher) -> Result<()> {
    let nodes = dispatcher
        .until(async || Ok(dispatcher.admin.api.list::<Node>("", &ListOptions::default()).await?))
        .await?;
    let machines = dispatcher.machines().await?;
    for name in nodes.items.into_iter().filter_map(|node| node.metadata.name) {
        ensure!(
            machines.iter().any(|record| record.identity.name == name),
            "the node {name} did not join with balsa join, and would be locked out: pass --ignore-other-nodes, and give it new credentials afterwards"
        );
    }
    Ok(())
}

/// Apiservers only ever add CAs to this ConfigMap. They put back any further ones that their flags name.
async fn tell_extension_servers(admin: &Admin) -> Result<()> {
    let bundle = |ca: Ca| certificates::read(&admin.layout.certificate(ca.stem()));
    let data = json!({ "client-ca-file": bundle(Ca::Cluster)?, "requestheader-client-ca-file": bundle(Ca::FrontProxy)? });
    let target = ObjectRef::new("kube-system", "extension-apiserver-authentication");
    admin.api.patch::<ConfigMap>(&target, &Patch::Merge(json!({ "data": data }))).await?;
    Ok(())
}
