//! ServiceAccount: every pod runs as one, and is given its token, the cluster's CA and its namespace.
//!
//! An account with the annotation `kubernetes.io/enforce-mountable-secrets` limits its pods to the Secrets that it lists. As in
//! kube-apiserver, that covers `secret` volumes, the environment and pull secrets, but not projected volumes.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use balsa_kinds::walk::{child, each_mut, entries, items, set, text};
use balsa_schema::error::ApiError;
use serde_json::{Value, json};

use super::{AdmissionContext, Operation, Patience};
use crate::authz::names_secret;

const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const VOLUME_PREFIX: &str = "kube-api-access-";
const MIRROR: &str = "kubernetes.io/config.mirror";
const ENFORCE_MOUNTABLE: &str = "kubernetes.io/enforce-mountable-secrets";
const NAME_ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
/// One hour and a little: the odd seconds tell tokens of this volume from others in logs. Stock value.
const TOKEN_SECONDS: i64 = 3607;

/// The default account is made by a controller right after its namespace.
const DEFAULT_PATIENCE: Patience = Patience { attempts: 10, interval: Duration::from_millis(150) };
const NAMED_PATIENCE: Patience = Patience { attempts: 3, interval: Duration::from_millis(10) };

pub(super) async fn admit(ctx: &AdmissionContext<'_>, pod: &mut Value) -> Result<(), ApiError> {
    if !ctx.creates_pod() {
        return Ok(());
    }
    if is_mirror(pod) {
        return mirror(ctx, pod);
    }
    if text(pod, "/spec/serviceAccountName").is_empty() {
        set(child(pod, "spec"), "serviceAccountName", "default");
    }
    let name = text(pod, "/spec/serviceAccountName").to_owned();
    set(child(pod, "spec"), "serviceAccount", name.as_str());
    let account = account_of(ctx, pod).await?;
    if wants_token(pod, &account) {
        mount_token(pod);
    }
    let secrets = items(&account, "/imagePullSecrets").to_vec();
    if items(pod, "/spec/imagePullSecrets").is_empty() && !secrets.is_empty() {
        set(&mut pod["spec"], "imagePullSecrets", secrets);
    }
    Ok(())
}

/// Runs after policies and webhooks, which may have changed the account or added Secrets.
pub(super) async fn validate(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<(), ApiError> {
    let adds_debugger =
        ctx.operation == Operation::Update && ctx.subresource == "ephemeralcontainers" && ctx.is("", "pods");
    if !ctx.creates_pod() && !adds_debugger {
        return Ok(());
    }
    if is_mirror(pod) {
        return mirror(ctx, pod);
    }
    let account = account_of(ctx, pod).await?;
    let enforces = account["metadata"]["annotations"][ENFORCE_MOUNTABLE].as_str();
    // The spellings of true in Go's `ParseBool`.
    if !matches!(enforces, Some("1" | "t" | "T" | "true" | "True" | "TRUE")) {
        return Ok(());
    }
    let listed = Listed::of(&account);
    let checked = match adds_debugger {
        true => listed.check_environment(items(pod, "/spec/ephemeralContainers"), "ephemeral container"),
        false => listed.check_pod(pod),
    };
    checked.map_err(|why| ctx.forbidden(&why))
}

fn is_mirror(pod: &Value) -> bool {
    entries(pod, "/metadata/annotations").any(|(key, _)| key == MIRROR)
}

async fn account_of(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<Value, ApiError> {
    let (namespace, name) = (ctx.namespace, text(pod, "/spec/serviceAccountName"));
    if name.is_empty() {
        return Err(ctx.forbidden(&format!("no service account specified for pod {namespace}/{}", ctx.name)));
    }
    let patience = if name == "default" { DEFAULT_PATIENCE } else { NAMED_PATIENCE };
    match ctx.wait_for(("", "serviceaccounts"), namespace, name, patience).await? {
        Some(account) => Ok(account.value()),
        None => Err(ctx.forbidden(&format!(
            "error looking up service account {namespace}/{name}: serviceaccount \"{name}\" not found"
        ))),
    }
}

/// The Secrets that an account lists.
struct Listed<'a> {
    account: &'a str,
    secrets: BTreeSet<&'a str>,
    pull_secrets: BTreeSet<&'a str>,
}

impl<'a> Listed<'a> {
    fn of(account: &'a Value) -> Listed<'a> {
        let names = |list| items(account, list).iter().map(|secret| text(secret, "/name")).collect();
        Listed {
            account: text(account, "/metadata/name"),
            secrets: names("/secrets"),
            pull_secrets: names("/imagePullSecrets"),
        }
    }

    fn check_pod(&self, pod: &Value) -> Result<(), String> {
        for source in items(pod, "/spec/volumes").iter().filter_map(|volume| volume.get("secret")) {
            self.check(text(source, "/secretName"), format_args!("volume with"))?;
        }
        self.check_environment(items(pod, "/spec/initContainers"), "init container")?;
        self.check_environment(items(pod, "/spec/containers"), "container")?;
        let pulled_with = items(pod, "/spec/imagePullSecrets").iter().map(|secret| text(secret, "/name"));
        match pulled_with.enumerate().find(|(_, name)| !self.pull_secrets.contains(name)) {
            None => Ok(()),
            Some((index, name)) => Err(format!(
                "imagePullSecrets[{index}].name=\"{name}\" is not allowed because service account {} does not \
                 reference that imagePullSecret",
                self.account
            )),
        }
    }

    fn check_environment(&self, containers: &[Value], noun: &str) -> Result<(), String> {
        for container in containers {
            let name = text(container, "/name");
            for variable in items(container, "/env") {
                let Some(source) = variable.pointer("/valueFrom/secretKeyRef") else { continue };
                let variable = text(variable, "/name");
                self.check(
                    text(source, "/name"),
                    format_args!("{noun} {name} with envVar {variable} referencing"),
                )?;
            }
            for source in items(container, "/envFrom").iter().filter_map(|source| source.get("secretRef")) {
                self.check(text(source, "/name"), format_args!("{noun} {name} with envFrom referencing"))?;
            }
        }
        Ok(())
    }

    fn check(&self, secret: &str, place: fmt::Arguments<'_>) -> Result<(), String> {
        if self.secrets.contains(secret) {
            return Ok(());
        }
        Err(format!(
            "{place} secret.secretName=\"{secret}\" is not allowed because service account {} does not reference that \
             secret",
            self.account
        ))
    }
}

/// A mirror pod is the node's own: nothing of the API is mounted into it.
fn mirror(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<(), ApiError> {
    if !text(pod, "/spec/serviceAccountName").is_empty() {
        return Err(ctx.forbidden("a mirror pod may not reference service accounts"));
    }
    if names_secret(pod) {
        return Err(ctx.forbidden("a mirror pod may not reference secrets"));
    }
    let mut volumes = items(pod, "/spec/volumes").iter();
    let uses_token = |volume: &Value| {
        items(volume, "/projected/sources").iter().any(|source| source.get("serviceAccountToken").is_some())
    };
    if volumes.any(uses_token) {
        return Err(ctx.forbidden("a mirror pod may not use ServiceAccountToken volume projections"));
    }
    Ok(())
}

/// The pod's word counts before the account's; the default is yes.
fn wants_token(pod: &Value, account: &Value) -> bool {
    let said = pod.pointer("/spec/automountServiceAccountToken").and_then(Value::as_bool);
    said.or_else(|| account.get("automountServiceAccountToken").and_then(Value::as_bool)).unwrap_or(true)
}

fn mount_token(pod: &mut Value) {
    let known = items(pod, "/spec/volumes").iter().map(|volume| text(volume, "/name"));
    let existing = known.filter(|name| name.starts_with(VOLUME_PREFIX)).map(str::to_owned).next();
    let is_new = existing.is_none();
    let name = existing.unwrap_or_else(volume_name);
    let mut mounted = false;
    for list in ["spec.initContainers[]", "spec.containers[]"] {
        each_mut(pod, list, &mut |container| mounted |= mount(container, &name));
    }
    if mounted && is_new {
        push(&mut pod["spec"], "volumes", volume(&name));
    }
}

/// False if something else is mounted there already.
fn mount(container: &mut Value, volume: &str) -> bool {
    if items(container, "/volumeMounts").iter().any(|mount| text(mount, "/mountPath") == MOUNT_PATH) {
        return false;
    }
    push(container, "volumeMounts", json!({"name": volume, "readOnly": true, "mountPath": MOUNT_PATH}));
    true
}

fn push(place: &mut Value, field: &str, item: Value) {
    match place.get_mut(field).and_then(Value::as_array_mut) {
        Some(list) => list.push(item),
        None => set(place, field, vec![item]),
    }
}

fn volume_name() -> String {
    let random = (0..5).map(|_| char::from(NAME_ALPHABET[rand::random_range(0..NAME_ALPHABET.len())]));
    VOLUME_PREFIX.chars().chain(random).collect()
}

fn volume(name: &str) -> Value {
    json!({
        "name": name,
        "projected": {
            "sources": [
                {"serviceAccountToken": {"expirationSeconds": TOKEN_SECONDS, "path": "token"}},
                {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
                {"downwardAPI": {"items": [
                    {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}},
                ]}},
            ],
            "defaultMode": 420,
        },
    })
}
