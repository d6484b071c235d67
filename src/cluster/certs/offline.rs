//! `balsa certs request | sign | install`: certificates for a store machine, carried by hand.
//!
//! When most members were off past the end of their certificates, there is no API that could make a token or renew them.
//! Neither message holds a secret.

use std::collections::BTreeMap;
use std::io::Read;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::CertInfo;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::cluster::machines::certificates::{self, Files};
use crate::cluster::machines::leaves::{self, MACHINE};
use crate::cluster::machines::{Admin, Identity, Place, Role, State};
use crate::host::layout::Layout;

/// Either message has a few KiB.
const INPUT_BYTES: u64 = 1 << 20;

#[derive(Serialize, Deserialize)]
struct Request {
    cluster: String,
    identity: Identity,
    place: Place,
    requests: BTreeMap<String, String>,
}

pub fn request(layout: &Layout) -> Result<()> {
    let state = State::load(layout)?;
    check_role(&state.identity)?;
    let requests = certificates::requests(layout, &state)?;
    let request =
        Request { cluster: state.cluster.id, identity: state.identity, place: state.place, requests };
    println!("{}", serde_json::to_string(&request)?);
    Ok(())
}

pub fn sign(layout: &Layout, machine: &str) -> Result<()> {
    let own = Admin::open(&layout.data_dir)?.state.cluster;
    let Request { cluster, identity, place, requests } = input("request")?;
    ensure!(cluster == own.id, "the request is from another cluster: sign it on a control plane of that one");
    ensure!(
        identity.name == machine,
        "the request is from {:?}: run balsa certs request on {machine}",
        identity.name
    );
    check_role(&identity)?;
    let mut files = Files::new();
    for leaf in leaves::of(&identity, &place, &own) {
        let request = requests.get(leaf.stem).map_or("", String::as_str);
        files.insert(format!("{}.crt", leaf.stem), leaf.sign(layout, &own, request)?);
    }
    for name in certificates::shared_files(identity.role) {
        files.insert(name.clone(), certificates::read(&layout.pki_file(&name))?);
    }
    println!("{}", serde_json::to_string(&files)?);
    Ok(())
}

pub fn install(layout: &Layout) -> Result<()> {
    let state = State::load(layout)?;
    let files: Files = input("sign")?;
    let own = files.get(&format!("{MACHINE}.crt")).and_then(|pem| CertInfo::read(pem));
    let own = own.filter(|cert| cert.common_name == state.identity.user_name());
    let own = own
        .context("these certificates are for another machine: begin with balsa certs request on this one")?;
    certificates::install(layout, &state, &files)?;
    certificates::write_kubeconfigs(layout)?;
    println!("the certificates are valid until {}", own.not_after);
    Ok(())
}

fn check_role(Identity { name, role, .. }: &Identity) -> Result<()> {
    ensure!(
        matches!(role, Role::Store | Role::Witness),
        "{name} has the role {role}: a control plane renews its certificates when it starts, and a worker joins again"
    );
    Ok(())
}

fn input<T: DeserializeOwned>(verb: &str) -> Result<T> {
    serde_json::from_reader(std::io::stdin().lock().take(INPUT_BYTES))
        .with_context(|| format!("standard input must be the output of balsa certs {verb}"))
}
