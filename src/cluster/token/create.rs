//! Makes a token, and gets the cluster ready for the machine that will use it.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_apiserver::pki::CertInfo;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;

use super::stored::StoredToken;
use super::text::{ID_LETTERS, SECRET_LETTERS, Token};
use crate::cluster::machines::certificates::read;
use crate::cluster::machines::identity::random_word;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::protocol::{CLUSTER_INFO, KUBELET_GROUP, PUBLIC_NAMESPACE};
use crate::cluster::machines::role::choose_role;
use crate::cluster::machines::{Admin, Role, State};
use crate::host::retry::until_done;
use crate::host::{lock, presence};

/// kubeadm's default.
const WORKER_TTL: Duration = Duration::from_hours(24);
/// kubeadm keeps the keys for a new control plane as long.
const PRIVILEGED_TTL: Duration = Duration::from_hours(2);
/// Covers a restart of the store on a slow machine.
const READY_TIMEOUT: Duration = Duration::from_secs(90);

pub struct Wish {
    pub role: Role,
    pub ttl: Duration,
}

impl Wish {
    pub fn new(role: Role) -> Self {
        Self { role, ttl: if role.is_privileged() { PRIVILEGED_TTL } else { WORKER_TTL } }
    }
}

/// Returns the line for the next machine.
pub async fn create(admin: &Admin, wish: &Wish) -> Result<String> {
    let role = choose_role(wish.role, None, &admin.state.cluster).map_err(anyhow::Error::msg)?;
    prepare(admin, role).await?;
    let token = store(admin, &role.token_group(), wish.ttl).await?;
    Ok(format!("balsa join {} --token {token}", server(&admin.state)))
}

/// Returns the server, the token and the hash, in the words of kubeadm's discovery.
pub async fn create_for_kubelets(admin: &Admin, ttl: Duration) -> Result<String> {
    prepare(admin, Role::Worker).await?;
    let token = store(admin, KUBELET_GROUP, ttl).await?;
    let (server, bearer) = (server(&admin.state), token.bearer());
    Ok(format!("{server} --token {bearer} --discovery-token-ca-cert-hash sha256:{}", token.ca_hash))
}

fn server(state: &State) -> String {
    let url = state.endpoint_url().unwrap_or_else(|| state.place.apiserver_url());
    url.trim_start_matches("https://").to_owned()
}

async fn prepare(admin: &Admin, role: Role) -> Result<()> {
    let Admin { layout, state, .. } = admin;
    ensure!(lock::is_held(layout), "this machine is not running: start it with balsa up");
    ensure!(
        presence::exists(&layout.machine_file())?,
        "this machine runs an earlier release: restart balsa up with this program; containers go on running"
    );
    ensure!(
        !state.place.address.is_loopback(),
        "other machines cannot reach this one at {}: restart balsa up with --node-ip",
        state.place.address
    );
    let needs_store = role.is_privileged() && !state.cluster.has_foreign_store();
    if needs_store {
        State::change(layout, |state| state.is_open = true)?;
    }
    let is_ready = || async {
        if needs_store {
            check_store_is_open(admin).await?;
        }
        Ok(admin.api.get::<ConfigMap>(PUBLIC_NAMESPACE, CLUSTER_INFO).await?)
    };
    let waited = tokio::time::timeout(READY_TIMEOUT, until_done("the cluster", is_ready)).await;
    waited.map(drop).map_err(|_| anyhow!("the cluster is not ready for another machine: see balsa status"))
}

async fn check_store_is_open(admin: &Admin) -> Result<()> {
    let (_, list) = admin.store.connect().await?;
    let loopback = admin.state.place.on_loopback().peer_url();
    let is_closed = list.members.iter().any(|member| member.peer_ur_ls.contains(&loopback));
    ensure!(!is_closed, "the store still listens on loopback only");
    Ok(())
}

async fn store(admin: &Admin, group: &str, ttl: Duration) -> Result<Token> {
    let end = Timestamp::now().checked_add(ttl).context("--ttl is too long")?;
    let token = Token {
        id: random_word(ID_LETTERS),
        secret: random_word(SECRET_LETTERS),
        expires: Timestamp::from_second(end.as_second())?,
        ca_hash: ca_hash(admin)?,
    };
    StoredToken::create(&admin.api, &token, group).await.context("store the token")?;
    Ok(token)
}

/// While the CA is being replaced there are two. The token names the one that signed this apiserver's certificate.
fn ca_hash(Admin { layout, .. }: &Admin) -> Result<String> {
    let serving = CertInfo::read(&read(&layout.certificate("apiserver"))?);
    let mut cas = CertInfo::read_all(&read(&layout.certificate(Ca::Cluster.stem()))?).into_iter();
    let signer = serving.and_then(|serving| cas.find(|ca| serving.is_signed_by(ca)));
    Ok(signer.context("the apiserver's certificate is not from the cluster's CA: restart balsa up")?.key_hash)
}
