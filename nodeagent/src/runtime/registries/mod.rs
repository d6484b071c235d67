//! Pulls images as `registries.yaml` says: through mirrors, with private CAs and with the node's credentials.
//!
//! The file is read before each pull. Mirrors and TLS settings reach containerd as `hosts.toml` files. Credentials travel in
//! the CRI call, each bound to its host, so they are never copied to disk. containerd cannot rewrite names: such an image is
//! pulled under an alias of its mirror, and then renamed.

mod endpoint;
mod file;
mod hosts;
#[cfg(test)]
mod registries_test;

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_wire::cri::{AuthConfig, PodSandboxConfig};
use tokio::process::Command;
use tokio::sync::Mutex;
use tonic::Code;
use tracing::warn;

use super::containerd::{self, Config};
use super::cri::Cri;
use super::{Error, Result, Runtime};
use crate::pod::registry_auth;
use crate::{blocking, command, limits, regular_file};
use endpoint::default_host;
use file::File;

const MACHINE_FILE: &str = "/etc/balsa/registries.yaml";
/// Below containerd's folder.
pub const HOSTS_DIR: &str = "hosts";

pub struct Registries {
    config: Config,
    /// Held while the `hosts.toml` files are written.
    writing: Arc<Mutex<()>>,
    /// Held while an image has an alias, which a second pull of it would remove too early.
    renaming: Mutex<()>,
}

/// One call of the runtime. The first that succeeds ends the pull.
#[derive(PartialEq)]
struct Attempt {
    /// Takes the place of the image's registry and repository.
    alias: Option<String>,
    auth: Option<AuthConfig>,
}

impl Registries {
    /// Fails if the file is invalid.
    pub async fn open(config: Config) -> std::result::Result<Self, containerd::Error> {
        let registries = Self { config, writing: Arc::default(), renaming: Mutex::default() };
        registries.load().await?;
        Ok(registries)
    }

    pub async fn pull(
        &self,
        cri: &Cri,
        image: &str,
        of_pod: Option<AuthConfig>,
        sandbox: PodSandboxConfig,
    ) -> Result<String> {
        // A pull without the file would bypass the mirrors. The cause is for the operator, not for the pod's owner.
        let file = self.load().await.map_err(|error| {
            warn!(error = &error as &dyn std::error::Error, "no image can be pulled");
            failure("the node's registries.yaml cannot be used; the node's log has the cause")
        })?;
        let mut messages = Vec::new();
        for Attempt { alias, auth } in attempts(&file, image, of_pod) {
            let pulled = match alias {
                None => cri.pull_once(image, auth, sandbox.clone()).await,
                Some(alias) => self.pull_as(cri, image, &alias, auth, sandbox.clone()).await,
            };
            match pulled {
                Err(error) if is_final(&error) => messages.push((error.code, error.message)),
                outcome => return outcome,
            }
        }
        messages.dedup();
        let (codes, messages): (Vec<_>, Vec<_>) = messages.into_iter().unzip();
        Err(Error {
            code: *codes.last().expect("there is always an attempt"),
            ..failure(messages.join("; "))
        })
    }

    async fn pull_as(
        &self,
        cri: &Cri,
        image: &str,
        alias: &str,
        auth: Option<AuthConfig>,
        sandbox: PodSandboxConfig,
    ) -> Result<String> {
        let _renaming = self.renaming.lock().await;
        let id = cri.pull_once(&format!("{alias}{}", version(image)), auth, sandbox).await?;
        let pulled = cri.image_status(&id).await?.unwrap_or_default();
        let repository = registry_auth::repository(image);
        for old in pulled.repo_digests.iter().chain(&pulled.repo_tags) {
            if old.strip_suffix(version(old)) == Some(alias) {
                self.ctr(&["tag", "--force", old, &format!("{repository}{}", version(old))]).await?;
                self.ctr(&["remove", old]).await?;
            }
        }
        Ok(id)
    }

    async fn ctr(&self, arguments: &[&str]) -> Result<()> {
        let mut ctr = Command::new("ctr");
        ctr.arg("--address")
            .arg(self.config.socket())
            .args(["--namespace", "k8s.io", "images"])
            .args(arguments);
        command::run(&mut ctr).await.map_err(|error| failure(format!("rename the mirror's image: {error}")))
    }

    async fn load(&self) -> std::result::Result<File, containerd::Error> {
        let (writing, folder) = (self.writing.clone().lock_owned().await, self.config.folder.join(HOSTS_DIR));
        blocking::run(move || {
            let _writing = writing;
            let path = PathBuf::from(MACHINE_FILE);
            let file = read(&path).map_err(|source| containerd::Error::Addition { path, source })?;
            hosts::write(&folder, &hosts::plan(&file))
                .map_err(|source| containerd::Error::Prepare { path: folder, source })?;
            Ok(file)
        })
        .await
    }
}

/// For an agent whose runtime is not its own.
pub async fn warn_if_present() {
    if matches!(tokio::fs::try_exists(MACHINE_FILE).await, Ok(true)) {
        warn!(
            "{MACHINE_FILE} has no effect with --container-runtime-endpoint: configure the registries in that runtime"
        );
    }
}

/// Mirrors with a rewritten name come first, then the pod's credentials, then the node's for each host.
fn attempts(file: &File, image: &str, of_pod: Option<AuthConfig>) -> Vec<Attempt> {
    let name = registry_auth::repository(image);
    let (registry, repository) = name.split_once('/').unwrap_or_default();
    let (mut mirrors, mut attempts) = (file.endpoints(registry), Vec::new());
    if let Some(rewritten) = file.rewrite(registry, repository) {
        // Only the node's credentials: any pod could use the image while it has the alias.
        attempts.extend(mirrors.drain(..).map(|mirror| Attempt {
            alias: Some(format!("{}/{rewritten}", mirror.alias())),
            auth: file.auth(&mirror.host),
        }));
    }
    let hosts = mirrors.iter().map(|mirror| mirror.host.as_str()).chain([default_host(registry)]);
    let mut auths: Vec<_> =
        of_pod.into_iter().chain(hosts.filter_map(|host| file.auth(host))).map(Some).collect();
    if auths.is_empty() {
        auths.push(None);
    }
    attempts.extend(auths.into_iter().map(|auth| Attempt { alias: None, auth }));
    attempts.dedup();
    attempts
}

/// False if the image may yet arrive, which the caller must know. containerd also reports a registry that does not
/// answer as `DeadlineExceeded`, and then the next mirror or password must get its turn.
fn is_final(error: &Error) -> bool {
    !matches!(error.code, Code::DeadlineExceeded | Code::Unavailable | Code::Cancelled)
        || error.message.contains("failed to resolve")
}

/// The `:TAG`, the `@DIGEST`, or both.
fn version(image: &str) -> &str {
    let last = image.rsplit('/').next().unwrap_or(image);
    last.find([':', '@']).map_or("", |at| &last[at..])
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn read(path: &Path) -> io::Result<File> {
    // A link without a target is an error.
    if path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
        return Ok(File::default());
    }
    let text =
        io::read_to_string(regular_file::open(&path.canonicalize()?)?.take(limits::CONFIG_FILE_BYTES + 1))?;
    if text.len() as u64 > limits::CONFIG_FILE_BYTES {
        return Err(io::Error::other(format!("it is larger than {} bytes", limits::CONFIG_FILE_BYTES)));
    }
    File::parse(&text).map_err(io::Error::other)
}

fn failure(message: impl Into<String>) -> Error {
    Error::new("PullImage", Code::Unknown, message)
}
