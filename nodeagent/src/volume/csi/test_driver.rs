//! A CSI driver for tests, on a real socket. It answers any call late, wrongly or not at all when it is told to.
//!
//! A staged or published volume is a folder with a file in it, so that an agent that deleted data would be caught.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status};

use super::wire::*;
use crate::plugins::test_calls::Calls;
use crate::plugins::wire::*;

#[derive(Default)]
pub struct TestDriver {
    pub calls: Calls,
    pub published: Mutex<PublishRequest>,
    pub registered: Notify,
}

type Answer<T = Empty> = Result<Response<T>, Status>;

impl TestDriver {
    pub fn serve(socket: &Path) -> Arc<Self> {
        let driver = Arc::new(Self::default());
        fs::create_dir_all(socket.parent().unwrap()).unwrap();
        let listener = UnixListenerStream::new(tokio::net::UnixListener::bind(socket).unwrap());
        let server = tonic::transport::Server::builder()
            .add_service(node_server::NodeServer::from_arc(driver.clone()))
            .add_service(registration_server::RegistrationServer::from_arc(driver.clone()));
        tokio::spawn(server.serve_with_incoming(listener));
        driver
    }
}

fn fill(path: &str) -> Empty {
    fs::create_dir(path).ok();
    fs::write(Path::new(path).join("data"), "kept").unwrap();
    Empty {}
}

fn clear(path: &str) -> Empty {
    fs::remove_file(Path::new(path).join("data")).ok();
    Empty {}
}

#[tonic::async_trait]
impl node_server::Node for TestDriver {
    async fn node_get_info(&self, _: Request<Empty>) -> Answer<NodeInfo> {
        let accessible_topology = Some(Topology { segments: [("test/zone".into(), "a".into())].into() });
        let info = NodeInfo { node_id: "id-1".into(), max_volumes_per_node: 7, accessible_topology };
        self.calls.answer("info", || info).await
    }

    async fn node_get_capabilities(&self, _: Request<Empty>) -> Answer<Capabilities> {
        let features = [Feature::StageUnstageVolume, Feature::ExpandVolume, Feature::GetVolumeStats];
        let all = features.map(|feature| Capability { rpc: Some(Rpc { feature: feature.into() }) });
        self.calls.answer("capabilities", || Capabilities { capabilities: all.into() }).await
    }

    async fn node_stage_volume(&self, request: Request<StageRequest>) -> Answer {
        self.calls.answer("stage", || fill(&request.get_ref().staging_target_path)).await
    }

    async fn node_unstage_volume(&self, request: Request<UndoRequest>) -> Answer {
        self.calls.answer("unstage", || clear(&request.get_ref().path)).await
    }

    async fn node_publish_volume(&self, request: Request<PublishRequest>) -> Answer {
        let request = request.into_inner();
        let staging = &request.staging_target_path;
        if !staging.is_empty() && !Path::new(staging).join("data").exists() {
            return Err(Status::failed_precondition("not staged"));
        }
        *self.published.lock() = request.clone();
        self.calls.answer("publish", || fill(&request.target_path)).await
    }

    async fn node_unpublish_volume(&self, request: Request<UndoRequest>) -> Answer {
        self.calls.answer("unpublish", || clear(&request.get_ref().path)).await
    }

    async fn node_get_volume_stats(&self, request: Request<StatsRequest>) -> Answer<Stats> {
        let used = Path::new(&request.get_ref().volume_path).join("data").metadata()?.len().cast_signed();
        let bytes = VolumeUsage { available: 10 - used, total: 10, used, unit: Unit::Bytes.into() };
        self.calls.answer("stats", || Stats { usage: vec![bytes] }).await
    }

    async fn node_expand_volume(&self, _: Request<ExpandRequest>) -> Answer {
        self.calls.answer("expand", || Empty {}).await
    }
}

#[tonic::async_trait]
impl registration_server::Registration for TestDriver {
    async fn get_info(&self, _: Request<Nothing>) -> Answer<PluginInfo> {
        let supported_versions = vec!["1.0.0".into()];
        let info = PluginInfo {
            r#type: "CSIPlugin".into(),
            name: "test".into(),
            endpoint: String::new(),
            supported_versions,
        };
        self.calls.answer("plugin", || info).await
    }

    async fn notify_registration_status(&self, status: Request<RegistrationStatus>) -> Answer<Nothing> {
        if status.get_ref().plugin_registered {
            self.registered.notify_one();
        }
        self.calls.answer("notify", || Nothing {}).await
    }
}
