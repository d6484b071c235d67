//! A device plugin and DRA driver for tests, on a real socket. It answers late, wrongly or never when it is told to.

use std::path::Path;
use std::sync::Arc;

use futures::StreamExt;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio_stream::wrappers::WatchStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use super::wire::dra::v1::{
    self as dra, Claims, PrepareResponse, UnprepareResponse, dra_plugin_server as stable,
};
use super::wire::dra::v1beta1::dra_plugin_server as beta;
use super::wire::v1beta1::*;
use crate::plugins::socket;
use crate::plugins::test_calls::Calls;
use crate::plugins::wire::{Nothing, PluginInfo, RegistrationStatus, registration_server as registry};

pub const GPU: &str = "example.com/gpu";
pub const DRIVER: &str = "example.com";

#[derive(Default)]
pub struct TestPlugin {
    pub calls: Calls,
    version: Mutex<&'static str>,
    /// The id of the device that is not healthy.
    pub sick: watch::Sender<&'static str>,
    pub registered: Notify,
}

type Answer<T> = Result<Response<T>, Status>;

impl TestPlugin {
    /// Dropping the handle kills the server and leaves its socket.
    pub fn serve(self: &Arc<Self>, path: &Path, version: &'static str) -> AbortOnDropHandle<()> {
        *self.version.lock() = version;
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let routes = match version {
            "v1.DRAPlugin" => Routes::new(stable::DraPluginServer::from_arc(self.clone())),
            "v1beta1.DRAPlugin" => Routes::new(beta::DraPluginServer::from_arc(self.clone())),
            _ => Routes::new(device_plugin_server::DevicePluginServer::from_arc(self.clone())),
        };
        let routes = routes.add_service(registry::RegistrationServer::from_arc(self.clone()));
        AbortOnDropHandle::new(tokio::spawn(socket::serve(
            tokio::net::UnixListener::bind(path).unwrap(),
            routes,
        )))
    }
}

#[tonic::async_trait]
impl registry::Registration for TestPlugin {
    async fn get_info(&self, _: Request<Nothing>) -> Answer<PluginInfo> {
        let version = *self.version.lock();
        let (kind, name) =
            if version.contains("DRA") { ("DRAPlugin", DRIVER) } else { ("DevicePlugin", GPU) };
        let supported_versions = vec![version.into()];
        Ok(Response::new(PluginInfo {
            r#type: kind.into(),
            name: name.into(),
            supported_versions,
            ..Default::default()
        }))
    }

    async fn notify_registration_status(&self, status: Request<RegistrationStatus>) -> Answer<Nothing> {
        self.calls.log.lock().extend(Some(status.into_inner().error).filter(|error| !error.is_empty()));
        self.registered.notify_one();
        Ok(Response::new(Nothing {}))
    }
}

#[tonic::async_trait]
impl device_plugin_server::DevicePlugin for TestPlugin {
    type ListAndWatchStream = BoxStream<'static, Result<DeviceList, Status>>;

    async fn get_device_plugin_options(&self, _: Request<Empty>) -> Answer<Options> {
        let options = Options { pre_start_required: true, get_preferred_allocation_available: true };
        self.calls.answer("options", || options).await
    }

    async fn list_and_watch(&self, _: Request<Empty>) -> Answer<Self::ListAndWatchStream> {
        Ok(Response::new(Box::pin(WatchStream::new(self.sick.subscribe()).map(list).map(Ok))))
    }

    /// Prefers a device that does not exist, and then the last ones, each twice.
    async fn get_preferred_allocation(&self, offers: Request<Offers>) -> Answer<IdLists> {
        let offered = offers.get_ref().containers[0].available.iter().rev();
        let ids = offered.flat_map(|id| ["unknown".into(), id.clone(), id.clone()]).collect();
        self.calls.answer("prefer", || IdLists { containers: vec![Ids { ids }] }).await
    }

    async fn allocate(&self, asked: Request<IdLists>) -> Answer<EditLists> {
        let ids = asked.get_ref().containers[0].ids.concat();
        let edits = Edits {
            envs: [("GPUS".into(), ids.clone())].into(),
            annotations: [("gpus".into(), ids.clone())].into(),
            mounts: vec![Mount {
                container_path: "/lib/gpu".into(),
                host_path: "/opt/gpu".into(),
                read_only: true,
            }],
            devices: vec![DeviceNode {
                container_path: "/dev/gpu".into(),
                host_path: "/dev/zero".into(),
                permissions: "r".into(),
            }],
            cdi_devices: vec![CdiDevice { name: ids.clone() }],
        };
        self.calls.answer(&format!("allocate {ids}"), || EditLists { containers: vec![edits] }).await
    }

    async fn pre_start_container(&self, asked: Request<Ids>) -> Answer<Empty> {
        self.calls.answer(&format!("start {}", asked.get_ref().ids.concat()), || Empty {}).await
    }
}

fn list(sick: &'static str) -> DeviceList {
    let devices = [("a", 0), ("b", 0), ("c", 1), ("d", 1)].map(|(id, node)| Device {
        id: id.into(),
        health: if id == sick { "Unhealthy" } else { "Healthy" }.into(),
        topology: Some(Topology { nodes: vec![NumaNode { id: node }] }),
    });
    DeviceList { devices: devices.into() }
}

#[tonic::async_trait]
impl stable::DraPlugin for TestPlugin {
    async fn node_prepare_resources(&self, asked: Request<Claims>) -> Answer<PrepareResponse> {
        let claim = asked.into_inner().claims.remove(0);
        let devices = ["left", "right/big"].map(|request| dra::Device {
            request_names: vec![request.into()],
            cdi_device_ids: vec![request.into()],
            ..Default::default()
        });
        let prepared = dra::Prepared { devices: devices.into(), error: String::new() };
        let claims = [(claim.uid, prepared)].into();
        self.calls.answer(&format!("prepare {}", claim.name), || PrepareResponse { claims }).await
    }

    async fn node_unprepare_resources(&self, asked: Request<Claims>) -> Answer<UnprepareResponse> {
        let claim = asked.into_inner().claims.remove(0);
        let claims = [(claim.uid, dra::Unprepared::default())].into();
        self.calls.answer(&format!("unprepare {}", claim.name), || UnprepareResponse { claims }).await
    }
}

#[tonic::async_trait]
impl beta::DraPlugin for TestPlugin {
    async fn node_prepare_resources(&self, asked: Request<Claims>) -> Answer<PrepareResponse> {
        stable::DraPlugin::node_prepare_resources(self, asked).await
    }

    async fn node_unprepare_resources(&self, asked: Request<Claims>) -> Answer<UnprepareResponse> {
        stable::DraPlugin::node_unprepare_resources(self, asked).await
    }
}
