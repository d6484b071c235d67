//! Replaces the key that signs service account tokens, as the first part of `balsa certs replace-ca start`.
//!
//! API servers reload the key files, so the new key signs before any machine restarts for the new CAs. That restart then
//! gives every pod a new token, and the controllers the new key. The old key verifies until `finish`.

use anyhow::{Context, Result, ensure};
use balsa_client::{ListOptions, ObjectKey};
use data_encoding::BASE64URL_NOPAD;
use k8s_openapi::api::core::v1::Secret;
use serde_json::Value;
use sha2::{Digest, Sha256};
use x509_parser::pem::Pem;

use super::authorities::Authorities;
use super::order::Dispatcher;
use crate::cluster::machines::cert_order::Task;
use crate::cluster::machines::certificates::{self, TOKEN_VERIFIERS};
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::machines::{Admin, Record, protocol};
use crate::cluster::operation_lock::ClusterLock;
use crate::host::step;

/// Whether the operator has given the API servers key files that Balsa does not manage.
pub fn is_foreign(machines: &[Record]) -> bool {
    let flags = ["apiserver.service-account-key-file", "apiserver.service-account-signing-key-file"];
    machines.iter().any(|record| flags.iter().any(|flag| record.report.term(flag).is_some()))
}

pub async fn switch(dispatcher: &Dispatcher, lock: &ClusterLock<'_>, next: &Authorities) -> Result<()> {
    let Some(id) = new_id(next) else {
        println!(
            "  the service account key stays, because flags name your own, or an earlier release began this replacement"
        );
        return Ok(());
    };
    next.trust_token_key(&dispatcher.admin.layout)?;
    step::reached("the new token key verifies here");
    spread(dispatcher, lock, "verifies with the new key", |loaded| loaded.contains(&id)).await?;
    next.switch_token_key(&dispatcher.admin.layout)?;
    step::reached("the new token key signs here");
    spread(dispatcher, lock, "signs with the new key", |loaded| loaded.first() == Some(&id)).await?;
    println!("  a new key signs service account tokens");
    Ok(())
}

/// Lists the Secrets with a long-lived token that an old key of this cluster has signed.
pub async fn old_secrets(admin: &Admin, next: &Authorities) -> Result<Vec<Secret>> {
    let Some(new) = new_id(next) else { return Ok(Vec::new()) };
    let trusted = ids(&certificates::read(&admin.layout.pki_file(TOKEN_VERIFIERS))?);
    let field_selector = "type=kubernetes.io/service-account-token".to_owned();
    let options = ListOptions { field_selector, ..ListOptions::default() };
    let mut secrets = admin.api.list::<Secret>("", &options).await?.items;
    secrets.retain(|secret| signer(secret).is_some_and(|id| id != new && trusted.contains(&id)));
    Ok(secrets)
}

/// Empties the old tokens, which voids their copies at once. The token controller fills them again.
pub async fn reissue_secrets(admin: &Admin, next: &Authorities) -> Result<()> {
    for mut secret in old_secrets(admin, next).await? {
        let ObjectKey { namespace, name } = ObjectKey::of(&secret);
        if secret.immutable == Some(true) {
            println!(
                "  the Secret {namespace}/{name} is immutable: create it anew, because its token ends with the old key"
            );
            continue;
        }
        secret.data.get_or_insert_default().remove("token");
        admin
            .api
            .update(&secret)
            .await
            .with_context(|| format!("renew the token in the Secret {namespace}/{name}"))?;
        println!("  the Secret {namespace}/{name} gets a new token: copy it to where it is used");
        step::reached(&format!("{namespace}/{name} is emptied"));
    }
    Ok(())
}

/// Returns when the keys that each API server has loaded pass `is_done`.
async fn spread(
    dispatcher: &Dispatcher,
    lock: &ClusterLock<'_>,
    outcome: &str,
    is_done: impl Fn(&[String]) -> bool,
) -> Result<()> {
    let admin = &dispatcher.admin;
    let mut done = Vec::new();
    loop {
        let is_next =
            |record: &Record| record.identity.role.is_control_plane() && !done.contains(&record.identity);
        let Some(record) = dispatcher.machines().await?.into_iter().find(is_next) else { return Ok(()) };
        let name = &record.identity.name;
        let check = async || {
            ensure!(
                is_done(&loaded(admin, &record).await?),
                "{name} has not loaded the new service account key: read its log"
            );
            Ok(())
        };
        if !dispatcher.is_own(&record) && check().await.is_err() {
            lock.confirm().await?;
            let source = Some(admin.state.place.apiserver_url());
            dispatcher.change(name, Task::Adopt { source }, outcome).await?;
        }
        dispatcher.until(check).await?;
        done.push(record.identity);
    }
}

/// The ids of the keys that verify tokens on a control plane. The first one signs.
async fn loaded(admin: &Admin, record: &Record) -> Result<Vec<String>> {
    let client = protocol::client_of(&admin.layout, ADMIN, &record.place.apiserver_url())?;
    let set = client.get_path(&["openid", "v1", "jwks"], &[]).await?;
    Ok(set["keys"].as_array().into_iter().flatten().filter_map(key_id).collect())
}

fn new_id(next: &Authorities) -> Option<String> {
    ids(next.token_verifiers()?).pop()
}

fn ids(public_pem: &str) -> Vec<String> {
    let blocks = Pem::iter_from_buffer(public_pem.as_bytes()).map_while(Result::ok);
    blocks.map(|block| BASE64URL_NOPAD.encode(&Sha256::digest(block.contents))).collect()
}

fn signer(secret: &Secret) -> Option<String> {
    let token = &secret.data.as_ref()?.get("token")?.0;
    let header = BASE64URL_NOPAD.decode(token.split(|byte| *byte == b'.').next()?).ok()?;
    key_id(&serde_json::from_slice(&header).ok()?)
}

fn key_id(object: &Value) -> Option<String> {
    object["kid"].as_str().map(str::to_owned)
}
