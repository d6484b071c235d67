//! Reads the API server's address and the client's credentials from a kubeconfig.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use balsa_base::blocking::in_place;
use balsa_base::reloading_cert::{Stamp, stamp};

/// The extension of a kubeconfig's cluster whose `servers` lists all apiservers. Other programs ignore it.
pub const SERVERS_EXTENSION: &str = "balsa/apiservers";

/// What a [`Client`](super::Client) needs to connect.
///
/// A client follows the kubeconfig that this was read from. A field that the caller has changed since stays as it is.
#[derive(Clone)]
pub struct ClientConfig {
    /// `https://host:6443`
    pub server: String,
    /// PEM certificates that the server's chain must end in.
    pub ca_pem: Vec<u8>,
    pub credential: Credential,
    /// Also the field manager of writes, up to the first `/`.
    pub user_agent: String,
    /// The name that a server's certificate must have, if not the host of its URL.
    pub tls_server_name: Option<String>,
    /// The kubeconfig's `insecure-skip-tls-verify`.
    pub(super) skips_verification: bool,
    pub(super) is_node: bool,
    origin: Option<Arc<Origin>>,
}

/// A kubeconfig as it was read.
struct Origin {
    path: PathBuf,
    stamps: Stamps,
    config: ClientConfig,
    servers: Vec<String>,
}

/// The state of each file just before it was read.
#[derive(Clone, Default)]
pub(super) struct Stamps(Vec<(PathBuf, Option<Stamp>)>);

impl Stamps {
    pub fn have_changed(&self) -> bool {
        self.0.iter().any(|(path, seen)| stamp(path) != *seen)
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    fn read(&mut self, path: PathBuf) -> Result<Vec<u8>, ConfigError> {
        self.0.push((path.clone(), stamp(&path)));
        in_place(|| std::fs::read(&path)).map_err(|source| ConfigError::Read { path, source })
    }
}

/// Who we are to the server.
#[derive(Clone, PartialEq, Eq)]
pub enum Credential {
    ClientCert { cert_pem: Vec<u8>, key_pem: Vec<u8> },
    Token(String),
}

/// Secrets stay out of logs.
impl std::fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientConfig")
            .field("server", &self.server)
            .field("user_agent", &self.user_agent)
            .finish_non_exhaustive()
    }
}

/// Why a kubeconfig cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read {path}: give --kubeconfig a file that exists and that this user may read")]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{path} is not a kubeconfig: {message}")]
    Parse { path: PathBuf, message: String },
    #[error("{path}: {what} is missing: name it in the current context, or set one with kubectl config")]
    Missing { path: PathBuf, what: String },
    #[error("{path}: {what} is not valid base64")]
    Base64 { path: PathBuf, what: &'static str },
}

#[derive(Deserialize)]
struct Kubeconfig {
    #[serde(default, rename = "current-context")]
    current_context: String,
    #[serde(default)]
    clusters: Vec<Named<ClusterEntry>>,
    #[serde(default)]
    users: Vec<Named<UserEntry>>,
    #[serde(default)]
    contexts: Vec<Named<ContextEntry>>,
}

#[derive(Deserialize)]
struct Named<T> {
    name: String,
    #[serde(alias = "cluster", alias = "user", alias = "context")]
    entry: T,
}

#[derive(Deserialize)]
struct ClusterEntry {
    server: String,
    #[serde(rename = "certificate-authority-data")]
    ca_data: Option<String>,
    #[serde(rename = "certificate-authority")]
    ca_file: Option<PathBuf>,
    #[serde(rename = "tls-server-name")]
    tls_server_name: Option<String>,
    #[serde(default, rename = "insecure-skip-tls-verify")]
    skips_verification: bool,
    extensions: Option<Vec<serde_json::Value>>,
}

impl ClusterEntry {
    /// A list without `server` is void: the file was pointed elsewhere by hand, or by `kubectl config`.
    fn servers(&self) -> Vec<String> {
        let ours = self.extensions.iter().flatten().find(|entry| entry["name"] == SERVERS_EXTENSION);
        let listed = ours.and_then(|entry| Vec::<String>::deserialize(&entry["extension"]["servers"]).ok());
        listed.filter(|servers| servers.contains(&self.server)).unwrap_or_default()
    }
}

#[derive(Deserialize)]
struct UserEntry {
    #[serde(rename = "client-certificate-data")]
    cert_data: Option<String>,
    #[serde(rename = "client-certificate")]
    cert_file: Option<PathBuf>,
    #[serde(rename = "client-key-data")]
    key_data: Option<String>,
    #[serde(rename = "client-key")]
    key_file: Option<PathBuf>,
    token: Option<String>,
    #[serde(rename = "tokenFile")]
    token_file: Option<PathBuf>,
}

#[derive(Deserialize)]
struct ContextEntry {
    cluster: String,
    user: String,
}

impl ClientConfig {
    /// One server and a fixed credential.
    pub fn new(server: &str, ca_pem: Vec<u8>, credential: Credential, user_agent: &str) -> Self {
        let (server, user_agent) = (server.to_owned(), user_agent.to_owned());
        Self {
            server,
            ca_pem,
            credential,
            user_agent,
            tls_server_name: None,
            skips_verification: false,
            is_node: false,
            origin: None,
        }
    }

    /// The current context of a kubeconfig file. Paths in it are relative to the file.
    pub fn from_kubeconfig(path: &Path, user_agent: &str) -> Result<Self, ConfigError> {
        Self::read(path, user_agent, &mut Stamps::default())
    }

    /// The same identity for one server alone, even if that is the first of the kubeconfig. Nothing is read again.
    pub fn pinned_to(&self, server: &str) -> Self {
        Self { server: server.to_owned(), origin: None, ..self.clone() }
    }

    /// All servers, the preferred one first.
    pub(super) fn servers(&self) -> Vec<&str> {
        let origin = self.origin.iter().filter(|origin| origin.config.server == self.server);
        let others = origin.flat_map(|origin| &origin.servers).filter(|server| **server != self.server);
        std::iter::once(&self.server).chain(others).map(String::as_str).collect()
    }

    pub(super) fn stamps(&self) -> Stamps {
        self.origin.as_ref().map(|origin| origin.stamps.clone()).unwrap_or_default()
    }

    /// Replaces `stamps` even on failure, so that a broken file is read again only after its next change.
    pub(super) fn read_again(&self, stamps: &mut Stamps) -> Result<Self, ConfigError> {
        fn keep_override<T: Clone + PartialEq>(new: &mut T, given: &T, read: &T) {
            if given != read {
                new.clone_from(given);
            }
        }
        let Some(Origin { path, config: read, .. }) = self.origin.as_deref() else { return Ok(self.clone()) };
        *stamps = Stamps::default();
        let mut new = Self::read(path, &self.user_agent, stamps)?;
        keep_override(&mut new.server, &self.server, &read.server);
        keep_override(&mut new.ca_pem, &self.ca_pem, &read.ca_pem);
        keep_override(&mut new.credential, &self.credential, &read.credential);
        keep_override(&mut new.tls_server_name, &self.tls_server_name, &read.tls_server_name);
        Ok(Self { is_node: self.is_node, ..new })
    }

    fn read(path: &Path, user_agent: &str, stamps: &mut Stamps) -> Result<Self, ConfigError> {
        let file = KubeconfigFile::read(path, stamps)?;
        let context = file.pick(&file.parsed.contexts, &file.parsed.current_context, "context")?;
        let cluster = file.pick(&file.parsed.clusters, &context.cluster, "cluster")?;
        let user = file.pick(&file.parsed.users, &context.user, "user")?;
        let has_ca = cluster.ca_data.is_some() || cluster.ca_file.is_some();
        let ca_pem = if cluster.skips_verification && !has_ca {
            Vec::new()
        } else {
            file.pem(&cluster.ca_data, &cluster.ca_file, "certificate-authority-data")?
        };
        let mut config = Self::new(&cluster.server, ca_pem, file.credential(user)?, user_agent);
        config.skips_verification = cluster.skips_verification && !has_ca;
        config.tls_server_name = cluster.tls_server_name.clone().filter(|name| !name.is_empty());
        let (servers, stamps) = (cluster.servers(), Stamps::clone(&file.stamps.borrow()));
        let origin = Origin { path: path.to_owned(), stamps, config: config.clone(), servers };
        Ok(Self { origin: Some(Arc::new(origin)), ..config })
    }
}

struct KubeconfigFile<'s> {
    path: PathBuf,
    parsed: Kubeconfig,
    stamps: RefCell<&'s mut Stamps>,
}

impl<'s> KubeconfigFile<'s> {
    fn read(path: &Path, stamps: &'s mut Stamps) -> Result<Self, ConfigError> {
        let text = stamps.read(path.to_owned())?;
        let parsed = balsa_base::yaml::from_str(&String::from_utf8_lossy(&text)).map_err(|error| {
            ConfigError::Parse { path: path.to_owned(), message: error.without_snippet().to_string() }
        })?;
        Ok(Self { path: path.to_owned(), parsed, stamps: RefCell::new(stamps) })
    }

    fn pick<'a, T>(&self, entries: &'a [Named<T>], name: &str, what: &str) -> Result<&'a T, ConfigError> {
        let found = entries.iter().find(|entry| entry.name == name);
        found.map(|named| &named.entry).ok_or_else(|| self.missing(&format!("{what} {name:?}")))
    }

    fn credential(&self, user: &UserEntry) -> Result<Credential, ConfigError> {
        if let Some(token) = &user.token {
            return Ok(Credential::Token(token.clone()));
        }
        if let Some(file) = &user.token_file {
            let token = self.read_beside(file)?;
            return Ok(Credential::Token(String::from_utf8_lossy(&token).trim().to_owned()));
        }
        Ok(Credential::ClientCert {
            cert_pem: self.pem(&user.cert_data, &user.cert_file, "client-certificate-data")?,
            key_pem: self.pem(&user.key_data, &user.key_file, "client-key-data")?,
        })
    }

    fn pem(
        &self,
        data: &Option<String>,
        file: &Option<PathBuf>,
        what: &'static str,
    ) -> Result<Vec<u8>, ConfigError> {
        match (data, file) {
            (Some(data), _) => STANDARD
                .decode(data.trim())
                .map_err(|_| ConfigError::Base64 { path: self.path.clone(), what }),
            (None, Some(file)) => self.read_beside(file),
            (None, None) => Err(self.missing(what)),
        }
    }

    fn read_beside(&self, file: &Path) -> Result<Vec<u8>, ConfigError> {
        let path = self.path.parent().unwrap_or(Path::new(".")).join(file);
        self.stamps.borrow_mut().read(path)
    }

    fn missing(&self, what: &str) -> ConfigError {
        ConfigError::Missing { path: self.path.clone(), what: what.to_owned() }
    }
}
