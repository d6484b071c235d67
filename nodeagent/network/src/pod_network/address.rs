//! The cluster DNS address, which lives on `lo`.

use std::io::ErrorKind;
use std::net::IpAddr;

use super::Error;
use super::netlink::Netlink;

pub const LOOPBACK_INDEX: u32 = 1;

/// Makes `address` local, as a /32 or /128. Does nothing if it is already there.
pub async fn ensure_local_address(address: impl Into<IpAddr>) -> Result<(), Error> {
    let address = address.into();
    if is_local(address).await {
        return Ok(());
    }
    Netlink::open()?.add_address(LOOPBACK_INDEX, address).await
}

/// Binding is only possible to addresses of this host.
async fn is_local(address: IpAddr) -> bool {
    match tokio::net::UdpSocket::bind((address, 0)).await {
        Ok(_) => true,
        Err(error) => error.kind() != ErrorKind::AddrNotAvailable,
    }
}
