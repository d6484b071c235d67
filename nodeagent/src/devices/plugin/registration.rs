//! Takes a device plugin from `device-plugins/kubelet.sock` or from the plugin registry, and follows its list of devices.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use balsa_machinery::names;
use balsa_machinery::quota;
use futures::StreamExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use tracing::{info, warn};

use super::Inventory;
use super::client::Plugin;
use crate::devices::wire::v1beta1::registration_server::{Registration, RegistrationServer};
use crate::devices::wire::v1beta1::{Empty, RegisterRequest};
use crate::limits;
use crate::plugins::registry::{Handler, Session};
use crate::plugins::wire::PluginInfo;
use crate::plugins::{socket, stock_path};

const VERSION: &str = "v1beta1";

struct Registrar {
    inventory: Arc<Inventory>,
    folder: PathBuf,
    sessions: mpsc::Sender<Session<'static>>,
}

/// Dropping it marks the plugin as lost.
struct Attached {
    inventory: Arc<Inventory>,
    plugin: Arc<Plugin>,
}

pub async fn serve(inventory: Arc<Inventory>, root_dir: &Path) {
    let folder = root_dir.join(stock_path::DEVICE_PLUGINS);
    let (sessions, accepted) = mpsc::channel(1);
    let routes =
        Routes::new(RegistrationServer::new(Registrar { inventory, folder: folder.clone(), sessions }));
    let follow: Session<'_> =
        Box::pin(ReceiverStream::new(accepted).buffer_unordered(limits::PLUGINS).collect());
    tokio::join!(socket::serve_in(&folder, routes), follow);
}

#[async_trait]
impl Registration for Registrar {
    async fn register(&self, request: Request<RegisterRequest>) -> Result<Response<Empty>, Status> {
        let RegisterRequest { version, endpoint, resource_name } = request.into_inner();
        let attached = if endpoint.is_empty() || !names::no_backsteps(&endpoint).is_empty() {
            Err(format!("the endpoint {endpoint:?} must name a socket in the folder of {}", socket::NAME))
        } else {
            attach(
                &self.inventory,
                resource_name,
                &[version],
                &self.folder.join(endpoint.trim_start_matches('/')),
            )
            .await
        };
        let session = attached
            .inspect_err(|error| warn!(error, "device plugin not registered"))
            .map_err(Status::unknown)?;
        self.sessions.send(session).await.map_err(|_| Status::unavailable("the node agent is stopping"))?;
        Ok(Response::new(Empty {}))
    }
}

#[async_trait]
impl Handler for Arc<Inventory> {
    fn plugin_type(&self) -> &'static str {
        "DevicePlugin"
    }

    async fn accept<'a>(&'a self, plugin: PluginInfo, endpoint: PathBuf) -> Result<Session<'a>, String> {
        attach(self, plugin.name, &plugin.supported_versions, &endpoint).await
    }
}

async fn attach(
    inventory: &Arc<Inventory>,
    resource: String,
    versions: &[String],
    socket: &Path,
) -> Result<Session<'static>, String> {
    if !versions.iter().any(|version| version == VERSION) {
        return Err(format!("the plugin offers the API versions {versions:?}, but it must speak {VERSION}"));
    }
    if !quota::is_extended(&resource)
        || resource.starts_with("requests.")
        || !names::qualified(&resource).is_empty()
    {
        return Err(format!("the ResourceName {resource:?} is invalid: use a name such as example.com/gpu"));
    }
    if !inventory.knows(&resource) && inventory.snapshot().0.len() >= limits::PLUGINS {
        return Err(format!("a node has at most {} resources of device plugins", limits::PLUGINS));
    }
    let attached =
        Attached { plugin: Arc::new(Plugin::connect(resource, socket).await?), inventory: inventory.clone() };
    info!(resource = attached.plugin.resource, "device plugin registered");
    Ok(Box::pin(async move {
        let error = attached.follow().await.err();
        warn!(
            resource = attached.plugin.resource,
            error = error.as_ref().map(Status::message),
            "device plugin lost"
        );
    }))
}

impl Attached {
    async fn follow(&self) -> Result<(), Status> {
        let mut lists = self.plugin.lists().await?;
        while let Some(list) = lists.message().await? {
            self.inventory.update(&self.plugin, list);
        }
        Ok(())
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        self.inventory.lose(&self.plugin);
    }
}
