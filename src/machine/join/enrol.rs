//! Enrols a machine. The order makes a refusal harmless and an interruption repeatable:
//!
//! 1. `invitation` and the local checks. They change nothing on either side.
//! 2. `joining.json` keeps the machine's secret, and data from an earlier membership is set aside.
//! 3. `join` spends the token and returns the certificates.
//! 4. `machine.json` is written last. With it the machine is enrolled.

#![expect(clippy::disallowed_methods, reason = "runs before the components start")]

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{CertInfo, write_private};
use jiff::Timestamp;

use super::Args;
use super::session::Session;
use crate::cluster::machines::certificates::{self, Files};
use crate::cluster::machines::identity::{random_word, uid_of};
use crate::cluster::machines::leaves::MACHINE;
use crate::cluster::machines::protocol::{self, Lineage};
use crate::cluster::machines::state::SECRET_LETTERS;
use crate::cluster::machines::{Identity, Place, State, View, set_aside};
use crate::cluster::service::join::{Applicant, ETCD_FILES, Invitation, Request, Response};
use crate::cluster::settings::{self, Settings, address};
use crate::cluster::token::text::Token;
use crate::host::layout::Layout;
use crate::host::lock::{self, DataDirLock};
use crate::host::presence::{exists, read_if_there};
use crate::host::step;
use crate::machine::up::preflight;

/// `former` is the state that the directory holds.
pub async fn run(args: &Args, layout: &Layout, token: Token, former: Option<State>) -> Result<()> {
    let session = Session::open(&args.server, token).await?;
    let clock_ahead = Timestamp::now().duration_since(session.discovered.now);
    let mut applicant = applicant(args, layout, &session, former.as_ref())?;
    let invitation: Invitation = session.call("invitation", &applicant).await.or_else(|error| {
        // With a clock that is far off, the server's certificate is not valid.
        preflight::check_clock(&args.up, clock_ahead)?;
        Err(session.explain(&error))
    })?;
    if invitation.was_removed {
        applicant.secret = random_word(SECRET_LETTERS);
    }
    let kept = former.as_ref().filter(|former| keeps_data(former, &invitation));
    let (mut up, terms) = (args.up.clone(), invitation.terms.clone());
    up.shared = invitation.config.clone();
    let inherited = invitation.recipients.clone();
    let mut state = enrolled_state(&applicant, invitation, &session.token);
    if let Some(kept) = kept {
        (state.is_voter, state.etcd_files) = (kept.is_voter, kept.etcd_files.clone());
    }
    state.backup = former.as_ref().map(|former| former.backup.clone()).unwrap_or_default();
    state.backup.recipients = state.backup.recipients.or(&inherited);
    let settings = Settings::new(up, layout.clone(), state)?;
    // The second address depends on the families of the cluster.
    applicant.place = settings.state.place.clone();
    check(&settings)?;
    settings.check_agreement(terms.as_ref())?;
    preflight::check_joining(&settings, clock_ahead)?;

    let is_unused = !exists(&layout.pki_dir())? && !exists(&layout.joining_file())?;
    let _lock = DataDirLock::acquire(layout, &[])?;
    write_private(&layout.joining_file(), &serde_json::to_string(&applicant)?)?;
    step::reached("secret saved");
    if kept.is_none() && !holds_own_attempt(layout, &applicant, &settings.state)? {
        set_aside::all(layout)?;
    }
    let request = Request { applicant, requests: certificates::requests(layout, &settings.state)? };
    step::reached("keys made");
    match session.call("join", &request).await {
        Ok(response) => finish(layout, settings.state, response),
        Err(error) => {
            // Another machine took the token or the name after the invitation.
            if is_unused && error.reason() == protocol::REFUSED {
                undo(layout).context("remove the keys of the refused join")?;
            }
            Err(session.explain(&error))
        }
    }
}

fn applicant(args: &Args, layout: &Layout, session: &Session, former: Option<&State>) -> Result<Applicant> {
    let interrupted: Option<Applicant> =
        read_if_there(&layout.joining_file())?.and_then(|text| serde_json::from_str(&text).ok());
    let former_certificate = match &interrupted {
        Some(interrupted) => interrupted.former_certificate.clone(),
        None => read_if_there(&layout.certificate(MACHINE))?,
    };
    let (secret, former_cluster, place) = match (interrupted, former) {
        (Some(Applicant { secret, former_cluster, place, .. }), _) => (secret, former_cluster, place),
        (None, Some(former)) => {
            let lineage = Lineage { id: former.cluster.id.clone(), epoch: former.cluster.epoch };
            (former.secret.clone(), Some(lineage), former.place.clone())
        }
        (None, None) => (random_word(SECRET_LETTERS), None, Place::at(session.discovered.own_address)),
    };
    let remembered = Some(place.address).filter(|address| address::is_held(*address));
    let address =
        args.up.node_ip.map(|given| given.primary).or(remembered).unwrap_or(session.discovered.own_address);
    Ok(Applicant {
        name: settings::machine_name(&args.up, layout, former)?,
        secret,
        role: args.role.role(args.up.external_store),
        place: settings::place(&args.up, place, address),
        former_cluster,
        former_certificate,
        follows_config: true,
        known_settings: settings::shared::names(),
    })
}

/// Whether the certificates are from an interrupted run of this first join. Set aside, their keys would outlast a wipe.
fn holds_own_attempt(layout: &Layout, applicant: &Applicant, state: &State) -> Result<bool> {
    let held = read_if_there(&layout.certificate(MACHINE))?.and_then(|pem| CertInfo::read(&pem));
    let is_own = held.is_some_and(|held| held.common_name == state.identity.user_name());
    Ok(is_own && applicant.former_cluster.is_none() && !exists(&layout.member_dir())?)
}

/// A machine that the cluster still has needs only new certificates, unless its store is from before a restore.
fn keeps_data(former: &State, invitation: &Invitation) -> bool {
    invitation.is_known
        && (former.cluster.epoch == invitation.cluster.epoch || !invitation.role.is_privileged())
}

fn enrolled_state(applicant: &Applicant, invitation: Invitation, token: &Token) -> State {
    State {
        identity: Identity {
            name: applicant.name.clone(),
            uid: uid_of(&applicant.secret),
            role: invitation.role,
        },
        secret: applicant.secret.clone(),
        place: applicant.place.clone(),
        cluster: invitation.cluster,
        view: View::default(),
        token_id: Some(token.id.clone()),
        is_open: true,
        is_voter: false,
        is_removed: false,
        etcd_files: Default::default(),
        backup: Default::default(),
        restore: None,
        confirmed_endpoint: None,
    }
}

fn check(settings: &Settings) -> Result<()> {
    let Settings { layout, state, args } = settings;
    ensure!(
        !lock::is_held(layout),
        "another balsa up runs with --data-dir {}: stop it first; containers go on running",
        layout.data_dir.display()
    );
    let is_local =
        |url: &String| ["://127.", "://localhost:", "://[::1]"].iter().any(|host| url.contains(host));
    let inherits_store = state.identity.role.is_control_plane() && args.cluster.etcd_servers.is_none();
    ensure!(
        !inherits_store || !state.cluster.etcd_servers.iter().any(is_local),
        "the control plane reaches its etcd over loopback: give --etcd-servers with URLs that work from this machine"
    );
    Ok(())
}

fn finish(layout: &Layout, mut state: State, response: Response) -> Result<()> {
    step::reached("token spent");
    state.view = response.view;
    certificates::install(layout, &state, &response.files)?;
    install_etcd_files(layout, &mut state, &response.files)?;
    response.config.install(layout)?;
    step::reached("certificates installed");
    state.save(layout)?;
    step::reached("enrolled");
    std::fs::remove_file(layout.joining_file()).context("remove joining.json")?;
    println!(
        "{} has joined the cluster as {} at {}",
        state.identity.name, state.identity.role, state.place.address
    );
    Ok(())
}

/// Takes the control plane's credentials for a foreign store, where no flag names this machine's own.
fn install_etcd_files(layout: &Layout, state: &mut State, files: &Files) -> Result<()> {
    let own = &mut state.etcd_files;
    for (name, path) in ETCD_FILES.into_iter().zip([&mut own.ca, &mut own.certificate, &mut own.key]) {
        let copy = layout.pki_file(name);
        if let Some(pem) = files.get(name).filter(|_| path.as_ref().is_none_or(|path| *path == copy)) {
            write_private(path.insert(copy), pem)?;
        }
    }
    Ok(())
}

/// Removes what this process made in a directory that had no `pki/`.
fn undo(layout: &Layout) -> std::io::Result<()> {
    std::fs::remove_dir_all(layout.pki_dir())?;
    std::fs::remove_file(layout.joining_file())?;
    std::fs::remove_file(layout.lock_file())
}
