//! The WireGuard device and its peers, set with `wg`. The device is the kernel's, or else that of `wireguard-go`.
//!
//! The private key stays in its file and goes to `wg` through a pipe.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use rtnetlink::LinkWireguard;
use tokio::process::Command;
use tracing::warn;

use super::netlink::{Netlink, index_of};
use super::plan::{Plan, Tunnel};
use super::{Error, file, program};

/// A VPN of the machine often has WireGuard's usual port, 51820.
pub const PORT: u16 = 51871;

pub struct WireGuard {
    private_key: String,
    pub public_key: String,
}

impl WireGuard {
    /// Makes the key if there is none, and the device, which proves that this machine can encrypt.
    pub async fn open(netlink: &Netlink, key_file: &Path) -> Result<Self, Error> {
        let private_key = match tokio::fs::read_to_string(key_file).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let key = wg(&["genkey"], "").await?;
                file::replace(key_file, &key, 0o600).await?;
                key
            }
            read => read.map_err(Error::WireGuard)?,
        };
        let public_key = wg(&["pubkey"], &private_key).await?;
        create(netlink).await?;
        Ok(Self { private_key, public_key })
    }

    /// Returns the index of the device. Sessions with unchanged peers go on.
    pub async fn ensure(&self, netlink: &Netlink, plan: &Plan<'_>) -> Result<u32, Error> {
        let name = Tunnel::WireGuard.name();
        create(netlink).await?;
        wg(&["syncconf", name, "/dev/stdin"], &self.configuration(plan)).await?;
        netlink.set_up(name, plan.mtu).await
    }

    fn configuration(&self, plan: &Plan) -> String {
        let mut peers = BTreeMap::new();
        for (range, peer, endpoint) in plan.through(Tunnel::WireGuard) {
            let (Some(key), endpoint) = (peer.key(), SocketAddr::new(endpoint, PORT)) else { continue };
            let section =
                peers.entry(key).or_insert_with(|| format!("[Peer]\nPublicKey={key}\nEndpoint={endpoint}\n"));
            section.push_str(&format!("AllowedIPs={range}\n"));
        }
        let peers: String = peers.into_values().collect();
        format!("[Interface]\nPrivateKey={}\nListenPort={PORT}\n{peers}", self.private_key)
    }
}

async fn create(netlink: &Netlink) -> Result<(), Error> {
    let name = Tunnel::WireGuard.name();
    if index_of(name).is_some() {
        return Ok(());
    }
    if let Err(error) = netlink.handle.link().add(LinkWireguard::new(name).build()).execute().await {
        // It goes into the background, and ends when its device is deleted. With LOG_LEVEL it would keep our pipes.
        let mut command = Command::new("wireguard-go");
        program::run(command.arg(name).env_remove("LOG_LEVEL"), "").await.map_err(Error::WireGuard)?;
        warn!(%error, "the kernel has no WireGuard, so the slower wireguard-go encrypts the pod network");
    }
    Ok(())
}

async fn wg(arguments: &[&str], input: &str) -> Result<String, Error> {
    program::run(Command::new("wg").args(arguments), input).await.map_err(Error::WireGuard)
}
