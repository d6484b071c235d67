//! The gRPC calls of a plugin, over its socket.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream as StdUnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_wire::kms::key_management_service_client::KeyManagementServiceClient;
use balsa_wire::kms::{DecryptRequest, EncryptRequest, EncryptResponse, StatusRequest, StatusResponse};
use bytes::Bytes;
use hyper_util::rt::TokioIo;
use tokio::net::UnixStream;
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Code, Request, Status};
use tower::service_fn;

pub struct Plugin {
    client: KeyManagementServiceClient<Channel>,
    timeout: Duration,
}

impl Plugin {
    /// Connects when it is first asked, and again after a failure.
    pub fn new(socket: &Path, timeout: Duration) -> Plugin {
        let socket = socket.to_owned();
        let connect = service_fn(move |_: Uri| {
            let socket = socket.clone();
            async move { connect(socket).await.map(TokioIo::new) }
        });
        let channel = Endpoint::from_static("http://localhost")
            .connect_timeout(timeout)
            .connect_with_connector_lazy(connect);
        Plugin { client: KeyManagementServiceClient::new(channel), timeout }
    }

    pub async fn status(&self) -> Result<StatusResponse, Status> {
        let mut client = self.client.clone();
        self.timed(client.status(Request::new(StatusRequest {}))).await
    }

    pub async fn encrypt(&self, plain: &[u8]) -> Result<EncryptResponse, Status> {
        let uid = uuid::Uuid::new_v4().to_string();
        let request = EncryptRequest { plaintext: Bytes::copy_from_slice(plain), uid };
        let mut client = self.client.clone();
        self.timed(client.encrypt(Request::new(request))).await
    }

    pub async fn decrypt(&self, request: DecryptRequest) -> Result<Bytes, Status> {
        let mut client = self.client.clone();
        self.timed(client.decrypt(Request::new(request))).await.map(|answer| answer.plaintext)
    }

    async fn timed<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, Status> {
        let answer = tokio::time::timeout(self.timeout, call).await;
        let late = |_| Status::deadline_exceeded("the KMS plugin did not answer in time");
        answer.map_err(late)?.map(tonic::Response::into_inner)
    }
}

/// The same question may be answered later.
pub fn is_passing(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::ResourceExhausted
            | Code::Aborted
    )
}

async fn connect(socket: PathBuf) -> std::io::Result<UnixStream> {
    let Some(name) = socket.to_str().and_then(|path| path.strip_prefix('@')) else {
        return UnixStream::connect(socket).await;
    };
    let stream = StdUnixStream::connect_addr(&SocketAddr::from_abstract_name(name)?)?;
    stream.set_nonblocking(true)?;
    UnixStream::from_std(stream)
}
