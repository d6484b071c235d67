//! Creates the cluster's certificates at the first start and reuses them later.
//!
//! In: a directory and the names under which the API server is reached. Out: a [`Pki`] that serves, signs
//! and writes kubeconfig files. Files carry kubeadm's names (`ca.crt`, `apiserver.crt`, `sa.key`, …), so a
//! directory that was made by stock tools is accepted as it is.
//! Invariants: a private key is never readable by others (0600), and one that exists is never replaced: a broken
//! one is an error that names the file. A certificate that cannot be used any more (foreign issuer, missing name, in the last
//! third of its life) is reissued for the same key; that of a CA never is, since that would cut off every client.
//! In the `--cert-dir` of a lone API server, only certificates of that directory's CA are reissued.

mod authority;
mod cert_info;
mod files;
mod flags;
mod kubeconfig;
#[cfg(test)]
pub(crate) mod pki_test;
mod request;
mod store;

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_base::atomic_file;
use rcgen::KeyPair;

use self::authority::Ownership;

pub use self::authority::{Authority, CertKey, DEFAULT_LIFETIME, Usage};
pub use self::cert_info::CertInfo;
pub(crate) use self::cert_info::uid_in;
pub use self::files::{write_private, write_public};
pub use self::flags::Part;
pub use self::kubeconfig::Kubeconfig;
pub use self::request::{new_key_and_request, signing_request};
pub use self::store::StoreCerts;

/// The name in the certificate that the API server shows to the API servers behind it.
pub const FRONT_PROXY_CLIENT: &str = "front-proxy-client";

/// What the serving certificate must cover.
#[derive(Clone, Debug)]
pub struct PkiOptions {
    pub host_name: String,
    pub advertise_address: IpAddr,
    /// The first address of the service range: the ClusterIP of the `kubernetes` Service.
    pub service_address: IpAddr,
    /// Usually `cluster.local`.
    pub cluster_domain: String,
    /// Further names and addresses, as given by `--tls-san` and the like.
    pub extra_sans: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("cannot create the certificate directory {}", path.display())]
    CreateDirectory {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{} is missing but {} exists: restore it, or remove both to start with a new one", missing.display(), present.display())]
    HalfPair { missing: PathBuf, present: PathBuf },
    #[error("{} is not a readable {what}: restore it from a backup, or remove it together with its pair", path.display())]
    Broken { path: PathBuf, what: &'static str },
    #[error("{} does not belong to {}", key.display(), certificate.display())]
    Mismatch { key: PathBuf, certificate: PathBuf },
    #[error("{} expired: replace the cluster's CA", path.display())]
    CaExpired { path: PathBuf },
    #[error("a certificate for {subject:?} can carry one organization, not {count}")]
    Organizations { subject: String, count: usize },
    #[error("the signing request for {subject:?} is not PKCS#10 in PEM with a valid signature")]
    Request { subject: String },
    #[error("cannot make a certificate for {subject:?}")]
    Issue {
        subject: String,
        #[source]
        source: rcgen::Error,
    },
}

/// Where a certificate that is read again when it changes, and its key are.
#[derive(Clone, Debug)]
pub struct ServingFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// The key that signs service account tokens.
#[derive(Clone)]
pub struct TokenKey {
    pub private_pem: String,
    pub public_pem: String,
}

impl TokenKey {
    pub fn generate() -> Result<Self, PkiError> {
        let key = authority::new_key("service accounts")?;
        Ok(Self { private_pem: key.serialize_pem(), public_pem: key.public_key_pem() })
    }
}

/// A loaded certificate directory. Cheap to keep; issues more certificates on demand.
pub struct Pki {
    directory: PathBuf,
    authority: Authority,
    serving: CertKey,
    token_key: TokenKey,
    front_proxy_ca_pem: String,
}

impl Pki {
    /// Loads `directory`, and creates or reissues missing files. Every leaf that is issued from now on lasts for `lifetime`.
    pub fn ensure_with_lifetime(
        directory: &Path,
        options: &PkiOptions,
        lifetime: Duration,
    ) -> Result<Self, PkiError> {
        Self::open(directory, options, lifetime, Ownership::Exclusive)
    }

    /// Like [`Pki::ensure`], for a directory that other programs write to. Certificates of other CAs and the `given` files
    /// are used as they are.
    pub(crate) fn ensure_shared(
        directory: &Path,
        options: &PkiOptions,
        given: Vec<PathBuf>,
    ) -> Result<Self, PkiError> {
        Self::open(directory, options, DEFAULT_LIFETIME, Ownership::Shared { given })
    }

    fn open(
        directory: &Path,
        options: &PkiOptions,
        lifetime: Duration,
        ownership: Ownership,
    ) -> Result<Self, PkiError> {
        files::create_directory(directory)?;
        let mut authority =
            Authority::ensure(&directory.join("ca.crt"), &directory.join("ca.key"), "kubernetes")?
                .with_lifetime(lifetime);
        authority.ownership = ownership;
        let serving = authority.ensure_leaf(
            directory,
            "apiserver",
            &Usage::Server { common_name: "kube-apiserver".into(), sans: options.serving_names() },
        )?;
        let token_key = ensure_token_key(directory, &authority.ownership)?;
        let front_proxy_ca_pem = ensure_front_proxy(directory, &authority)?;
        Ok(Self { directory: directory.to_owned(), authority, serving, token_key, front_proxy_ca_pem })
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    pub fn ca_pem(&self) -> &str {
        self.authority.certificate_pem()
    }

    pub fn serving(&self) -> &CertKey {
        &self.serving
    }

    /// Where [`Pki::serving`] is kept.
    pub fn serving_files(&self) -> ServingFiles {
        let file = |name: &str| self.directory.join(name);
        ServingFiles { certificate: file("apiserver.crt"), key: file("apiserver.key") }
    }

    /// The authority of those who may say in headers who asks. It is none for clients: who has its key can be anybody.
    pub fn front_proxy_ca_pem(&self) -> &str {
        &self.front_proxy_ca_pem
    }

    /// What the API server shows to the API servers behind it.
    pub fn front_proxy_files(&self) -> ServingFiles {
        let file = |ending: &str| self.directory.join(format!("{FRONT_PROXY_CLIENT}.{ending}"));
        ServingFiles { certificate: file("crt"), key: file("key") }
    }

    pub fn token_key(&self) -> &TokenKey {
        &self.token_key
    }

    /// A client certificate in memory: the user `common_name` in the group `organizations`, at most one (rcgen
    /// writes each kind of name once).
    pub fn issue_client(&self, common_name: &str, organizations: &[&str]) -> Result<CertKey, PkiError> {
        self.authority.issue(&client_usage(common_name, organizations))
    }

    /// A serving certificate in memory, as a kubelet needs it for its own port.
    pub fn issue_server(&self, common_name: &str, sans: &[String]) -> Result<CertKey, PkiError> {
        self.authority.issue(&Usage::Server { common_name: common_name.to_owned(), sans: sans.to_vec() })
    }

    /// Like [`Pki::issue_client`], kept as `<name>.crt` and `<name>.key` and reused while it is good.
    pub fn ensure_client(
        &self,
        name: &str,
        common_name: &str,
        organizations: &[&str],
    ) -> Result<CertKey, PkiError> {
        self.authority.ensure_leaf(&self.directory, name, &client_usage(common_name, organizations))
    }

    /// What the API server shows to nodes: a user of its own in no group, since a node that is asked could be anybody's.
    /// What it may do there is bound to `system:kubelet-api-admin`. One of a superuser, as they once were, is replaced.
    pub fn ensure_kubelet_client(&self) -> Result<CertKey, PkiError> {
        self.ensure_client("apiserver-kubelet-client", "kube-apiserver-kubelet-client", &[])
    }

    /// Where [`Pki::ensure_kubelet_client`] keeps its pair.
    pub fn kubelet_client_files(&self) -> ServingFiles {
        let file = |ending: &str| self.directory.join(format!("apiserver-kubelet-client.{ending}"));
        ServingFiles { certificate: file("crt"), key: file("key") }
    }

    /// Like [`Pki::issue_server`], kept as `<name>.crt` and `<name>.key` and reused while it is good.
    pub fn ensure_server(&self, name: &str, common_name: &str, sans: &[String]) -> Result<CertKey, PkiError> {
        let usage = Usage::Server { common_name: common_name.to_owned(), sans: sans.to_vec() };
        self.authority.ensure_leaf(&self.directory, name, &usage)
    }

    /// The store's own CA and its server, peer and client certificates, under `etcd/` as kubeadm keeps them.
    pub fn ensure_store(&self, member_name: &str, sans: &[String]) -> Result<StoreCerts, PkiError> {
        store::ensure(&self.directory, member_name, sans, self.authority.lifetime)
    }

    /// Writes a kubeconfig with everything embedded, for the user that `credential` names.
    pub fn write_kubeconfig(
        &self,
        path: &Path,
        server: &str,
        user: &str,
        credential: &CertKey,
    ) -> Result<(), PkiError> {
        Kubeconfig { server, user, ca_pem: self.ca_pem(), credential }.write(path, &[])
    }
}

fn client_usage(common_name: &str, organizations: &[&str]) -> Usage {
    Usage::Client {
        common_name: common_name.to_owned(),
        organizations: organizations.iter().map(|name| (*name).to_owned()).collect(),
    }
}

impl PkiOptions {
    /// Every name under which pods, nodes and people reach the API server.
    pub fn serving_names(&self) -> Vec<String> {
        let mut sans: Vec<String> = ["kubernetes", "kubernetes.default", "kubernetes.default.svc"]
            .map(str::to_owned)
            .into_iter()
            .chain([
                format!("kubernetes.default.svc.{}", self.cluster_domain),
                "localhost".to_owned(),
                self.host_name.to_lowercase(),
                "127.0.0.1".to_owned(),
                self.advertise_address.to_string(),
                self.service_address.to_string(),
            ])
            .chain(self.extra_sans.iter().cloned())
            .filter(|san| !san.is_empty())
            .collect();
        sans.sort();
        sans.dedup();
        sans
    }
}

/// Returns the certificate of the authority.
fn ensure_front_proxy(directory: &Path, cluster_ca: &Authority) -> Result<String, PkiError> {
    let file = |name: &str| directory.join(name);
    let mut authority =
        Authority::ensure(&file("front-proxy-ca.crt"), &file("front-proxy-ca.key"), "front-proxy-ca")?
            .with_lifetime(cluster_ca.lifetime);
    authority.ownership = cluster_ca.ownership.clone();
    authority.ensure_leaf(directory, FRONT_PROXY_CLIENT, &client_usage(FRONT_PROXY_CLIENT, &[]))?;
    Ok(authority.certificate_pem().to_owned())
}

fn ensure_token_key(directory: &Path, ownership: &Ownership) -> Result<TokenKey, PkiError> {
    let private_path = directory.join("sa.key");
    let public_path = directory.join("sa.pub");
    if let Some(private_pem) = files::read_if_there(&private_path)? {
        let key = KeyPair::from_pem(&private_pem)
            .map_err(|_| PkiError::Broken { path: private_path, what: "private key" })?;
        let public_pem = key.public_key_pem();
        // The file may list other keys too, whose tokens are still in use.
        let is_outdated =
            |found: String| matches!(ownership, Ownership::Exclusive) && !found.contains(&public_pem);
        if files::read_if_there(&public_path)?.is_none_or(is_outdated) {
            files::write_atomically(&public_path, public_pem.as_bytes(), atomic_file::PUBLIC)?;
        }
        return Ok(TokenKey { private_pem, public_pem });
    }
    if files::read_if_there(&public_path)?.is_some() {
        return Err(PkiError::HalfPair { missing: private_path, present: public_path });
    }
    let token_key = TokenKey::generate()?;
    files::write_atomically(&private_path, token_key.private_pem.as_bytes(), atomic_file::PRIVATE)?;
    files::write_atomically(&public_path, token_key.public_pem.as_bytes(), atomic_file::PUBLIC)?;
    Ok(token_key)
}
