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
use crate::plugins::wire::*;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Fault {
    /// Does nothing and fails.
    Refuses,
    /// Does the work and fails, so that it is asked twice.
    LosesAnswer,
    /// Does nothing and reports success.
    Lies,
    /// Does the work when `resume` is notified, which may be never.
    Stalls,
}

#[derive(Default)]
pub struct TestDriver {
    pub calls: Mutex<Vec<&'static str>>,
    pub published: Mutex<PublishRequest>,
    /// Strikes the next call of this name.
    pub fault: Mutex<Option<(&'static str, Fault)>>,
    pub stalled: Notify,
    pub resume: Notify,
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

    pub fn take_calls(&self) -> String {
        std::mem::take(&mut *self.calls.lock()).join(" ")
    }

    async fn answer<T: Default>(&self, call: &'static str, work: impl FnOnce() -> T) -> Answer<T> {
        let fault = self.fault.lock().take_if(|(name, _)| *name == call).map(|(_, fault)| fault);
        match fault {
            Some(Fault::Refuses) => return Err(Status::internal("refused")),
            Some(Fault::Lies) => return Ok(Response::new(T::default())),
            Some(Fault::Stalls) => {
                self.stalled.notify_one();
                self.resume.notified().await;
            }
            Some(Fault::LosesAnswer) | None => {}
        }
        self.calls.lock().push(call);
        let done = Response::new(work());
        if fault == Some(Fault::LosesAnswer) { Err(Status::unavailable("lost")) } else { Ok(done) }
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
        self.answer("info", || NodeInfo {
            node_id: "id-1".into(),
            max_volumes_per_node: 7,
            accessible_topology,
        })
        .await
    }

    async fn node_get_capabilities(&self, _: Request<Empty>) -> Answer<Capabilities> {
        let features = [Feature::StageUnstageVolume, Feature::ExpandVolume, Feature::GetVolumeStats];
        let all = features.map(|feature| Capability { rpc: Some(Rpc { feature: feature.into() }) });
        self.answer("capabilities", || Capabilities { capabilities: all.into() }).await
    }

    async fn node_stage_volume(&self, request: Request<StageRequest>) -> Answer {
        self.answer("stage", || fill(&request.get_ref().staging_target_path)).await
    }

    async fn node_unstage_volume(&self, request: Request<UndoRequest>) -> Answer {
        self.answer("unstage", || clear(&request.get_ref().path)).await
    }

    async fn node_publish_volume(&self, request: Request<PublishRequest>) -> Answer {
        let request = request.into_inner();
        let staging = &request.staging_target_path;
        if !staging.is_empty() && !Path::new(staging).join("data").exists() {
            return Err(Status::failed_precondition("not staged"));
        }
        *self.published.lock() = request.clone();
        self.answer("publish", || fill(&request.target_path)).await
    }

    async fn node_unpublish_volume(&self, request: Request<UndoRequest>) -> Answer {
        self.answer("unpublish", || clear(&request.get_ref().path)).await
    }

    async fn node_get_volume_stats(&self, request: Request<StatsRequest>) -> Answer<Stats> {
        let used = Path::new(&request.get_ref().volume_path).join("data").metadata()?.len().cast_signed();
        let bytes = VolumeUsage { available: 10 - used, total: 10, used, unit: Unit::Bytes.into() };
        self.answer("stats", || Stats { usage: vec![bytes] }).await
    }

    async fn node_expand_volume(&self, _: Request<ExpandRequest>) -> Answer {
        self.answer("expand", || Empty {}).await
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
        self.answer("plugin", || info).await
    }

    async fn notify_registration_status(&self, status: Request<RegistrationStatus>) -> Answer<Nothing> {
        if status.get_ref().plugin_registered {
            self.registered.notify_one();
        }
        self.answer("notify", || Nothing {}).await
    }
}
