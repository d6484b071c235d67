//! Checks the values that a start is about to save. A bad one would make every later start fail too.

use std::net::IpAddr;

use anyhow::{Context, Result, bail, ensure};
use balsa_machinery::names;

use crate::cluster::machines::State;
use crate::host::layout::Layout;
use crate::host::presence;

/// The name is also the value of the label `kubernetes.io/hostname`.
const NAME_BYTES: usize = 63;
pub const SAN_REMEDY: &str = "give a host name or an IP address, without scheme or port";

/// A doubtful value that is saved already passes, because an earlier release may have run with it.
pub fn check(layout: &Layout, state: &State) -> Result<()> {
    check_certificate_names(state)?;
    // A restore replaces a damaged file.
    let saved = State::find(layout).ok().flatten();
    let tolerated = saved.as_ref().map(mistakes).unwrap_or_default();
    if let Some(mistake) = mistakes(state).into_iter().find(|mistake| !tolerated.contains(mistake)) {
        bail!(mistake);
    }
    let files = &state.etcd_files;
    if state.identity.role.is_control_plane() && saved.is_none_or(|saved| saved.etcd_files != *files) {
        for (flag, path) in [
            ("--etcd-cafile", &files.ca),
            ("--etcd-certfile", &files.certificate),
            ("--etcd-keyfile", &files.key),
        ] {
            path.as_deref().map(presence::read).transpose().context(flag)?;
        }
    }
    Ok(())
}

fn mistakes(state: &State) -> Vec<String> {
    let State { identity, place, cluster, .. } = state;
    let mut found = Vec::new();
    let mut require = |holds: bool, flag: &str, value: &str, remedy: &str| {
        found.extend((!holds).then(|| format!("--{flag} {value:?}: {remedy}")));
    };
    let is_name = identity.name.len() <= NAME_BYTES && names::dns_subdomain(&identity.name).is_empty();
    require(
        is_name,
        "node-name",
        &identity.name,
        "give a name of at most 63 letters, digits, dashes and dots",
    );
    for address in place.addresses().iter() {
        let is_own =
            !address.is_unspecified() && !address.is_multicast() && address != IpAddr::from([255_u8; 4]);
        let is_usable = is_own && (state.is_sole() || !address.is_loopback());
        require(
            is_usable,
            "node-ip",
            &address.to_string(),
            "give an address at which other machines reach this one",
        );
    }
    for (flag, port) in [
        ("secure-port", place.secure_port),
        ("store-client-port", place.store_client_port),
        ("store-peer-port", place.store_peer_port),
    ] {
        require(port != 0, flag, "0", "give a port from 1 to 65535");
    }
    for name in place.tls_sans.iter().filter(|_| identity.role.is_control_plane()) {
        require(is_san(name), "tls-san", name, SAN_REMEDY);
    }
    // A join or a restore cannot choose the domain.
    let is_domain = state.token_id.is_some() || state.restore.is_some() || is_dns_name(&cluster.domain);
    require(is_domain, "cluster-domain", &cluster.domain, "give a DNS name such as cluster.local");
    if let Some(endpoint) = &cluster.control_plane_endpoint {
        require(!endpoint.ends_with(":0"), "control-plane-endpoint", endpoint, "give a port from 1 to 65535");
    }
    for url in &cluster.etcd_servers {
        let is_url =
            url.parse::<http::Uri>().is_ok_and(|url| url.host().is_some()) || url.starts_with("unix");
        require(is_url, "etcd-servers", url, "give URLs such as https://etcd.example:2379");
    }
    for setting in cluster.runtime_config.iter().flat_map(|text| text.split(',')) {
        if let Err(why) = balsa_apiserver::flags::runtime_config::parse(setting) {
            require(false, "runtime-config", setting, &why);
        }
    }
    found
}

pub fn is_san(name: &str) -> bool {
    name.parse::<IpAddr>().is_ok() || is_dns_name(name.strip_prefix("*.").unwrap_or(name))
}

/// Resolvers accept capitals, underscores and a final dot, which the names of objects cannot have.
fn is_dns_name(name: &str) -> bool {
    names::dns_subdomain(&name.strip_suffix('.').unwrap_or(name).to_lowercase().replace('_', "a")).is_empty()
}

fn check_certificate_names(State { identity, place, cluster, .. }: &State) -> Result<()> {
    let fixed = [("--node-name", &identity.name), ("--cluster-domain", &cluster.domain)];
    let endpoint = cluster.control_plane_endpoint.iter().map(|name| ("--control-plane-endpoint", name));
    // Only an API server's certificate has these.
    let sans = place.tls_sans.iter().filter(|_| identity.role.is_control_plane());
    for (flag, name) in sans.map(|name| ("--tls-san", name)).chain(endpoint).chain(fixed) {
        ensure!(
            name.is_ascii(),
            "{flag} {name}: certificates hold only ASCII names: give {flag} the name's Punycode form (xn--...)"
        );
    }
    Ok(())
}
