//! `invitation` and `join`: the two calls of a machine that has only a token.
//!
//! `invitation` makes all checks and changes nothing. `join` repeats them, signs, spends the token and writes the
//! record, in this order. A machine that shows the same secret may repeat `join`.

use std::collections::BTreeMap;

use balsa_apiserver::pki::CertInfo;
use balsa_apiserver::request::User;
use balsa_schema::error::ApiError;
use k8s_openapi::api::core::v1::Node;
use serde::{Deserialize, Serialize};

use super::{Service, claim, conflict, refused, renew, unavailable};
use crate::cluster::machines::backup_policy::Recipients;
use crate::cluster::machines::certificates::{self, Files};
use crate::cluster::machines::identity::uid_of;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::protocol::Lineage;
use crate::cluster::machines::role::choose_role;
use crate::cluster::machines::shared_config::{SharedConfig, Terms};
use crate::cluster::machines::{ClusterSettings, Identity, Place, Record, Role, View};
use crate::cluster::settings::shared;
use crate::cluster::token::stored::StoredToken;

/// The names under which a control plane gets the CA, certificate and key for a foreign store.
pub const ETCD_FILES: [&str; 3] =
    ["foreign-etcd/ca.crt", "foreign-etcd/client.crt", "foreign-etcd/client.key"];

#[derive(Clone, Serialize, Deserialize)]
pub struct Applicant {
    pub name: String,
    pub secret: String,
    /// `None` asks for the role of the token.
    pub role: Option<Role>,
    pub place: Place,
    /// The cluster that the machine has been in.
    pub former_cluster: Option<Lineage>,
    /// The machine's certificate from that time.
    pub former_certificate: Option<String>,
    /// False from a release without `balsa config`, which also signs no uid into certificates.
    #[serde(default)]
    pub follows_config: bool,
    /// See [`shared::is_known`].
    #[serde(default)]
    pub known_settings: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct Invitation {
    pub role: Role,
    pub cluster: ClusterSettings,
    /// Whether the cluster has this very machine already.
    pub is_known: bool,
    /// Whether this very machine was removed. It then joins with a new secret, so its old certificate stays void.
    pub was_removed: bool,
    /// Without the secrets of the keys, because the token is not spent yet.
    #[serde(default)]
    pub config: SharedConfig,
    /// Only for a control plane.
    pub terms: Option<Terms>,
    /// Only for a control plane: the inviting machine's own flag, which it inherits unless it has one.
    #[serde(default)]
    pub recipients: Recipients,
}

#[derive(Serialize, Deserialize)]
pub struct Request {
    pub applicant: Applicant,
    /// PKCS#10 requests by the stem of their leaf.
    pub requests: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
pub struct Response {
    pub files: Files,
    pub view: View,
    #[serde(default)]
    pub config: SharedConfig,
}

/// An applicant that has passed all checks.
struct Admission {
    token: StoredToken,
    record: Record,
    invitation: Invitation,
}

pub(super) async fn invite(
    service: &Service,
    user: &User,
    applicant: Applicant,
) -> Result<Invitation, ApiError> {
    Ok(admit(service, user, applicant).await?.invitation)
}

pub(super) async fn answer(service: &Service, user: &User, request: Request) -> Result<Response, ApiError> {
    let Admission { token, record, invitation } = admit(service, user, request.applicant).await?;
    if invitation.was_removed {
        return Err(refused("this machine was removed while it joined: join again with a new token"));
    }
    let mut files = renew::issue(service, &record, &request.requests)?;
    if record.identity.role.is_control_plane() {
        let own = &service.settings.state.etcd_files;
        for (name, path) in ETCD_FILES.into_iter().zip([&own.ca, &own.certificate, &own.key]) {
            if let Some(path) = path {
                files.insert(name.to_owned(), certificates::read(path).map_err(unavailable)?);
            }
        }
    }
    enrol(service, &token, &record).await?;
    tracing::info!(name = record.identity.name, role = %record.identity.role, "a machine joined");
    let view = service.roster.borrow().view(&record, invitation.cluster.epoch);
    // It is read after the record is written: a rollout has either reached this copy, or will find the record.
    let config =
        SharedConfig::load(&service.settings.layout).map_err(unavailable)?.for_role(record.identity.role);
    Ok(Response { files, view, config })
}

/// Both writes compare and swap, so of two machines with one token, or with one name, only one gets in.
async fn enrol(service: &Service, token: &StoredToken, record: &Record) -> Result<(), ApiError> {
    let api = &service.records.api;
    let mut spent = None;
    if token.role().is_some_and(Role::is_privileged) && token.used_by().is_none() {
        let written = token.set_used_by(api, Some(&record.identity)).await;
        spent =
            Some(written.map_err(|error| if error.is_conflict() { conflict() } else { unavailable(error) })?);
    }
    if service.records.put(record).await.map_err(unavailable)?.is_some() {
        return Ok(());
    }
    let winner = service.records.get(&record.identity.name).await.map_err(unavailable)?;
    if let Some(spent) =
        spent.filter(|_| winner.is_some_and(|winner| winner.identity.uid != record.identity.uid))
    {
        spent.set_used_by(api, None).await.map_err(unavailable)?;
    }
    Err(conflict())
}

async fn admit(service: &Service, user: &User, applicant: Applicant) -> Result<Admission, ApiError> {
    let id = user.name.strip_prefix("system:bootstrap:").ok_or_else(|| refused("this call needs a token"))?;
    let Applicant {
        name,
        secret,
        role,
        place,
        former_cluster,
        former_certificate,
        follows_config,
        known_settings,
    } = applicant;
    let cluster = service.settings.state.cluster.clone();
    former_cluster.iter().try_for_each(|former| check_lineage(former, &cluster)).map_err(refused)?;
    claim::check_name(&name).map_err(refused)?;
    service.until_ready().await;
    let token = StoredToken::get(&service.records.api, id).await.map_err(unavailable)?;
    let token = token.ok_or_else(ApiError::unauthorized)?;
    let granted = token
        .role()
        .ok_or_else(|| refused("the token is not for balsa join: make one with balsa token create"))?;
    let role = choose_role(granted, role, &cluster).map_err(refused)?;
    let mut record = Record::new(Identity { name, uid: uid_of(&secret), role }, place);
    let stored = service.records.get(&record.identity.name).await.map_err(unavailable)?;
    let own = stored.as_ref().filter(|stored| stored.identity.uid == record.identity.uid);
    let (is_known, was_removed) = own.map_or((false, false), |own| (!own.is_removed, own.is_removed));
    if let Some((name, uid)) = token.used_by()
        && (name != record.identity.name || uid != record.identity.uid || was_removed)
    {
        let command = granted.token_command();
        return Err(refused(format!(
            "the token was already used, by the machine {name}: make a new one with {command}"
        )));
    }
    renew::check_claim(service, &record).await?;
    // A worker that is younger than a restored backup has no record, but its agent has registered its Node again.
    let is_forgotten = match former_certificate.filter(|_| stored.is_none()) {
        Some(pem) => was_issued_to(service, &record.identity, &pem).map_err(unavailable)?,
        None => false,
    };
    match stored {
        Some(stored) if !stored.is_removed => record = keep(stored, record).map_err(refused)?,
        Some(removed) => {
            record.revision = removed.revision;
            record.is_successor = (follows_config || !role.is_control_plane()) && all_sign_uids(service);
        }
        None => {}
    }
    // After a restore, a control plane finds its Node without its record.
    let may_have_node = is_known || is_forgotten || (granted.is_privileged() && former_cluster.is_some());
    if !may_have_node {
        check_no_node(service, &record.identity.name).await?;
    }
    let mut config = SharedConfig::load(&service.settings.layout).map_err(unavailable)?.for_role(role);
    config.keyring.erase_secrets();
    if !follows_config && (config.keyring.is_in_use() || !config.flags.is_empty()) {
        return Err(refused(
            "this release would ignore the cluster's encryption keys and settings: join with the release of the other control planes",
        ));
    }
    if let Some(name) = config.flags.keys().find(|name| !shared::is_known(name, &known_settings)) {
        return Err(refused(format!(
            "this release would ignore the cluster's setting {name}: join with the release of the other control planes"
        )));
    }
    let settings = service.settings.with_shared(config.clone()).map_err(unavailable)?;
    let recipients = Some(settings.state.backup.recipients.clone());
    let recipients = recipients.filter(|own| role.is_control_plane() && own.encrypts()).unwrap_or_default();
    let terms = role.is_control_plane().then(|| settings.terms());
    Ok(Admission {
        token,
        record,
        invitation: Invitation { role, cluster, is_known, was_removed, config, terms, recipients },
    })
}

/// A control plane of an earlier release would renew a node's certificate without its uid.
fn all_sign_uids(service: &Service) -> bool {
    let is_earlier = |record: &Record| {
        record.identity.role.is_control_plane()
            && !record.report.version.is_empty()
            && record.report.config.is_none()
    };
    !service.roster.borrow().machines().iter().any(is_earlier)
}

/// The certificate names the uid, and the applicant has shown the secret behind that. So it is proof even after its expiry.
fn was_issued_to(service: &Service, identity: &Identity, pem: &str) -> anyhow::Result<bool> {
    let cas =
        CertInfo::read_all(&certificates::read(&service.settings.layout.certificate(Ca::Cluster.stem()))?);
    let shown = CertInfo::read(pem).filter(|shown| shown.common_name == identity.user_name());
    Ok(shown.is_some_and(|shown| cas.iter().any(|ca| shown.is_signed_by(ca))))
}

fn check_lineage(former: &Lineage, cluster: &ClusterSettings) -> Result<(), &'static str> {
    if former.id != cluster.id {
        return Err(
            "the data directory belongs to another cluster: give another --data-dir, or delete its data with balsa down --wipe",
        );
    }
    if former.epoch > cluster.epoch {
        return Err(
            "that control plane is from before the cluster was restored: make the token on the restored machine",
        );
    }
    Ok(())
}

/// A machine that joins again keeps its record.
fn keep(stored: Record, wanted: Record) -> Result<Record, String> {
    let Identity { name, uid, role } = &stored.identity;
    if *uid != wanted.identity.uid {
        return Err(claim::taken(name));
    }
    if *role != wanted.identity.role {
        return Err(format!(
            "the machine {name} has the role {role}: use the line that {} prints, or run balsa node remove {name} on a control plane to change the role",
            role.token_command()
        ));
    }
    Ok(Record { place: wanted.place, ..stored })
}

/// A stock kubelet has a Node and no record.
async fn check_no_node(service: &Service, name: &str) -> Result<(), ApiError> {
    match service.records.api.get::<Node>("", name).await {
        Ok(_) => Err(refused(format!(
            "the name {name} is taken by a Node: give another with --node-name, or run kubectl delete node {name} if it is gone"
        ))),
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => Err(unavailable(error)),
    }
}
