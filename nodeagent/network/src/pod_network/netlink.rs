//! A netlink connection, with the verbs for links and addresses. A verb whose work is done already changes nothing.

use std::net::IpAddr;

use futures::TryStreamExt;
use ipnet::IpNet;
use nix::errno::Errno;
use rtnetlink::packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage, AddressScope};
use rtnetlink::packet_route::link::{LinkAttribute, LinkMessage};
use rtnetlink::{AddressAddRequest, Handle, LinkUnspec};
use tokio::task::JoinHandle;

use super::Error;

pub struct Netlink {
    pub handle: Handle,
    connection: JoinHandle<()>,
}

impl Netlink {
    /// The connection stays in the network namespace of the calling thread.
    pub fn open() -> Result<Self, Error> {
        let (connection, handle, _) = rtnetlink::new_connection().map_err(Error::Netlink)?;
        Ok(Self { handle, connection: balsa_base::task::spawn(connection) })
    }

    pub async fn link(&self, index: u32) -> Result<Option<LinkMessage>, Error> {
        let found = self.handle.link().get().match_index(index).execute().try_next().await;
        unless(found, Errno::ENODEV).map_err(Error::link("read", &index.to_string()))
    }

    /// An interface that is gone is no error.
    pub async fn set_mtu(&self, name: &str, mtu: u32) -> Result<(), Error> {
        let set = self.handle.link().set(LinkUnspec::new_with_name(name).mtu(mtu).build()).execute().await;
        unless(set, Errno::ENODEV).map_err(Error::link("set the MTU of", name))
    }

    /// Returns the interface's index.
    pub async fn set_up(&self, name: &str, mtu: u32) -> Result<u32, Error> {
        let set =
            self.handle.link().set(LinkUnspec::new_with_name(name).mtu(mtu).up().build()).execute().await;
        set.and(index_of(name).ok_or(rtnetlink::Error::RequestFailed)).map_err(Error::link("bring up", name))
    }

    pub async fn remove_link(&self, name: &str) -> Result<(), Error> {
        let Some(index) = index_of(name) else { return Ok(()) };
        unless(self.handle.link().del(index).execute().await, Errno::ENODEV)
            .map_err(Error::link("remove", name))
    }

    /// All addresses but the link-local ones, each with the index of its interface.
    pub async fn addresses(&self) -> Result<Vec<(u32, IpNet)>, Error> {
        let all: Vec<_> =
            self.handle.address().get().execute().try_collect().await.map_err(Error::ListAddresses)?;
        Ok(all.iter().filter_map(|message| Some((message.header.index, address_of(message)?))).collect())
    }

    pub async fn add_address(&self, index: u32, address: IpAddr) -> Result<(), Error> {
        let added = self.address_request(index, address).execute().await;
        unless(added, Errno::EEXIST).map_err(|source| Error::AddAddress(address, source))
    }

    pub async fn remove_address(&self, index: u32, address: IpAddr) -> Result<(), Error> {
        let message = self.address_request(index, address).message_mut().clone();
        let removed = self.handle.address().del(message).execute().await;
        unless(removed, Errno::EADDRNOTAVAIL).map_err(|source| Error::RemoveAddress(address, source))
    }

    fn address_request(&self, index: u32, address: IpAddr) -> AddressAddRequest {
        let mut request = self.handle.address().add(index, address, IpNet::from(address).prefix_len());
        // An IPv6 address cannot be used during duplicate address detection.
        request.message_mut().header.flags.set(AddressHeaderFlags::Nodad, address.is_ipv6());
        request
    }
}

impl Drop for Netlink {
    fn drop(&mut self) {
        self.connection.abort();
    }
}

pub fn index_of(name: &str) -> Option<u32> {
    nix::net::if_::if_nametoindex(name).ok()
}

pub fn mtu_of(link: &LinkMessage) -> Option<u32> {
    link.attributes.iter().find_map(|one| if let LinkAttribute::Mtu(mtu) = one { Some(*mtu) } else { None })
}

/// `None` for a link-local address.
pub fn address_of(message: &AddressMessage) -> Option<IpNet> {
    // On a point-to-point link, `Address` is the other end.
    let address = message.attributes.iter().fold(None, |found, one| match one {
        AddressAttribute::Local(address) => Some(*address),
        AddressAttribute::Address(address) => found.or(Some(*address)),
        _ => found,
    });
    IpNet::new(address?, message.header.prefix_len)
        .ok()
        .filter(|_| message.header.scope != AddressScope::Link)
}

/// Takes a refusal with `code` for success.
pub fn unless<T: Default>(result: Result<T, rtnetlink::Error>, code: Errno) -> Result<T, rtnetlink::Error> {
    match result {
        Err(rtnetlink::Error::NetlinkError(message)) if Errno::from_raw(-message.raw_code()) == code => {
            Ok(T::default())
        }
        other => other,
    }
}
