//! Which files a configMap, secret, downwardAPI or projected volume holds.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ConfigMap, DownwardAPIVolumeFile, KeyToPath, Pod, ProjectedVolumeSource, Secret, Volume,
};

use super::token::{self, Tokens};
use super::trust_bundle;
use crate::api_link::{ApiLink, Unsynced};
use crate::limits;
use crate::pod::downward::{self, NodeFacts};
use crate::pod::facts;

const DEFAULT_MODE: i32 = 0o644;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{kind} \"{name}\" not found")]
    NotFound { kind: &'static str, name: String },
    #[error("references non-existent {kind} key: {key}")]
    NoKey { kind: &'static str, key: String },
    #[error(transparent)]
    Downward(#[from] downward::Error),
    #[error(transparent)]
    Token(#[from] token::Error),
    #[error("projected source {0} is not supported by this node agent")]
    UnsupportedSource(&'static str),
    #[error("invalid path {0}: must be relative and without ..")]
    BadPath(String),
}

/// Every failure of [`collect_within`]. New causes go here, because [`Error`] is public and exhaustive.
#[derive(Debug, thiserror::Error)]
pub(super) enum CollectError {
    #[error(transparent)]
    Source(#[from] Error),
    #[error(
        "the pod's configMap, secret, downwardAPI and projected volumes take more than {} MiB: mount each object once, or \
         use an image volume or a claim",
        limits::VOLUME_FILES_BYTES >> 20
    )]
    TooLarge,
    #[error(transparent)]
    Unsynced(#[from] Unsynced),
    #[error("{0}")]
    Certificate(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    pub content: Vec<u8>,
    pub mode: u32,
    /// `None`: root.
    pub owner: Option<u32>,
}

/// By path within the volume.
pub type Files = BTreeMap<String, File>;

#[derive(Debug, Default)]
pub struct Payload {
    pub files: Files,
    pub renew_at: Option<Timestamp>,
}

pub struct Context<'a> {
    pub pod: &'a Pod,
    pub node: &'a NodeFacts,
    pub pod_ips: &'a [String],
    pub link: &'a dyn ApiLink,
    pub tokens: &'a Tokens,
}

/// The bytes that the files of one pod's volumes have taken so far.
#[derive(Default)]
pub(super) struct Budget(AtomicUsize);

/// A payload that is being collected.
struct Collected<'a> {
    payload: Payload,
    budget: &'a Budget,
}

impl Collected<'_> {
    fn renew_by(&mut self, time: Timestamp) {
        self.payload.renew_at = Some(self.payload.renew_at.map_or(time, |earlier| earlier.min(time)));
    }

    fn add(&mut self, path: String, file: File) -> Result<(), CollectError> {
        let bytes = path.len() + file.content.len() + limits::VOLUME_FILE_OVERHEAD_BYTES;
        if self.budget.0.fetch_add(bytes, Ordering::Relaxed) + bytes > limits::VOLUME_FILES_BYTES {
            return Err(CollectError::TooLarge);
        }
        self.payload.files.insert(cleaned(&path).ok_or(Error::BadPath(path))?, file);
        Ok(())
    }
}

/// The plugin's folder name and the files; `None` for a volume that is not of files.
/// An unanswered read is reported as [`Error::NotFound`], and oversized files as [`Error::UnsupportedSource`].
pub async fn collect(
    context: &Context<'_>,
    volume: &Volume,
) -> Result<Option<(&'static str, Payload)>, Error> {
    collect_within(context, volume, &Budget::default()).await.map_err(|error| match error {
        CollectError::Source(error) => error,
        CollectError::Unsynced(Unsynced { kind, name }) => Error::NotFound { kind, name },
        CollectError::Certificate(name) => Error::NotFound { kind: "certificate", name },
        CollectError::TooLarge => Error::UnsupportedSource("of this size"),
    })
}

pub(super) async fn collect_within(
    context: &Context<'_>,
    volume: &Volume,
    budget: &Budget,
) -> Result<Option<(&'static str, Payload)>, CollectError> {
    let mut files = Collected { payload: Payload::default(), budget };
    let kind = if let Some(source) = &volume.config_map {
        let wanted = Wanted::new(&source.name, source.items.as_deref(), source.optional, source.default_mode);
        config_map(context, &wanted, &mut files).await?;
        "kubernetes.io~configmap"
    } else if let Some(source) = &volume.secret {
        let name = source.secret_name.clone().unwrap_or_default();
        let wanted = Wanted::new(&name, source.items.as_deref(), source.optional, source.default_mode);
        secret(context, &wanted, &mut files).await?;
        "kubernetes.io~secret"
    } else if let Some(source) = &volume.downward_api {
        let mode = source.default_mode.unwrap_or(DEFAULT_MODE);
        downward_files(context, source.items.as_deref(), mode, &mut files)?;
        "kubernetes.io~downward-api"
    } else if let Some(source) = &volume.projected {
        projected(context, &volume.name, source, &mut files).await?;
        "kubernetes.io~projected"
    } else {
        return Ok(None);
    };
    Ok(Some((kind, files.payload)))
}

/// `./a//b` is `a/b`. `None`: the path leaves the volume, or begins like a name of the atomic writer.
fn cleaned(path: &str) -> Option<String> {
    let parts: Vec<_> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    let is_safe = !path.starts_with('/') && !parts.contains(&"..") && !parts.first()?.starts_with("..");
    is_safe.then(|| parts.join("/"))
}

/// What a source asks of one object.
struct Wanted<'a> {
    name: &'a str,
    items: Option<&'a [KeyToPath]>,
    optional: bool,
    mode: i32,
}

impl<'a> Wanted<'a> {
    fn new(name: &'a str, items: Option<&'a [KeyToPath]>, optional: Option<bool>, mode: Option<i32>) -> Self {
        Self { name, items, optional: optional == Some(true), mode: mode.unwrap_or(DEFAULT_MODE) }
    }
}

async fn config_map(
    context: &Context<'_>,
    wanted: &Wanted<'_>,
    files: &mut Collected<'_>,
) -> Result<(), CollectError> {
    let key = ObjectKey::new(facts::namespace(context.pod), wanted.name);
    match context.link.try_config_map(&key).await? {
        Some(map) => select("config", wanted, |key| config_map_key(&map, key), config_map_keys(&map), files),
        None if wanted.optional => Ok(()),
        None => Err(Error::NotFound { kind: "configmap", name: wanted.name.to_owned() }.into()),
    }
}

fn config_map_key(map: &ConfigMap, key: &str) -> Option<Vec<u8>> {
    let text = map.data.as_ref().and_then(|data| data.get(key)).map(|text| text.clone().into_bytes());
    text.or_else(|| map.binary_data.as_ref()?.get(key).map(|bytes| bytes.0.clone()))
}

fn config_map_keys(map: &ConfigMap) -> Vec<String> {
    let text = map.data.iter().flatten().map(|(key, _)| key.clone());
    text.chain(map.binary_data.iter().flatten().map(|(key, _)| key.clone())).collect()
}

async fn secret(
    context: &Context<'_>,
    wanted: &Wanted<'_>,
    files: &mut Collected<'_>,
) -> Result<(), CollectError> {
    let key = ObjectKey::new(facts::namespace(context.pod), wanted.name);
    let value = |secret: &Secret, key: &str| secret.data.as_ref()?.get(key).map(|bytes| bytes.0.clone());
    match context.link.try_secret(&key).await? {
        Some(found) => {
            let keys = found.data.iter().flatten().map(|(key, _)| key.clone()).collect();
            select("secret", wanted, |key| value(&found, key), keys, files)
        }
        None if wanted.optional => Ok(()),
        None => Err(Error::NotFound { kind: "secret", name: wanted.name.to_owned() }.into()),
    }
}

/// All keys as files, or the listed ones under their paths.
fn select(
    kind: &'static str,
    wanted: &Wanted<'_>,
    value: impl Fn(&str) -> Option<Vec<u8>>,
    keys: Vec<String>,
    files: &mut Collected<'_>,
) -> Result<(), CollectError> {
    let Some(items) = wanted.items.filter(|items| !items.is_empty()) else {
        for key in keys {
            let content = value(&key).unwrap_or_default();
            files.add(key, File { content, mode: mode(wanted.mode), owner: None })?;
        }
        return Ok(());
    };
    for item in items {
        match value(&item.key) {
            Some(content) => {
                let mode = mode(item.mode.unwrap_or(wanted.mode));
                files.add(item.path.clone(), File { content, mode, owner: None })?;
            }
            None if wanted.optional => {}
            None => return Err(Error::NoKey { kind, key: item.key.clone() }.into()),
        }
    }
    Ok(())
}

fn mode(mode: i32) -> u32 {
    u32::try_from(mode).unwrap_or(0o644) & 0o777
}

fn downward_files(
    context: &Context<'_>,
    items: Option<&[DownwardAPIVolumeFile]>,
    default_mode: i32,
    files: &mut Collected<'_>,
) -> Result<(), CollectError> {
    for item in items.unwrap_or_default() {
        let text = if let Some(field) = &item.field_ref {
            downward::field(context.pod, &field.field_path, context.node, context.pod_ips)
        } else if let Some(resource) = &item.resource_field_ref {
            downward::resource(context.pod, "", resource, context.node)
        } else {
            continue;
        };
        let mode = mode(item.mode.unwrap_or(default_mode));
        let content = text.map_err(Error::Downward)?.into_bytes();
        files.add(item.path.clone(), File { content, mode, owner: None })?;
    }
    Ok(())
}

/// The `runAsUser` of all containers, if they have the same.
fn sole_user(pod: &Pod) -> Option<u32> {
    let of_pod = facts::spec(pod).security_context.as_ref().and_then(|it| it.run_as_user);
    let mut users = facts::all_containers(pod)
        .map(|it| it.security_context.as_ref().and_then(|own| own.run_as_user).or(of_pod));
    let first = users.next()??;
    u32::try_from(first).ok().filter(|_| users.all(|user| user == Some(first)))
}

async fn projected(
    context: &Context<'_>,
    volume: &str,
    source: &ProjectedVolumeSource,
    files: &mut Collected<'_>,
) -> Result<(), CollectError> {
    let default_mode = source.default_mode.unwrap_or(DEFAULT_MODE);
    let owner = sole_user(context.pod);
    let is_private = owner.is_some() || super::fs_group(context.pod).is_some();
    let mode = if is_private { 0o600 } else { mode(default_mode) };
    let credential = |text: String| File { content: text.into_bytes(), mode, owner };
    for (position, part) in source.sources.iter().flatten().enumerate() {
        if let Some(from) = &part.config_map {
            let wanted = Wanted::new(&from.name, from.items.as_deref(), from.optional, Some(default_mode));
            config_map(context, &wanted, files).await?;
        } else if let Some(from) = &part.secret {
            let wanted = Wanted::new(&from.name, from.items.as_deref(), from.optional, Some(default_mode));
            secret(context, &wanted, files).await?;
        } else if let Some(from) = &part.downward_api {
            downward_files(context, from.items.as_deref(), default_mode, files)?;
        } else if let Some(from) = &part.service_account_token {
            let token = context.tokens.get(context.pod, volume, from).await.map_err(Error::Token)?;
            files.renew_by(token.renew_at);
            files.add(from.path.clone(), credential(token.token))?;
        } else if let Some(from) = &part.cluster_trust_bundle {
            let anchors = trust_bundle::anchors(from, context.link.trust_bundles().await?);
            files.add(from.path.clone(), credential(anchors.map_err(CollectError::Certificate)?))?;
        } else if let Some(from) = &part.pod_certificate {
            let issued = Box::pin(context.tokens.certificates.get(
                context.link,
                context.pod,
                (volume, position),
                from,
            ));
            let issued = issued.await.map_err(CollectError::Certificate)?;
            files.renew_by(issued.renew_at);
            for (path, text) in [
                (&from.credential_bundle_path, issued.key.clone() + &issued.chain),
                (&from.key_path, issued.key),
                (&from.certificate_chain_path, issued.chain),
            ] {
                if let Some(path) = path.clone().filter(|path| !path.is_empty()) {
                    files.add(path, credential(text))?;
                }
            }
        }
    }
    Ok(())
}
