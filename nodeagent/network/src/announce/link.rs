//! The packet socket that carries ARP, and the interfaces that it may use.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::time::Duration;

use ipnet::Ipv4Net;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::libc::{ARPHRD_ETHER, PACKET_OTHERHOST};
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::{LinkAddr, MsgFlags, recvfrom, sendto};
use socket2::{Domain, Socket, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;

use super::arp::{Arp, ETHER_TYPE, FRAME_BYTES, Mac};

/// Interfaces are listed anew after this time. Each pod has one, so the list is too long for every tick.
pub const INTERFACES_KEPT: Duration = Duration::from_secs(2);

/// One network of an Ethernet interface that is running.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Interface {
    pub mac: Mac,
    device: LinkAddr,
    network: Ipv4Net,
}

/// Receives from all interfaces. `UdpSocket` only waits for readiness here, which `AsyncFd` cannot do without unsafe code.
pub struct ArpSocket(UdpSocket);

impl Interface {
    pub fn list() -> io::Result<Vec<Self>> {
        let entries: Vec<_> =
            getifaddrs()?.filter(|entry| entry.flags.contains(InterfaceFlags::IFF_RUNNING)).collect();
        Ok(entries.iter().filter_map(|entry| Self::of(entry, &entries)).collect())
    }

    fn of(entry: &InterfaceAddress, all: &[InterfaceAddress]) -> Option<Self> {
        let (address, mask) = (entry.address?.as_sockaddr_in()?.ip(), entry.netmask?.as_sockaddr_in()?.ip());
        // An address may carry a label, such as `eth0:1`.
        let name = entry.interface_name.split(':').next()?;
        let mut same = all.iter().filter(|other| other.interface_name == name);
        let device = same.find_map(|other| other.address?.as_link_addr().copied())?;
        let mac = device.addr().filter(|_| device.hatype() == ARPHRD_ETHER)?;
        Some(Self { mac, device, network: Ipv4Net::with_netmask(address, mask).ok()? })
    }

    /// The one with the narrowest network that contains the address.
    pub fn facing(all: &[Self], address: Ipv4Addr) -> Option<Self> {
        all.iter()
            .filter(|one| one.network.contains(&address))
            .max_by_key(|one| one.network.prefix_len())
            .copied()
    }

    /// Whether a host of this network can have the address.
    pub fn has_host(&self, address: Ipv4Addr) -> bool {
        self.network.network() < address && address < self.network.broadcast()
    }

    pub fn index(&self) -> usize {
        self.device.ifindex()
    }
}

impl ArpSocket {
    pub fn open() -> io::Result<Self> {
        let socket =
            Socket::new(Domain::PACKET, Type::RAW.nonblocking(), Some(i32::from(ETHER_TYPE.to_be()).into()))?;
        UdpSocket::from_std(socket.into()).map(Self)
    }

    /// The next valid frame for this machine, and the index of its interface. Safe to cancel.
    pub async fn receive(&self) -> io::Result<(Arp, usize)> {
        let mut frame = [0; FRAME_BYTES];
        loop {
            let read = || Ok(recvfrom::<LinkAddr>(self.0.as_raw_fd(), &mut frame)?);
            let (length, from) = self.0.async_io(Interest::READABLE, read).await?;
            let index = from.filter(|from| from.pkttype() != PACKET_OTHERHOST).map(|from| from.ifindex());
            if let Some(received) = Arp::parse(&frame[..length]).zip(index) {
                return Ok(received);
            }
        }
    }

    /// A frame that cannot be sent is lost, as it could be on the wire.
    pub fn send(&self, arp: &Arp, interface: &Interface) {
        if let Err(error) = sendto(self.0.as_raw_fd(), &arp.frame(), &interface.device, MsgFlags::empty()) {
            tracing::debug!(%error, "an ARP frame was not sent");
        }
    }
}
