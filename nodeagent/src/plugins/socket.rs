//! Serves gRPC on a Unix socket, and notices the end of a plugin's server.

use std::io::{self, ErrorKind};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tracing::{debug, warn};

use super::authority;
use crate::limits;

pub const NAME: &str = "kubelet.sock";
const EMPTY_SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];

/// Serves `kubelet.sock` in the folder until it is dropped, or says why it cannot.
pub async fn serve_in(folder: &Path, routes: Routes) {
    serve_as(folder, NAME, routes).await;
}

pub async fn serve_as(folder: &Path, name: &str, routes: Routes) {
    match take_over(folder, name).await {
        Ok(listener) => serve(listener, routes).await,
        Err(error) => {
            warn!(folder = %folder.display(), %error, "{name} is not served until the node agent restarts")
        }
    }
}

/// Removes all sockets of the folder, which is the signal for device plugins to register again.
pub async fn take_over(folder: &Path, name: &str) -> io::Result<UnixListener> {
    match UnixStream::connect(folder.join(name)).await {
        Ok(_) => return Err(io::Error::other("another kubelet serves it: give each its own --root-dir")),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {}
        Err(error) => return Err(error),
    }
    tokio::fs::DirBuilder::new().recursive(true).mode(0o750).create(folder).await?;
    let mut entries = tokio::fs::read_dir(folder).await?;
    while let Some(entry) = entries.next_entry().await? {
        if entry.file_type().await.is_ok_and(|kind| kind.is_socket()) {
            // A plugin may have removed it meanwhile. If our own stays, the bind fails.
            tokio::fs::remove_file(entry.path()).await.ok();
        }
    }
    UnixListener::bind(folder.join(name))
}

/// Dropping the future closes all connections.
pub async fn serve(listener: UnixListener, routes: Routes) {
    let (accepted, incoming) = mpsc::channel(1);
    let server = tonic::transport::Server::builder()
        .http2_max_pending_accept_reset_streams(Some(balsa_base::http_server::MAX_CANCELLED_STREAMS))
        .add_routes(routes)
        .serve_with_incoming(ReceiverStream::new(incoming));
    tokio::select! {
        ended = server => warn!(?ended, "a socket for plugins is no longer served"),
        () = accept(listener, accepted) => {}
    }
}

async fn accept(listener: UnixListener, accepted: mpsc::Sender<io::Result<DuplexStream>>) {
    let mut relays = JoinSet::new();
    loop {
        let client = tokio::select! {
            client = listener.accept(), if relays.len() < limits::PLUGINS => client,
            Some(_) = relays.join_next() => continue,
        };
        match client {
            Ok((client, _)) => {
                let (near, far) = tokio::io::duplex(authority::FRAME_BYTES);
                relays.spawn(authority::relay(client, near));
                accepted.send(Ok(far)).await.ok();
            }
            Err(error) => {
                debug!(%error, "a plugin's connection was not accepted");
                sleep(limits::PLUGIN_LOOK).await;
            }
        }
    }
}

/// Holds an idle HTTP/2 connection, and returns when no new one can be made. A killed plugin leaves its socket behind.
pub async fn until_dead(socket: &Path) {
    while let Ok(mut stream) = UnixStream::connect(socket).await {
        if stream.write_all(&[authority::PREFACE, EMPTY_SETTINGS].concat()).await.is_ok() {
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
        }
        sleep(limits::PLUGIN_LOOK).await;
    }
}
