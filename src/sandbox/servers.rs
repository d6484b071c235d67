//! Starts the store and the API server of a sandbox, and writes the administrator's kubeconfig.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{Authority, Kubeconfig, Usage};
use tokio::net::TcpSocket;

use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::machine::up::flags;
use crate::machine::up::parts::Parts;

pub const MEMBER: &str = "sandbox";
/// Only a name: the one member has no peers.
pub const PEER_URL: &str = "unix://sandbox:0";
/// Flags that `--apiserver-arg` cannot set, because the sandbox's privacy or its kubeconfig depends on them.
const FIXED: [&str; 3] = ["etcd-servers", "cert-dir", "client-ca-file"];

/// `extra` has flags for the API server, without dashes.
pub async fn start(layout: &Layout, extra: &[String], has_nodes: bool, parts: &mut Parts) -> Result<()> {
    let store = store(layout)?;
    parts.start(Part::Store, |ready, stop| {
        balsa_store::run::run_member(balsa_store::config::Settings::new(store), ready, stop)
    });
    let reserved = reserve_port().context("find a free port on loopback")?;
    let mut apiserver = apiserver(layout, reserved.local_addr()?.port(), extra, has_nodes)?;
    apiserver.extension = has_nodes.then(|| Arc::new(super::nodes::MetricsApi) as _);
    let authority = Authority::open(&layout.certificate("ca"), &layout.key("ca"))?;
    write_kubeconfig(layout, &apiserver, &authority, authority.certificate_pem())?;
    parts.until_ready(Part::Store).await?;
    parts.start(Part::Apiserver, |ready, stop| {
        balsa_apiserver::run_apiserver(apiserver, Default::default(), ready, stop)
    });
    parts.until_ready(Part::Apiserver).await
}

/// `signer` issues the administrator's certificate, and `ca_pem` verifies the server's.
pub fn write_kubeconfig(
    layout: &Layout,
    apiserver: &balsa_apiserver::Config,
    signer: &Authority,
    ca_pem: &str,
) -> Result<()> {
    let address = match apiserver.bind.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) | IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        address => address,
    };
    let server = &format!("https://{}", SocketAddr::new(address, apiserver.bind.port()));
    let user = "sandbox-admin";
    let usage =
        Usage::Client { common_name: user.to_owned(), organizations: vec!["system:masters".to_owned()] };
    Ok(Kubeconfig { server, user, ca_pem, credential: &signer.issue(&usage)? }
        .write(&layout.kubeconfig(), &[])?)
}

pub fn flag_name(flag: &str) -> String {
    flag.split('=').next().unwrap_or_default().replace('_', "-")
}

fn store(layout: &Layout) -> Result<balsa_store::Config> {
    let words = vec![
        format!("--name={MEMBER}"),
        format!("--data-dir={}", layout.store_dir().display()),
        format!("--listen-client-urls={}", socket(layout, "client")),
        format!("--advertise-client-urls={}", socket(layout, "client")),
        format!("--listen-peer-urls={}", socket(layout, "peer")),
        format!("--initial-advertise-peer-urls={PEER_URL}"),
        format!("--initial-cluster={MEMBER}={PEER_URL}"),
    ];
    flags::parse::<balsa_store::Args>(Part::Store, words)?.into_config().context("settings of the store")
}

/// Also creates the CA.
fn apiserver(
    layout: &Layout,
    port: u16,
    extra: &[String],
    has_nodes: bool,
) -> Result<balsa_apiserver::Config> {
    let given = Vec::from_iter(extra.iter().map(|flag| flag_name(flag)));
    for name in &given {
        ensure!(
            !FIXED.contains(&name.as_str()),
            "a sandbox sets {name} itself: use balsa apiserver to choose it"
        );
    }
    let mut words = vec![
        format!("etcd-servers={}", socket(layout, "client")),
        format!("cert-dir={}", layout.pki_dir().display()),
        format!("secure-port={port}"),
        "bind-address=127.0.0.1".to_owned(),
        "endpoint-reconciler-type=none".to_owned(),
    ];
    if has_nodes {
        words.extend(
            ["enable-admission-plugins=NodeRestriction", "service-cluster-ip-range=10.0.0.0/16"]
                .map(str::to_owned),
        );
    } else {
        // As in envtest. Without controllers, the account that the plugin requires for each pod is never created.
        words.push("disable-admission-plugins=ServiceAccount".to_owned());
    }
    words.retain(|flag| !given.contains(&flag_name(flag)));
    let words = words.iter().chain(extra).map(|flag| format!("--{flag}")).collect();
    flags::parse::<balsa_apiserver::Args>(Part::Apiserver, words)?
        .load_direct()
        .context("settings of the API server")
}

fn socket(layout: &Layout, name: &str) -> String {
    format!("unix://{}/{name}.sock", layout.data_dir.display())
}

/// While the socket is open, the kernel picks its port for no other. The server can still bind it, since this one does not listen.
fn reserve_port() -> std::io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    Ok(socket)
}
