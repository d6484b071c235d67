//! An API server and its store, as child processes on loopback in a temporary folder. Dropping it stops both.

use std::collections::BTreeSet;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use balsa_lab::Process;
use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpSocket;
use tokio::time::Instant;

use super::client::{Client, Request};
use super::{data, limits};

/// Both servers get these flags. Webhooks are stored but never run: a server must call no URL that the generator made up.
/// A generated policy has no binding, so it does not change the answers to the next script.
const FLAGS: &[&str] = &[
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
    "--authorization-mode=Node,RBAC",
    "--allow-privileged=true",
    "--service-cluster-ip-range=10.96.0.0/16",
    "--service-account-issuer=https://issuer.invalid",
    "--enable-admission-plugins=NodeRestriction",
    "--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook,MutatingAdmissionPolicy",
];
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

#[derive(Clone)]
pub(super) enum Binary {
    Balsa(PathBuf),
    /// kube-apiserver, on the `etcd` in `PATH`.
    Upstream(PathBuf),
}

pub(super) struct Server {
    pub client: Client,
    pub data: PathBuf,
    binary: Binary,
    /// The fixtures that `reset` must create again.
    installed: Vec<Fixture>,
    /// The users that `grant` has made.
    users: BTreeSet<String>,
    // Fields drop in this order: the processes stop before their ports and their folder go.
    processes: Vec<Process>,
    _ports: [TcpSocket; 3],
    _folder: TempDir,
}

/// One verb on one resource or subresource.
pub(super) struct Right<'a> {
    pub verb: &'a str,
    pub group: &'a str,
    pub resource: &'a str,
    pub subresource: &'a str,
}

/// An object that outlives scripts, such as an entry of `setup.yaml`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Fixture {
    pub collection: String,
    pub object: Value,
    /// A path that is served once the object has taken effect.
    pub serves: Option<String>,
}

impl Fixture {
    pub fn named(collection: &str, name: &str) -> Self {
        Self {
            collection: collection.to_owned(),
            object: json!({ "metadata": { "name": name } }),
            serves: None,
        }
    }
}

impl Server {
    /// Returns a ready server that holds the objects of `setup.yaml` in the folder `data`.
    pub async fn start(binary: Binary, data: &Path) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("differ-").tempdir()?;
        let ports = [reserve_port()?, reserve_port()?, reserve_port()?];
        let port = ports[0].local_addr()?.port();
        let store_url = format!("http://{}", ports[1].local_addr()?);
        let peer_url = format!("http://{}", ports[2].local_addr()?);
        let token = format!("{:032x}", rand::random::<u128>());
        fs::write(folder.path().join("tokens.csv"), format!("{token},admin,admin,system:masters\n"))?;

        let (mut store, mut apiserver) = commands(&binary, folder.path())?;
        store.args(["--name=default", "--data-dir=store", &format!("--initial-cluster=default={peer_url}")]);
        store.args(["--listen-client-urls", &store_url, "--advertise-client-urls", &store_url]);
        store.args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url]);
        apiserver.args(FLAGS).args(["--cert-dir=pki", "--token-auth-file=tokens.csv"]);
        apiserver.args([format!("--secure-port={port}"), format!("--etcd-servers={store_url}")]);
        let processes = vec![
            Process::start(store.current_dir(&folder), &folder.path().join("store.log"))?,
            Process::start(apiserver.current_dir(&folder), &folder.path().join("apiserver.log"))?,
        ];
        let mut server = Self {
            client: Client::new(port, token),
            data: data.to_owned(),
            binary,
            installed: Vec::new(),
            users: BTreeSet::new(),
            processes,
            _ports: ports,
            _folder: folder,
        };
        server.wait_until_ready().await?;
        for fixture in data::read::<Vec<Fixture>>(data, "setup.yaml")? {
            server.create(&fixture).await?;
        }
        Ok(server)
    }

    /// Replaces the server by a new one that holds only the fixtures.
    pub async fn reset(&mut self) -> Result<()> {
        self.processes.clear();
        let installed = std::mem::take(&mut self.installed);
        *self = Self::start(self.binary.clone(), &self.data).await?;
        for fixture in installed {
            self.install(fixture).await?;
        }
        Ok(())
    }

    /// Does nothing if the server refuses the object, because it exists or is invalid.
    pub async fn install(&mut self, fixture: Fixture) -> Result<()> {
        let dry_run = format!("{}?dryRun=All", fixture.collection);
        if self.client.send(&Request::new(Method::POST, &dry_run, &fixture.object)).await?.is_success() {
            self.create(&fixture).await?;
            self.installed.push(fixture);
        }
        Ok(())
    }

    /// The name of a user who has this right and no other.
    pub async fn grant(&mut self, right: &Right<'_>) -> Result<String> {
        let Right { verb, group, resource, subresource } = right;
        let user = format!("differ:{verb}:{group}:{resource}:{subresource}");
        if !self.users.insert(user.clone()) {
            return Ok(user);
        }
        let path = format!("{resource}/{subresource}");
        let rule =
            json!({ "verbs": [verb], "apiGroups": [group], "resources": [path.trim_end_matches('/')] });
        let role = json!({ "metadata": { "name": user }, "rules": [rule] });
        self.client.expect(&Request::new(Method::POST, &format!("{RBAC}/clusterroles"), &role)).await?;
        let binding = json!({
            "metadata": { "name": user },
            "roleRef": { "kind": "ClusterRole", "name": user },
            "subjects": [{ "kind": "User", "name": user }],
        });
        self.client
            .expect(&Request::new(Method::POST, &format!("{RBAC}/clusterrolebindings"), &binding))
            .await?;
        let attributes =
            json!({ "verb": verb, "group": group, "resource": resource, "subresource": subresource });
        let review = json!({ "spec": { "user": user, "resourceAttributes": attributes } });
        let review =
            Request::new(Method::POST, "/apis/authorization.k8s.io/v1/subjectaccessreviews", &review);
        self.client.wait(&review, |review| review["status"]["allowed"] == true).await?;
        Ok(user)
    }

    async fn wait_until_ready(&mut self) -> Result<()> {
        let deadline = Instant::now() + limits::WAIT;
        while let Err(error) = self.client.expect(&Request::get("/readyz")).await {
            for process in &mut self.processes {
                if let Some(status) = process.ended() {
                    bail!("a server ended with {status}:\n{}", process.log_tail(20));
                }
            }
            if Instant::now() > deadline {
                return Err(error.context("the server did not become ready"));
            }
            tokio::time::sleep(limits::POLL_INTERVAL * 4).await;
        }
        Ok(())
    }

    async fn create(&mut self, fixture: &Fixture) -> Result<()> {
        self.client.expect(&Request::new(Method::POST, &fixture.collection, &fixture.object)).await?;
        if let Some(path) = &fixture.serves {
            self.client.wait(&Request::get(path), |_| true).await?;
        }
        Ok(())
    }
}

/// The commands of the store and of the API server, with the arguments that only this binary needs.
fn commands(binary: &Binary, folder: &Path) -> Result<(Command, Command)> {
    let (Binary::Balsa(path) | Binary::Upstream(path)) = binary;
    let path = path.canonicalize().with_context(|| format!("find {}", path.display()))?;
    let mut apiserver = Command::new(&path);
    match binary {
        Binary::Balsa(_) => {
            let mut store = Command::new(&path);
            store.arg("store");
            apiserver.arg("apiserver");
            Ok((store, apiserver))
        }
        Binary::Upstream(_) => {
            let key = rcgen::KeyPair::generate()?;
            fs::write(folder.join("sa.key"), key.serialize_pem())?;
            fs::write(folder.join("sa.pub"), key.public_key_pem())?;
            apiserver
                .args(["--service-account-signing-key-file=sa.key", "--service-account-key-file=sa.pub"]);
            let mut store = Command::new("etcd");
            store.arg("--unsafe-no-fsync");
            Ok((store, apiserver))
        }
    }
}

/// Binds a port without listening. The kernel then gives it to no other socket, but a server that names it and sets
/// `SO_REUSEADDR` can listen on it.
fn reserve_port() -> Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    Ok(socket)
}
