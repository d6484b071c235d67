//! Gives running pods the current MTU. All pods of a bridge need the same one: a bridge drops a frame that is too
//! large for a port, and does not tell the sender.

use std::fs::File;
use std::path::{Path, PathBuf};

use nix::sched::{CloneFlags, setns};
use tokio::sync::oneshot;

use super::cni::attachment::{Attachment, CACHE_DIR};
use super::cni::conflist::NETWORK_NAME;
use super::cni::lease::Lease;
use super::netlink::Netlink;
use super::{BRIDGE, Error};

/// Touches only pods that hold a lease in `state_directory`. A pod that fails does not stop the others.
pub async fn adjust_pods(netlink: &Netlink, state_directory: &Path, mtu: u32) -> Result<(), Error> {
    let leases = Lease::list(state_directory).await;
    let mut result = Ok(());
    for attachment in Attachment::list(Path::new(CACHE_DIR), NETWORK_NAME).await.unwrap_or_default() {
        if leases.iter().any(|lease| lease.sandbox_id == attachment.container_id) {
            result = result.and(adjust(netlink, &attachment, mtu).await);
        }
    }
    result.and(netlink.set_mtu(BRIDGE, mtu).await)
}

async fn adjust(netlink: &Netlink, attachment: &Attachment, mtu: u32) -> Result<(), Error> {
    let Some(namespace) = attachment.namespace() else { return Ok(()) };
    let Some(inside) = connect(namespace.into()).await else { return Ok(()) };
    inside?.set_mtu(&attachment.if_name, mtu).await?;
    for name in attachment.host_interfaces() {
        netlink.set_mtu(name, mtu).await?;
    }
    Ok(())
}

/// `None` if the pod is gone. A thread of its own enters the namespace, and ends there.
async fn connect(namespace: PathBuf) -> Option<Result<Netlink, Error>> {
    let (runtime, (sender, opened)) = (tokio::runtime::Handle::current(), oneshot::channel());
    #[expect(clippy::disallowed_methods, reason = "it runs on a thread of its own")]
    std::thread::spawn(move || {
        setns(File::open(namespace).ok()?, CloneFlags::CLONE_NEWNET).ok()?;
        let _context = runtime.enter();
        sender.send(Netlink::open()).ok()
    });
    opened.await.ok()
}
