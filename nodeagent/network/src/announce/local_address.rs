//! Puts a floating address on `lo`, with a lifetime: the kernel removes it when its process is killed or stands still.
//!
//! Network managers and CNI plugins do not take an address of `lo` for the machine's own. The label marks it as ours.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use rtnetlink::AddressAddRequest;
use rtnetlink::packet_route::address::{AddressAttribute, AddressScope, CacheInfo};

use crate::pod_network::address::LOOPBACK_INDEX;
use crate::pod_network::netlink::{Netlink, unless};

/// The shortest that the kernel offers. It may remove the address a quarter of a second late.
pub const LIFETIME: Duration = Duration::from_secs(1);
const LABEL: &str = "lo:balsa";

pub struct LocalAddress {
    netlink: Netlink,
    address: Ipv4Addr,
}

impl LocalAddress {
    pub fn open(address: Ipv4Addr) -> io::Result<Self> {
        Ok(Self { netlink: Netlink::open().map_err(io::Error::other)?, address })
    }

    /// Adds the address, or starts its lifetime again.
    pub async fn renew(&self) -> io::Result<()> {
        let (mut lifetime, seconds) = (CacheInfo::default(), LIFETIME.as_secs() as u32);
        (lifetime.ifa_preferred, lifetime.ifa_valid) = (seconds, seconds);
        let mut request = self.request().replace();
        request.message_mut().attributes.push(AddressAttribute::CacheInfo(lifetime));
        request.execute().await.map_err(io::Error::other)
    }

    /// Leaves the same address alone if it has another label.
    pub async fn remove(&self) -> io::Result<()> {
        let message = self.request().message_mut().clone();
        let removed = self.netlink.handle.address().del(message).execute().await;
        unless(removed, Errno::EADDRNOTAVAIL).map_err(io::Error::other)
    }

    fn request(&self) -> AddressAddRequest {
        let mut request = self.netlink.handle.address().add(LOOPBACK_INDEX, self.address.into(), 32);
        let message = request.message_mut();
        // With this scope it is never the source of outgoing connections, and its renewals do not wake the pod network.
        message.header.scope = AddressScope::Link;
        message.attributes =
            vec![AddressAttribute::Local(self.address.into()), AddressAttribute::Label(LABEL.to_owned())];
        request
    }
}

/// Fails if another program has given this machine the address.
pub fn check_not_foreign(address: Ipv4Addr) -> io::Result<()> {
    let mut foreign = getifaddrs()?.filter(|entry| entry.interface_name != LABEL);
    match foreign.find(|entry| entry.address.and_then(|it| Some(it.as_sockaddr_in()?.ip())) == Some(address))
    {
        Some(entry) => Err(io::Error::other(format!(
            "this machine already has it on {}: remove it there, or choose an unused address",
            entry.interface_name
        ))),
        None => Ok(()),
    }
}
