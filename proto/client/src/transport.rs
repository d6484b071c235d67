//! Defines the transport of requests, and implements it for gRPC.
//! It is an I/O seam, so that reflectors and controllers run against a fake in tests and
//! against a stock apiserver over REST.

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::config::ClientConfig;
use super::connection::{Connection, REQUEST_TIMEOUT};
use super::error::Error;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, DiscoverRequest, GetRequest, ListRequest, PatchRequest, ResourceType,
    UpdateRequest, WatchRequest, WatchResponse,
};

/// Largest message either side sends: an object is at most 3 MiB, a chunk of a list 4 MiB.
pub(super) const MESSAGE_LIMIT_BYTES: usize = 16 << 20;

/// A stream of watch answers.
pub type WatchStream = BoxStream<'static, Result<WatchResponse, Error>>;

/// The verbs of the resources door, on bytes.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error>;
    /// All items, and the revision that they are of.
    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error>;
    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error>;
    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error>;
    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error>;
    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error>;
    async fn discover(&self) -> Result<Vec<ResourceType>, Error>;
    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error>;
}

/// gRPC over TLS to a Balsa apiserver. Connects on first use and again after a failure.
#[derive(Clone)]
pub struct GrpcTransport {
    client: ResourcesClient<Connection>,
}

impl GrpcTransport {
    pub fn new(config: &ClientConfig) -> Result<Self, Error> {
        Connection::new(config).map(Self::over)
    }

    pub(super) fn over(connection: Connection) -> Self {
        let client = ResourcesClient::new(connection)
            .max_decoding_message_size(MESSAGE_LIMIT_BYTES)
            .max_encoding_message_size(MESSAGE_LIMIT_BYTES);
        Self { client }
    }
}

fn timed<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(REQUEST_TIMEOUT);
    request
}

#[async_trait]
impl Transport for GrpcTransport {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        let answer = self.client.clone().get(timed(request)).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().json)
    }

    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        let mut chunks =
            self.client.clone().list(timed(request)).await.map_err(Error::from_grpc)?.into_inner();
        let mut items = Vec::new();
        while let Some(chunk) = chunks.message().await.map_err(Error::from_grpc)? {
            items.extend(chunk.items);
            if chunk.last {
                return Ok((items, chunk.resource_version));
            }
        }
        Err(Error::unreachable("the list ended before its last chunk"))
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        let answer = self.client.clone().create(timed(request)).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().json)
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        let answer = self.client.clone().update(timed(request)).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().json)
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        let answer = self.client.clone().patch(timed(request)).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().json)
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        let answer = self.client.clone().delete(timed(request)).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().json)
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        let answer =
            self.client.clone().discover(timed(DiscoverRequest {})).await.map_err(Error::from_grpc)?;
        Ok(answer.into_inner().resources)
    }

    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        let stream =
            self.client.clone().watch(ReceiverStream::new(requests)).await.map_err(Error::from_grpc)?;
        Ok(stream.into_inner().map(|answer| answer.map_err(Error::from_grpc)).boxed())
    }
}
