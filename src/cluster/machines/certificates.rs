//! Brings a machine's certificates and kubeconfigs in line with its state.
//!
//! A control plane signs its own certificates. Every other machine sends signing requests to the service.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{self, Authority, CertInfo, CertKey, Kubeconfig, Pki, Usage};
use balsa_base::blocking::in_place;
use balsa_client::Client;

use super::leaves::{self, ADMIN, Ca, Leaf};
use super::{Role, State, protocol};
use crate::host::layout::Layout;
use crate::host::lock::FilesLock;
use crate::host::presence;

/// The public keys that verify service account tokens. It holds several only while the CAs are replaced.
pub const TOKEN_VERIFIERS: &str = "sa.pub";
/// New keys and certificates that may not all be in their files yet, as [`Files`].
pub const REKEY_JOURNAL: &str = "next-leaves.json";

/// PEM texts by their path below `pki/`.
pub type Files = BTreeMap<String, String>;

/// A control plane reissues the certificates that are due; another machine gets all of its certificates anew.
pub async fn renew(layout: &Layout, service: &Client) -> Result<()> {
    let state = State::load(layout)?;
    if state.identity.role.is_control_plane() {
        sign_own(layout)?;
    } else {
        let request =
            protocol::RenewRequest { place: state.place.clone(), requests: requests(layout, &state)? };
        let files: Files = protocol::call(service, "renew", &request).await?;
        install(layout, &state, &files)?;
    }
    write_kubeconfigs(layout)
}

/// Issues what is missing or due on a control plane. Only the sole machine of a cluster makes CAs, and the cluster's only at its first start.
pub fn sign_own(layout: &Layout) -> Result<()> {
    let _lock = lock_leaves(layout)?;
    let state = State::load(layout)?;
    for path in shared_files(state.identity.role).iter().map(|name| layout.pki_file(name)) {
        ensure!(
            state.is_sole() || presence::exists(&path)?,
            "{} is missing, and a new one would not be the cluster's: copy it from another control plane",
            path.display()
        );
    }
    // With new ones, workers, kubeconfigs and tokens would stop working. The folder may only be unmounted.
    for path in [layout.certificate(Ca::Cluster.stem()), layout.key("sa")] {
        ensure!(
            state.view.apiservers.is_empty() || presence::exists(&path)?,
            "{} is missing, and a new one would not be the cluster's: bring it back, or run balsa restore",
            path.display()
        );
    }
    let options = leaves::apiserver_options(&state.identity.name, &state.place, &state.cluster);
    Pki::ensure_with_lifetime(&layout.pki_dir(), &options, state.cluster.certificate_lifetime)?;
    Authority::ensure(&layout.certificate(Ca::Store.stem()), &layout.key(Ca::Store.stem()), "etcd-ca")?;
    for leaf in leaves_of(&state) {
        let authority = leaf.authority(layout, &state.cluster)?;
        let pem = authority.ensure_leaf(&layout.pki_dir(), leaf.stem, &leaf.usage)?.cert_pem;
        let chain = leaf.with_chain(&pem, &authority);
        if chain != pem {
            pki::write_public(&layout.certificate(leaf.stem), &chain)?;
        }
    }
    Ok(())
}

/// Whether the serving certificates name the machine's present addresses.
pub fn fit_address(layout: &Layout, state: &State) -> bool {
    let addresses: Vec<_> = state.place.addresses().iter().map(|address| address.to_string()).collect();
    leaves_of(state).iter().all(|leaf| {
        let (Usage::Server { sans, .. } | Usage::Peer { sans, .. }) = &leaf.usage else { return true };
        let mut wanted = addresses.iter().filter(|address| sans.contains(address));
        let held = read(&layout.certificate(leaf.stem)).ok().and_then(|pem| CertInfo::read(&pem));
        held.is_some_and(|held| wanted.all(|address| held.sans.contains(address)))
    })
}

/// Returns a signing request for each leaf, by its stem, and makes the keys that are missing.
pub fn requests(layout: &Layout, state: &State) -> Result<BTreeMap<String, String>> {
    let _lock = lock_leaves(layout)?;
    let request = |leaf: &Leaf| Ok((leaf.stem.to_owned(), pki::signing_request(&layout.key(leaf.stem))?));
    leaves_of(state).iter().map(request).collect()
}

/// The files that a machine of `role` gets as copies from a control plane.
pub fn shared_files(role: Role) -> Vec<String> {
    let mut names: Vec<String> = Ca::of(role).iter().map(|ca| format!("{}.crt", ca.stem())).collect();
    if role.is_control_plane() {
        names.extend(Ca::of(role).iter().map(|ca| format!("{}.key", ca.stem())));
        names.push("sa.key".to_owned());
    }
    names
}

/// Writes the files of the machine's role. The answer of a server never chooses a path.
pub fn install(layout: &Layout, state: &State, files: &Files) -> Result<()> {
    let _lock = lock_leaves(layout)?;
    let signed = leaves_of(state).into_iter().filter(|leaf| leaf.stem != leaves::INGRESS);
    let signed = signed.map(|leaf| format!("{}.crt", leaf.stem));
    // The leaves go first: by them, a repeated join recognises the CA files as its own.
    for name in signed.chain(shared_files(state.identity.role)) {
        let pem =
            files.get(&name).with_context(|| format!("the control plane sent no {name}: upgrade it"))?;
        write(layout, &name, pem)?;
        crate::host::step::reached(&format!("{name} installed"));
    }
    files.get(TOKEN_VERIFIERS).map_or(Ok(()), |pem| write(layout, TOKEN_VERIFIERS, pem))
}

/// Takes the lock of the files, and completes a replacement of the keys, so that each key fits its certificate.
#[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
pub fn lock_leaves(layout: &Layout) -> Result<FilesLock> {
    let lock = FilesLock::acquire(layout)?;
    let journal = layout.pki_file(REKEY_JOURNAL);
    if let Some(text) = presence::read_if_there(&journal)? {
        let files: Files = serde_json::from_str(&text)
            .with_context(|| format!("{} is damaged: remove it", journal.display()))?;
        files.iter().try_for_each(|(name, pem)| write(layout, name, pem))?;
        in_place(|| std::fs::remove_file(&journal))
            .with_context(|| format!("remove {}", journal.display()))?;
    }
    Ok(lock)
}

fn write(layout: &Layout, name: &str, pem: &str) -> Result<()> {
    let write = if name.ends_with(".key") { pki::write_private } else { pki::write_public };
    Ok(write(&layout.pki_file(name), pem)?)
}

/// Builds the kubeconfigs from the certificates and the saved view. The clients follow these files.
pub fn write_kubeconfigs(layout: &Layout) -> Result<()> {
    let _lock = lock_leaves(layout)?;
    let state = State::load(layout)?;
    let servers = state.apiservers();
    let server = servers.first().context("this machine knows no apiserver: join again with a new token")?;
    let ca_pem = &read(&layout.certificate(Ca::Cluster.stem()))?;
    for Leaf { stem, usage, kubeconfig, .. } in leaves_of(&state) {
        let (Some(component), Usage::Client { common_name: user, .. }) = (kubeconfig, &usage) else {
            continue;
        };
        let credential =
            &CertKey { cert_pem: read(&layout.certificate(stem))?, key_pem: read(&layout.key(stem))? };
        let kubeconfig = Kubeconfig { server, user, ca_pem, credential };
        let path = layout.component_kubeconfig(component);
        if component == ADMIN {
            kubeconfig.write(&path, &[])?;
            let server = &state.endpoint_url().unwrap_or_else(|| server.clone());
            Kubeconfig { server, ..kubeconfig }.write(&layout.kubeconfig(), &servers)?;
        } else {
            kubeconfig.write(&path, &servers)?;
        }
    }
    Ok(())
}

pub fn leaves_of(state: &State) -> Vec<Leaf> {
    leaves::of(&state.identity, &state.place, &state.cluster)
}

pub fn read(path: &Path) -> Result<String> {
    String::from_utf8(presence::read(path)?).with_context(|| format!("{} is not text", path.display()))
}
