//! What else is left on links: the cluster DNS address, which lives on `lo`, and the bridge.

use std::io::ErrorKind;
use std::net::IpAddr;

use ipnet::IpNet;
use rtnetlink::Handle;
use rtnetlink::packet_route::address::AddressHeaderFlags;

use super::Error;
use super::cni::BRIDGE;

const LOOPBACK_INDEX: u32 = 1;
// netlink's EEXIST, ENODEV and EADDRNOTAVAIL.
const EXISTS: i32 = -17;
const NO_DEVICE: i32 = -19;
const NO_ADDRESS: i32 = -99;

/// Makes `address` local, as a /32 or /128. Does nothing if it is already there.
pub async fn ensure_local_address(address: impl Into<IpAddr>) -> Result<(), Error> {
    let address = address.into();
    if is_local(address).await {
        return Ok(());
    }
    let result = with_netlink(async |handle| {
        let mut request = handle.address().add(LOOPBACK_INDEX, address, IpNet::from(address).prefix_len());
        request.message_mut().header.flags = AddressHeaderFlags::Nodad;
        request.execute().await
    });
    unless(result.await?, EXISTS).map_err(|source| Error::AddAddress(address, source))
}

/// Undoes [`ensure_local_address`].
pub async fn remove_local_address(address: IpAddr) -> Result<(), Error> {
    let result = with_netlink(async |handle| {
        let mut request = handle.address().add(LOOPBACK_INDEX, address, IpNet::from(address).prefix_len());
        handle.address().del(request.message_mut().clone()).execute().await
    })
    .await?;
    unless(result, NO_ADDRESS).map_err(|source| Error::RemoveAddress(address, source))
}

/// The CNI plugin makes the bridge with the first pod and never takes it away.
pub async fn remove_bridge() -> Result<(), Error> {
    let Ok(index) = nix::net::if_::if_nametoindex(BRIDGE) else { return Ok(()) };
    let result = with_netlink(async |handle| handle.link().del(index).execute().await).await?;
    unless(result, NO_DEVICE).map_err(Error::RemoveBridge)
}

async fn with_netlink(
    work: impl AsyncFnOnce(Handle) -> Result<(), rtnetlink::Error>,
) -> Result<Result<(), rtnetlink::Error>, Error> {
    let (connection, handle, _) = rtnetlink::new_connection().map_err(Error::Netlink)?;
    let connection = tokio::spawn(connection);
    let result = work(handle).await;
    connection.abort();
    Ok(result)
}

/// A refusal with `code` says that things are already as they should be.
fn unless(result: Result<(), rtnetlink::Error>, code: i32) -> Result<(), rtnetlink::Error> {
    match result {
        Err(rtnetlink::Error::NetlinkError(message)) if message.raw_code() == code => Ok(()),
        other => other,
    }
}

/// Binding is only possible to addresses of this host.
async fn is_local(address: IpAddr) -> bool {
    match tokio::net::UdpSocket::bind((address, 0)).await {
        Ok(_) => true,
        Err(error) => error.kind() != ErrorKind::AddrNotAvailable,
    }
}
