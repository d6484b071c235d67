//! A channel to the container runtime that counts and times the calls.

use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Request, Response};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::transport::{Channel, Error};
use tower::Service;

use crate::metrics;

/// The CRI method and the kubelet's `operation_type` for it. Other methods are not counted.
const OPERATIONS: &[(&str, &str)] = &[
    ("Attach", "attach"),
    ("ContainerStatus", "container_status"),
    ("CreateContainer", "create_container"),
    ("Exec", "exec"),
    ("ExecSync", "exec_sync"),
    ("ImageFsInfo", "image_fs_info"),
    ("ImageStatus", "image_status"),
    ("ListContainerStats", "list_container_stats"),
    ("ListContainers", "list_containers"),
    ("ListImages", "list_images"),
    ("ListPodSandbox", "list_podsandbox"),
    ("PodSandboxStatus", "podsandbox_status"),
    ("PortForward", "port_forward"),
    ("PullImage", "pull_image"),
    ("RemoveContainer", "remove_container"),
    ("RemovePodSandbox", "remove_podsandbox"),
    ("ReopenContainerLog", "reopen_container_log"),
    ("RunPodSandbox", "run_podsandbox"),
    ("StartContainer", "start_container"),
    ("Status", "status"),
    ("StopContainer", "stop_container"),
    ("StopPodSandbox", "stop_podsandbox"),
    ("UpdateContainerResources", "update_container"),
    ("UpdateRuntimeConfig", "update_runtime_config"),
    ("Version", "version"),
];

#[derive(Clone)]
pub struct Metered(pub Channel);

impl Service<Request<Body>> for Metered {
    type Response = Response<Body>;
    type Error = Error;
    type Future = BoxFuture<'static, Result<Response<Body>, Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let method = request.uri().path().rsplit('/').next().unwrap_or_default();
        let operation = OPERATIONS.iter().find(|(name, _)| *name == method);
        let began = Instant::now();
        let count = move |answer: &Result<Response<Body>, Error>| {
            if let Some((_, operation)) = operation {
                metrics::runtime_called(operation, began.elapsed(), !answer.as_ref().is_ok_and(is_success));
            }
        };
        self.0.call(request).inspect(count).boxed()
    }
}

/// A failed unary call has no body, so its status is in the headers.
fn is_success(response: &Response<Body>) -> bool {
    response.headers().get("grpc-status").is_none_or(|code| code == "0")
}
