//! Reports readiness to systemd, for units of `Type=notify`.
//! Source: sd_notify(3).

use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use tokio::sync::oneshot;

/// The exit status that `RestartPreventExitStatus` names in `balsa.service`.
pub const NO_RESTART: u8 = 78;

/// Does nothing outside of such a unit.
pub fn ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(error) = notify(&socket) {
        tracing::warn!(%error, ?socket, "systemd could not be told that the service is ready");
    }
}

/// The readiness signal for a part that runs alone.
pub fn when_ready() -> oneshot::Sender<()> {
    let (sender, receiver) = oneshot::channel();
    balsa_base::task::spawn(async { receiver.await.map(|()| ready()) });
    sender
}

fn notify(socket: &OsStr) -> std::io::Result<()> {
    let address = match socket.as_encoded_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address).map(drop)
}
