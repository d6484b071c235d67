//! Whether the quotas of a namespace have room for a write, and what they say after it.
//!
//! Pure but for a memory of what objects use. In: the write, and the cache. Out: the quotas in their new form, or the
//! stock refusal. What is used is added up from the objects themselves, never taken from a status.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::walk::{child, entries, items, set, text};
use balsa_machinery::Quantity;
use balsa_machinery::quota::{
    Amounts, GroupResource, Measured, Side, add, amount_of, amounts, is_pod_level, measure, of_container,
};
use balsa_schema::error::{self, ApiError};
use jiff::Timestamp;
use serde_json::Value;
use smol_str::SmolStr;

use super::Write;
use super::devices::Shared;
use crate::cache::{ApiObject, Reader};

/// A quota as it must be written with the object.
#[derive(Debug)]
pub(super) struct Renewed {
    pub name: String,
    /// That the new form is based on.
    pub revision: u64,
    pub object: Value,
}

/// What objects of one namespace use, by uid, so that each state is read once.
#[derive(Default)]
pub(super) struct Memory {
    known: HashMap<SmolStr, (u64, Arc<Measured>)>,
}

/// The memory may be this much larger than what it is needed for.
const SLACK: usize = 1024;

impl Memory {
    fn measured(&mut self, kind: &Kind, object: &ApiObject, now: Timestamp) -> Arc<Measured> {
        if let Some((revision, known)) = self.known.get(&object.uid)
            && *revision == object.revision
        {
            return known.clone();
        }
        let value = object.value();
        let measured = Arc::new(measure(resource_of(kind), &value, now));
        // What is being deleted changes with time alone.
        if !object.uid.is_empty() && value.pointer("/metadata/deletionTimestamp").is_none() {
            self.known.insert(object.uid.clone(), (object.revision, measured.clone()));
        }
        measured
    }

    /// What all objects of the kind use that the quota counts, but for the one named `except`.
    pub(super) fn of_others(
        &mut self,
        cluster: &Cluster<'_>,
        kind: &Kind,
        except: &str,
        quota: &Value,
    ) -> Result<Amounts, ApiError> {
        cluster.reader.complete(kind)?;
        let objects = cluster.reader.objects(kind, cluster.namespace);
        if self.known.len() > 2 * objects.len() + SLACK {
            self.known.clear();
        }
        let mut total = Amounts::new();
        for object in objects.iter().filter(|object| object.name != except) {
            if let Some(usage) = self.measured(kind, object, cluster.now).counted_by(quota) {
                add(&mut total, usage);
            }
        }
        Ok(total)
    }
}

/// Where usage is added up, and when.
#[derive(Clone, Copy)]
pub(super) struct Cluster<'a> {
    pub reader: &'a dyn Reader,
    pub namespace: &'a str,
    pub now: Timestamp,
}

/// The quotas of the namespace; an error if one of them cannot be read.
pub(super) fn quotas(cluster: &Cluster<'_>) -> Result<Vec<Arc<ApiObject>>, ApiError> {
    let Some(kind) = kinds::lookup_resource("", "resourcequotas") else { return Ok(Vec::new()) };
    cluster.reader.complete(kind)?;
    Ok(cluster.reader.objects(kind, cluster.namespace))
}

/// `quotas` are as old as `cluster` or older.
pub(super) fn plan(
    cluster: &Cluster<'_>,
    quotas: &[Arc<ApiObject>],
    memory: &mut Memory,
    write: &Write<'_>,
) -> Result<Vec<Renewed>, ApiError> {
    let resource = resource_of(write.kind);
    let forbid = |why: String| {
        ApiError::forbidden(&error::GroupResource::new(resource.group, resource.plural), write.name, &why)
    };
    let new = measure(resource, write.new, cluster.now);
    let old = write.old.map(|old| measure(resource, old, cluster.now));
    let mut renewed = Vec::new();
    for quota in quotas {
        let mut object = quota.value();
        let hard = amounts(&object, "/spec/hard");
        let Some(mut usage) = new.counted_by(&object).cloned() else { continue };
        let shared = Shared::of(cluster, memory, write, &object)?;
        add(&mut usage, &shared.own);
        let usage = &usage;
        let is_used = |name: &&str| resource.uses(name) || shared.own.contains_key(*name);
        let names: BTreeSet<&str> = hard.keys().map(String::as_str).filter(is_used).collect();
        if let Some(missing) = missing_amounts(write, &names) {
            return Err(forbid(format!("failed quota: {}: must specify {missing}", quota.name)));
        }
        let before = old.as_ref().and_then(|old| old.counted_by(&object)).cloned().unwrap_or_default();
        let grows = |name: &&str| amount_of(usage, name) > amount_of(&before, name);
        let growing: Vec<&str> = names.iter().copied().filter(grows).collect();
        if growing.is_empty() {
            continue;
        }
        let mut others = memory.of_others(cluster, write.kind, write.name, &object)?;
        add(&mut others, &shared.others);
        let after = |name: &str| amount_of(&others, name) + amount_of(usage, name);
        let exceeds = |name: &&str| after(name) > amount_of(&hard, name);
        let exceeded: Vec<&str> = growing.into_iter().filter(exceeds).collect();
        if !exceeded.is_empty() {
            return Err(forbid(format!(
                "exceeded quota: {}, requested: {}, used: {}, limited: {}",
                quota.name,
                listed(&exceeded, |name| amount_of(usage, name) - amount_of(&before, name)),
                listed(&exceeded, |name| amount_of(&others, name) + amount_of(&before, name)),
                listed(&exceeded, |name| amount_of(&hard, name)),
            )));
        }
        let used = child(child(&mut object, "status"), "used");
        names.iter().for_each(|name| set(used, name, after(name).to_string()));
        renewed.push(Renewed { name: quota.name.to_string(), revision: quota.revision, object });
    }
    Ok(renewed)
}

pub(super) fn resource_of(kind: &Kind) -> GroupResource<'_> {
    GroupResource { group: &kind.group, plural: &kind.plural }
}

/// `cpu=1,memory=1Gi`
fn listed(names: &[&str], amount: impl Fn(&str) -> Quantity) -> String {
    names.iter().map(|name| format!("{name}={}", amount(name))).collect::<Vec<_>>().join(",")
}

/// A quota on cpu or memory wants every container to say what it needs.
fn missing_amounts(write: &Write<'_>, names: &BTreeSet<&str>) -> Option<String> {
    let is_pod = resource_of(write.kind) == GroupResource { group: "", plural: "pods" };
    let says_it_as_a_whole = ["requests", "limits"].iter().any(|side| {
        entries(write.new, &format!("/spec/resources/{side}")).any(|(name, _)| is_pod_level(name))
    });
    if !is_pod || says_it_as_a_whole {
        return None;
    }
    let mut missing: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let containers = ["/spec/containers", "/spec/initContainers"];
    for container in containers.iter().flat_map(|list| items(write.new, list)) {
        let (requests, limits) =
            (of_container(container, Side::Requests), of_container(container, Side::Limits));
        for name in names.iter().copied() {
            let (side, resource) = match name.split_once('.') {
                Some(("limits", resource)) => (&limits, resource),
                Some(("requests", resource)) => (&requests, resource),
                _ => (&requests, name),
            };
            if matches!(resource, "cpu" | "memory") && !side.contains_key(resource) {
                missing.entry(name).or_default().insert(text(container, "/name"));
            }
        }
    }
    let part = |(name, containers): (&str, BTreeSet<&str>)| {
        format!("{name} for: {}", containers.into_iter().collect::<Vec<_>>().join(","))
    };
    let parts: Vec<String> = missing.into_iter().map(part).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}
