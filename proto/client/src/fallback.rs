//! Sends each call over gRPC if the server supports that, and over REST otherwise.
//!
//! A call is repeated over REST in two cases, and in both the server has not executed it: the server is not Balsa's, or the
//! resource is unknown to the gRPC service, which does not forward to aggregated API servers.

use std::time::Instant;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::mpsc;

use super::connection::Connection;
use super::error::Error;
use super::rest::RestTransport;
use super::transport::{GrpcTransport, Transport, WatchStream};
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, ResourceType, UpdateRequest,
    WatchRequest,
};

pub(super) struct FallbackTransport {
    connection: Connection,
    grpc: GrpcTransport,
    rest: RestTransport,
}

impl FallbackTransport {
    pub fn new(connection: Connection, rest: RestTransport) -> Self {
        Self { grpc: GrpcTransport::over(connection.clone()), connection, rest }
    }

    async fn call<'a, T, F>(
        &'a self,
        method: &'static str,
        call: impl Fn(&'a dyn Transport) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let began = Instant::now();
        let result = self.send(call).await;
        crate::metrics::request_ended(method, result.as_ref().err(), began.elapsed());
        result
    }

    async fn send<'a, T, F>(&'a self, call: impl Fn(&'a dyn Transport) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        if !self.connection.lacks_grpc() {
            match call(&self.grpc).await {
                Err(error) if self.connection.lacks_grpc() || error.is_unknown_resource() => {}
                result => return result,
            }
        }
        call(&self.rest).await
    }
}

#[async_trait]
impl Transport for FallbackTransport {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        self.call("GET", |transport| transport.get(request.clone())).await
    }

    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        self.call("GET", |transport| transport.list(request.clone())).await
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        self.call("POST", |transport| transport.create(request.clone())).await
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        self.call("PUT", |transport| transport.update(request.clone())).await
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        self.call("PATCH", |transport| transport.patch(request.clone())).await
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        self.call("DELETE", |transport| transport.delete(request.clone())).await
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        self.call("GET", |transport| transport.discover()).await
    }

    /// On a server without gRPC the first stream breaks, and subscribers open the next one over REST.
    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        if self.connection.lacks_grpc() {
            self.rest.watch(requests).await
        } else {
            self.grpc.watch(requests).await
        }
    }
}
