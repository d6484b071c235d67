//! Hears from the kernel when nftables rules change, as by `nft flush ruleset` when a firewall reloads.

use std::ffi::CStr;
use std::io;
use std::os::fd::AsRawFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use nix::libc::{NFNLGRP_NFTABLES, NFT_MSG_DELRULE, NFT_MSG_DELTABLE};
use nix::sys::socket::{
    AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, getsockname, recv, socket,
};
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::sync::Notify;

/// The kernel packs notifications into datagrams of at most this size.
const DATAGRAM_BYTES: usize = 8192;
const HEADER_BYTES: usize = 16;
/// The name of the table is the first attribute, behind the headers of netfilter and of the attribute.
const TABLE_OFFSET: usize = HEADER_BYTES + 8;

const GROUP: u32 = 1 << (NFNLGRP_NFTABLES - 1);
/// A script of this size has some thousand elements.
const LARGE_SCRIPT_BYTES: usize = 128 << 10;

static LISTENERS: Mutex<Listeners> = Mutex::new(Listeners { all: Vec::new(), pauses: 0 });

pub struct RulesetWatch(Arc<Listener>);

/// Unsubscribes all watches of this process until it is dropped. Each then reports a possible change.
///
/// While anybody listens, the kernel holds 8 KiB for each element of a transaction, which makes gigabytes in a large cluster.
pub(super) struct Pause(());

struct Listeners {
    all: Vec<Weak<Listener>>,
    pauses: usize,
}

struct Listener {
    /// `UdpSocket` only waits for readiness here, which `AsyncFd` cannot do without unsafe code.
    socket: UdpSocket,
    missed: Notify,
}

impl RulesetWatch {
    pub fn open() -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkNetFilter)?;
        let listener =
            Arc::new(Listener { socket: UdpSocket::from_std(socket.into())?, missed: Notify::new() });
        let mut listeners = Listeners::lock();
        listener.subscribe(listeners.pauses == 0)?;
        listeners.all.retain(|other| other.strong_count() > 0);
        listeners.all.push(Arc::downgrade(&listener));
        Ok(Self(listener))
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
        let Listener { socket, missed } = &*self.0;
        // An error means that notifications were lost.
        let heard = async {
            while let Ok(false) = socket.async_io(Interest::READABLE, || receive(socket, matters)).await {}
        };
        tokio::select! {
            () = heard => {}
            () = missed.notified() => {}
        }
        while receive(socket, matters).is_ok() {}
    }
}

impl Pause {
    pub fn if_large(script: &str) -> Option<Self> {
        (script.len() >= LARGE_SCRIPT_BYTES).then(|| {
            let mut listeners = Listeners::lock();
            listeners.pauses += 1;
            listeners.update();
            Self(())
        })
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        let mut listeners = Listeners::lock();
        listeners.pauses -= 1;
        listeners.update();
    }
}

impl Listeners {
    fn lock() -> MutexGuard<'static, Self> {
        LISTENERS.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update(&self) {
        for listener in self.all.iter().filter_map(Weak::upgrade) {
            if let Err(error) = listener.subscribe(self.pauses == 0) {
                tracing::warn!(%error, "changes of nftables rules by other programs may go unnoticed");
            }
            if self.pauses == 0 {
                listener.missed.notify_one();
            }
        }
    }
}

impl Listener {
    fn subscribe(&self, is_on: bool) -> io::Result<()> {
        let own: NetlinkAddr = getsockname(self.socket.as_raw_fd())?;
        Ok(bind(self.socket.as_raw_fd(), &NetlinkAddr::new(own.pid(), if is_on { GROUP } else { 0 }))?)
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

#[cfg(test)]
mod tests {
    use nix::sched::{CloneFlags, unshare};

    use super::*;
    use crate::proxy::apply_rules;

    #[tokio::test]
    async fn a_large_transaction_is_reported_without_the_kernel() {
        unshare(CloneFlags::CLONE_NEWNET).expect("this test needs root");
        let watch = RulesetWatch::open().unwrap();
        let has_heard = || receive(&watch.0.socket, |_, _| true).is_ok();
        let large = format!("add table one\n{}", "# padding\n".repeat(LARGE_SCRIPT_BYTES / 8));
        apply_rules(&large).await.unwrap();
        assert!(!has_heard());
        // Other tests of this process may pause the watch too.
        let resumed = async {
            watch.deletion().await;
            while !has_heard() {
                apply_rules("add table one\ndelete table one\n").await.unwrap();
            }
        };
        tokio::time::timeout(std::time::Duration::from_secs(60), resumed).await.unwrap();
    }
}
