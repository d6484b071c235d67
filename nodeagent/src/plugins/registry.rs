//! Finds plugins: each puts a socket into `plugins_registry`, and is registered for as long as that socket is there.

use std::collections::HashSet;
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use inotify::{EventStream, Inotify, WatchMask};
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::warn;

use super::wire::registration_client::RegistrationClient;
use super::wire::{Nothing, PluginInfo, RegistrationStatus};
use super::{answer, stock_path};
use crate::limits;
use crate::runtime::cri;

pub const FOLDER: &str = "plugins_registry";

/// Completes when the plugin is lost. Dropping it unregisters the plugin.
pub type Session<'a> = BoxFuture<'a, ()>;

/// Takes the plugins of one type.
#[async_trait]
pub trait Handler: Sync {
    fn plugin_type(&self) -> &'static str;
    /// The plugin is told the error.
    async fn accept<'a>(&'a self, plugin: PluginInfo, endpoint: PathBuf) -> Result<Session<'a>, String>;
}

pub struct Registry<'a> {
    pub root_dir: &'a Path,
    pub handlers: Vec<&'a dyn Handler>,
}

/// A plugin that restarts makes a new socket under the old name, often with the old inode.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Socket {
    path: PathBuf,
    identity: (u64, i64, i64),
}

impl<'a> Registry<'a> {
    /// Never returns.
    pub async fn run(&self) {
        let (found, mut present) = watch::channel(HashSet::<Socket>::new());
        let follow_all = async {
            let (mut known, mut plugins) = (HashSet::new(), FuturesUnordered::new());
            loop {
                for socket in
                    present.borrow_and_update().iter().filter(|socket| known.insert((*socket).clone()))
                {
                    plugins.push(self.follow(socket.clone(), found.subscribe()));
                }
                tokio::select! {
                    Some(gone) = plugins.next() => { known.remove(&gone); }
                    _ = present.changed() => {}
                }
            }
        };
        tokio::join!(watch_folder(self.root_dir, &found), follow_all);
    }

    pub async fn register(&self, socket: &Path) -> Result<Session<'a>, String> {
        let mut client = RegistrationClient::new(cri::channel(socket.to_owned()));
        let plugin = answer("GetInfo", limits::PLUGIN_CALL, client.get_info(Nothing {})).await?;
        let named = if plugin.endpoint.is_empty() { socket } else { Path::new(&plugin.endpoint) };
        let endpoint = stock_path::resolve(self.root_dir, &cri::strip_scheme(named));
        let outcome = match self.handlers.iter().find(|handler| handler.plugin_type() == plugin.r#type) {
            Some(handler) => handler.accept(plugin, endpoint).await,
            None => Err(format!("this node agent takes no plugins of type {:?}", plugin.r#type)),
        };
        let error = outcome.as_ref().err().cloned().unwrap_or_default();
        let status = RegistrationStatus { plugin_registered: outcome.is_ok(), error };
        let told = answer(
            "NotifyRegistrationStatus",
            limits::PLUGIN_CALL,
            client.notify_registration_status(status),
        )
        .await;
        outcome.and_then(|session| told.map(|_| session))
    }

    async fn follow(&self, socket: Socket, mut present: watch::Receiver<HashSet<Socket>>) -> Socket {
        tokio::select! {
            () = self.insist(&socket.path) => {}
            _ = present.wait_for(|all| !all.contains(&socket)) => {}
        }
        socket
    }

    async fn insist(&self, socket: &Path) {
        let mut pause = limits::VOLUME_BACKOFF.first;
        loop {
            match self.register(socket).await {
                Ok(session) => {
                    session.await;
                    pause = limits::VOLUME_BACKOFF.first;
                }
                Err(error) => warn!(socket = %socket.display(), error, "plugin not registered; tried again"),
            }
            sleep(pause).await;
            pause = limits::VOLUME_BACKOFF.after(pause);
        }
    }
}

/// Lists the folder after each change. While it cannot be watched, it is polled.
async fn watch_folder(root_dir: &Path, found: &watch::Sender<HashSet<Socket>>) {
    let mut events = Inotify::init().and_then(|inotify| inotify.into_event_stream(vec![0; 4096])).ok();
    let mut was_watched = true;
    loop {
        let (root, watches) = (root_dir.to_owned(), events.as_ref().map(EventStream::watches));
        let look = move || (arm(&root, watches), sockets(&root.join(FOLDER)));
        let Ok((armed, sockets)) = balsa_base::task::spawn_blocking(look).await else { return };
        found.send_replace(sockets);
        if let (true, Err(error)) = (std::mem::replace(&mut was_watched, armed.is_ok()), armed) {
            warn!(%error, "the folder {FOLDER} cannot be watched, and is polled");
        }
        match events.as_mut().filter(|_| was_watched) {
            Some(events) => {
                events.next().await;
                sleep(limits::LEAST_PAUSE).await;
                while let Some(Some(Ok(_))) = events.next().now_or_never() {}
            }
            None => sleep(limits::PLUGIN_LOOK).await,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn arm(root_dir: &Path, watches: Option<inotify::Watches>) -> io::Result<()> {
    // The manifests of drivers mount these as hostPath volumes that must exist.
    [FOLDER, "plugins"].iter().try_for_each(|name| std::fs::create_dir_all(root_dir.join(name)))?;
    let mut watches = watches.ok_or_else(|| io::Error::other("raise fs.inotify.max_user_instances"))?;
    let mask = WatchMask::CREATE | WatchMask::DELETE | WatchMask::MOVE | WatchMask::MOVE_SELF;
    watches.add(root_dir.join(FOLDER), mask).map(drop)
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn sockets(folder: &Path) -> HashSet<Socket> {
    let socket = |path: PathBuf| {
        let is_hidden = path.file_name()?.as_encoded_bytes().starts_with(b".");
        let found = path.metadata().ok().filter(|found| found.file_type().is_socket() && !is_hidden)?;
        Some(Socket { path, identity: (found.ino(), found.mtime(), found.mtime_nsec()) })
    };
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| socket(entry.path())).take(limits::PLUGINS).collect()
}
