//! The kubeconfig file of a webhook: its cluster is the server to ask, its user is who we are there.
//!
//! Paths in it are relative to the file. What we cannot do is refused when the file is read, not at the first call.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_base::certified_key::client_identity;
use balsa_base::reloading_cert::{CertError, ReloadingCert};
use balsa_base::unverified::AnyServer;
use balsa_base::{server_cert, tls_client};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderValue, Uri};
use rustls::ClientConfig;
use rustls::client::ResolvesClientCert;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use serde_json::Value;

use super::https::{HttpsClient, Schemes, TlsError, roots};
use super::logins::{Login, Logins};
use crate::egress::{Egress, Network};

#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{}: not a kubeconfig: {message}", path.display())]
    Parse { path: PathBuf, message: String },
    #[error("{}: {what}", path.display())]
    Content { path: PathBuf, what: String },
    #[error("{}: certificate-authority", path.display())]
    Authority {
        path: PathBuf,
        #[source]
        source: TlsError,
    },
    #[error("{}: client-certificate", path.display())]
    Client {
        path: PathBuf,
        #[source]
        source: CertError,
    },
}

/// How the server is reached.
pub struct Connection {
    pub server: Uri,
    pub https: HttpsClient,
    pub credential: Credential,
}

#[derive(Debug)]
pub enum Credential {
    /// A client certificate, or nothing.
    Tls,
    Header(HeaderValue),
    /// A bearer token, read for each call: it is replaced before it expires.
    TokenFile(PathBuf),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Kubeconfig {
    #[serde(default)]
    current_context: String,
    #[serde(default)]
    clusters: Vec<NamedCluster>,
    #[serde(default)]
    users: Vec<NamedUser>,
    #[serde(default)]
    contexts: Vec<NamedContext>,
}

#[derive(Deserialize)]
struct NamedCluster {
    name: String,
    cluster: Cluster,
}

#[derive(Deserialize)]
struct NamedUser {
    name: String,
    #[serde(default)]
    user: User,
}

#[derive(Deserialize)]
struct NamedContext {
    name: String,
    context: Context,
}

#[derive(Deserialize)]
struct Context {
    #[serde(default)]
    cluster: String,
    #[serde(default)]
    user: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Cluster {
    server: String,
    certificate_authority: Option<PathBuf>,
    certificate_authority_data: Option<String>,
    tls_server_name: Option<String>,
    #[serde(default)]
    insecure_skip_tls_verify: bool,
    proxy_url: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct User {
    client_certificate: Option<PathBuf>,
    client_certificate_data: Option<String>,
    client_key: Option<PathBuf>,
    client_key_data: Option<String>,
    token: Option<String>,
    #[serde(rename = "tokenFile")]
    token_file: Option<PathBuf>,
    username: Option<String>,
    password: Option<String>,
    exec: Option<Value>,
    auth_provider: Option<Value>,
    #[serde(rename = "as")]
    impersonate: Option<String>,
}

impl Kubeconfig {
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or just after a blocking thread has seen the file change"
    )]
    fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
        let text = std::fs::read_to_string(path)
            .map_err(|source| KubeconfigError::Read { path: path.to_owned(), source })?;
        balsa_base::yaml::from_str(&text).map_err(|error| KubeconfigError::Parse {
            path: path.to_owned(),
            message: error.without_snippet().to_string(),
        })
    }
}

impl Credential {
    /// Returns the value of the header `Authorization` for one call.
    pub async fn header(&self) -> Result<Option<HeaderValue>, String> {
        match self {
            Credential::Tls => Ok(None),
            Credential::Header(value) => Ok(Some(value.clone())),
            Credential::TokenFile(path) => {
                let token = tokio::fs::read_to_string(path)
                    .await
                    .map_err(|error| format!("read {}: {error}", path.display()))?;
                let mut value = HeaderValue::from_str(&format!("Bearer {}", token.trim()))
                    .map_err(|_| "the token file holds no token")?;
                value.set_sensitive(true);
                Ok(Some(value))
            }
        }
    }
}

impl Logins {
    pub fn from_kubeconfig(path: &Path) -> Result<Logins, KubeconfigError> {
        let (parsed, file) = (Kubeconfig::read(path)?, File { path });
        let mut by_name = BTreeMap::new();
        for NamedUser { name, user } in parsed.users {
            file.check(&user)?;
            let login = Login { certificate: file.certificate(&user)?, credential: file.credential(&user)? };
            by_name.insert(name, Arc::new(login));
        }
        let current = parsed.contexts.into_iter().find(|entry| entry.name == parsed.current_context);
        Ok(Logins { by_name, current: current.map(|entry| entry.context.user) })
    }
}

impl Connection {
    pub fn from_kubeconfig(
        path: &Path,
        schemes: Schemes,
        egress: &Egress,
    ) -> Result<Connection, KubeconfigError> {
        let parsed = Kubeconfig::read(path)?;
        let file = File { path };
        let context = parsed.contexts.iter().find(|entry| entry.name == parsed.current_context);
        let context = context.ok_or_else(|| file.wrong("current-context names no context of the file"))?;
        let cluster = parsed.clusters.iter().find(|entry| entry.name == context.context.cluster);
        let cluster = &cluster.ok_or_else(|| file.wrong("the current context names no cluster"))?.cluster;
        let nobody = User::default();
        let user = parsed.users.iter().find(|entry| entry.name == context.context.user);
        let user = user.map_or(&nobody, |entry| &entry.user);
        if cluster.proxy_url.is_some() {
            return Err(file.wrong("proxy-url is not supported: name the server itself"));
        }
        file.check(user)?;
        let server: Uri = cluster.server.parse().map_err(|_| file.wrong("server is not a URL"))?;
        let is_plain = schemes == Schemes::HttpToo && server.scheme_str() == Some("http");
        if !(is_plain || server.scheme_str() == Some("https")) || server.host().is_none() {
            return Err(file.wrong("server must be a URL that begins with https://"));
        }
        let name = cluster.tls_server_name.clone().map(ServerName::try_from).transpose();
        let name = name.map_err(|_| file.wrong("tls-server-name is not the name of a host"))?;
        let https = HttpsClient::through(
            egress.dialer(Network::ControlPlane),
            schemes,
            file.tls(cluster, user)?,
            name,
        );
        Ok(Connection { server, https, credential: file.credential(user)? })
    }
}

struct File<'a> {
    path: &'a Path,
}

impl File<'_> {
    fn wrong(&self, what: &str) -> KubeconfigError {
        KubeconfigError::Content { path: self.path.to_owned(), what: what.to_owned() }
    }

    fn check(&self, user: &User) -> Result<(), KubeconfigError> {
        let unsupported = [
            (user.exec.is_some(), "exec is not supported: use tokenFile or a client certificate"),
            (
                user.auth_provider.is_some(),
                "auth-provider is not supported: use tokenFile or a client certificate",
            ),
            (user.impersonate.is_some(), "as is not supported: name the credentials of the user itself"),
        ];
        match unsupported.iter().find(|(is_given, _)| *is_given) {
            Some((_, why)) => Err(self.wrong(why)),
            None => Ok(()),
        }
    }

    fn beside(&self, file: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new(".")).join(file)
    }

    /// What a field says itself, or the file that its other form names.
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or just after a blocking thread has seen the file change"
    )]
    fn bytes(
        &self,
        data: &Option<String>,
        file: &Option<PathBuf>,
        field: &str,
    ) -> Result<Option<Vec<u8>>, KubeconfigError> {
        if let Some(data) = data {
            let decoded = balsa_schema::go_base64::decode(data.trim());
            return decoded.map(Some).map_err(|_| self.wrong(&format!("{field}-data is not valid base64")));
        }
        let Some(file) = file else { return Ok(None) };
        let path = self.beside(file);
        std::fs::read(&path).map(Some).map_err(|source| KubeconfigError::Read { path, source })
    }

    fn tls(&self, cluster: &Cluster, user: &User) -> Result<ClientConfig, KubeconfigError> {
        let mut tls = if cluster.insecure_skip_tls_verify {
            tls_client::anonymous(Arc::new(AnyServer::new(&aws_lc_rs::default_provider())))
        } else {
            let (data, file) = (&cluster.certificate_authority_data, &cluster.certificate_authority);
            let pem = self.bytes(data, file, "certificate-authority")?;
            let roots = roots(pem.as_deref())
                .map_err(|source| KubeconfigError::Authority { path: self.path.to_owned(), source })?;
            tls_client::anonymous(server_cert::verifier(roots))
        };
        if let Some(shown) = self.certificate(user)? {
            tls.client_auth_cert_resolver = shown;
        }
        Ok(tls)
    }

    fn certificate(&self, user: &User) -> Result<Option<Arc<dyn ResolvesClientCert>>, KubeconfigError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        if let (Some(cert), Some(key), None, None) =
            (&user.client_certificate, &user.client_key, &user.client_certificate_data, &user.client_key_data)
        {
            let shown = ReloadingCert::open(self.beside(cert), self.beside(key), provider)
                .map_err(|source| KubeconfigError::Client { path: self.path.to_owned(), source })?;
            return Ok(Some(Arc::new(shown)));
        }
        let cert =
            self.bytes(&user.client_certificate_data, &user.client_certificate, "client-certificate")?;
        let key = self.bytes(&user.client_key_data, &user.client_key, "client-key")?;
        let (cert, key) = match (cert, key) {
            (Some(cert), Some(key)) => (cert, key),
            (None, None) => return Ok(None),
            _ => return Err(self.wrong("client-certificate and client-key go together")),
        };
        let unusable = |_| self.wrong("client-certificate and client-key are not a usable pair");
        Ok(Some(client_identity(&cert, &key).map_err(unusable)?))
    }

    fn credential(&self, user: &User) -> Result<Credential, KubeconfigError> {
        if let Some(file) = &user.token_file {
            return Ok(Credential::TokenFile(self.beside(file)));
        }
        let text = match (&user.token, &user.username) {
            (Some(token), _) => format!("Bearer {token}"),
            (None, Some(name)) => {
                let password = user.password.as_deref().unwrap_or_default();
                format!("Basic {}", STANDARD.encode(format!("{name}:{password}")))
            }
            (None, None) => return Ok(Credential::Tls),
        };
        let mut header = HeaderValue::from_str(&text)
            .map_err(|_| self.wrong("the token has characters that a header cannot carry"))?;
        header.set_sensitive(true);
        Ok(Credential::Header(header))
    }
}
