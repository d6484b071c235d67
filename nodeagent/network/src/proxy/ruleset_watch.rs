//! Hears from the kernel when nftables rules change, as by `nft flush ruleset` when a firewall reloads.

use std::ffi::CStr;
use std::io;
use std::os::fd::AsRawFd;

use nix::libc::{NFNLGRP_NFTABLES, NFT_MSG_DELRULE, NFT_MSG_DELTABLE};
use nix::sys::socket::{
    AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recv, socket,
};
use tokio::io::Interest;
use tokio::net::UdpSocket;

/// The kernel packs notifications into datagrams of at most this size.
const DATAGRAM_BYTES: usize = 8192;
const HEADER_BYTES: usize = 16;
/// The name of the table is the first attribute, behind the headers of netfilter and of the attribute.
const TABLE_OFFSET: usize = HEADER_BYTES + 8;

/// `UdpSocket` only waits for readiness here, which `AsyncFd` cannot do without unsafe code.
pub struct RulesetWatch(UdpSocket);

impl RulesetWatch {
    pub fn open() -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkNetFilter)?;
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, 1 << (NFNLGRP_NFTABLES - 1)))?;
        UdpSocket::from_std(socket.into()).map(Self)
    }

    /// Returns when a table or rule may have been deleted since the last call, also by the caller. The caller pauses, and then
    /// looks whether its rules are there. Safe to cancel.
    pub async fn deletion(&self) {
        self.notice(|kind, _| matches!(kind, NFT_MSG_DELTABLE | NFT_MSG_DELRULE)).await;
    }

    /// The same for any change to the chains or rules of the tables whose names `is_watched` accepts.
    pub async fn change_of(&self, is_watched: fn(&str) -> bool) {
        self.notice(move |kind, table| kind <= NFT_MSG_DELRULE && is_watched(table)).await;
    }

    async fn notice(&self, matters: impl Fn(i32, &str) -> bool + Copy) {
        // An error means that notifications were lost.
        while let Ok(false) = self.0.async_io(Interest::READABLE, || receive(&self.0, matters)).await {}
        while receive(&self.0, matters).is_ok() {}
    }
}

/// Reads one datagram, and returns whether the type and table of one of its messages matter.
fn receive(socket: &UdpSocket, matters: impl Fn(i32, &str) -> bool) -> io::Result<bool> {
    let mut datagram = [0; DATAGRAM_BYTES];
    let length = recv(socket.as_raw_fd(), &mut datagram, MsgFlags::empty())?;
    let mut rest = &datagram[..length];
    // A message starts with its length and its type, whose high byte is the subsystem.
    while let [a, b, c, d, e, f, ..] = *rest {
        let table =
            CStr::from_bytes_until_nul(rest.get(TABLE_OFFSET..).unwrap_or_default()).unwrap_or_default();
        if matters(i32::from(u16::from_ne_bytes([e, f]) & 0xff), &table.to_string_lossy()) {
            return Ok(true);
        }
        let length = (u32::from_ne_bytes([a, b, c, d]) as usize).max(HEADER_BYTES);
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(false)
}
