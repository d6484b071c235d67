//! Waits for the kernel's notices about links, addresses and routes, so that nothing polls them.

use std::collections::BTreeSet;

use futures::StreamExt;
use futures::stream::BoxStream;
use rtnetlink::MulticastGroup::{Ipv4Ifaddr, Ipv4Route, Ipv6Ifaddr, Ipv6Route, Link};
use rtnetlink::packet_core::NetlinkPayload;
use rtnetlink::packet_route::RouteNetlinkMessage::{
    self, DelAddress, DelLink, DelRoute, NewAddress, NewLink,
};
use tokio::task::JoinHandle;

use super::{Error, netlink, routes};

pub struct Changes {
    notices: BoxStream<'static, NetlinkPayload<RouteNetlinkMessage>>,
    connection: JoinHandle<()>,
}

impl Changes {
    pub fn open() -> Result<Self, Error> {
        let groups = [Link, Ipv4Ifaddr, Ipv6Ifaddr, Ipv4Route, Ipv6Route];
        let (connection, _, notices) =
            rtnetlink::new_multicast_connection(&groups).map_err(Error::Netlink)?;
        let notices = notices.map(|(message, _)| message.payload).chain(futures::stream::pending()).boxed();
        Ok(Self { notices, connection: balsa_base::task::spawn(connection) })
    }

    /// Returns after a change that may call for a repair. Of links only the `watched` count, as each pod brings one.
    pub async fn next(&mut self, watched: &BTreeSet<u32>) {
        while self.notices.next().await.is_some_and(|notice| !matters(&notice, watched)) {}
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        self.connection.abort();
    }
}

fn matters(notice: &NetlinkPayload<RouteNetlinkMessage>, watched: &BTreeSet<u32>) -> bool {
    // Any other payload says that notices were lost.
    let NetlinkPayload::InnerMessage(message) = notice else { return true };
    match message {
        NewLink(link) | DelLink(link) => watched.contains(&link.header.index),
        NewAddress(address) | DelAddress(address) => netlink::address_of(address).is_some(),
        DelRoute(route) => route.header.protocol == routes::PROTOCOL,
        _ => false,
    }
}
