//! Reads a gRPC request up to the point where its method takes over.
//!
//! A message says what it is about only in its body, so some of it is read before authorization. That part is charged to a budget
//! that the caller shares with no other identity. A longer message is authorized by its target, which comes first, and only then
//! takes the memory for bodies that all clients share.

use std::pin::pin;
use std::sync::Arc;

use balsa_schema::error::ApiError;
use balsa_wire::resources as pb;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use http::Request;
use http::request::Parts;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use prost::Message;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::call::Call;
use super::{GrpcService, Selectors, is_watch, selected, service, to_status};
use crate::body::{self, Answer, Arriving, BoxError};
use crate::limits;
use crate::negotiate::method_of;
use crate::pipeline::SharedApi;
use crate::request::User;
use crate::sharing::Consumer;

/// The flag of compression and the length that precede each message.
const FRAME_HEADER_BYTES: usize = 5;
/// Field 1, length-delimited: `target` in every request.
const TARGET_KEY: u8 = 0x0a;

pub(crate) struct Entry {
    api: SharedApi,
    calls: GrpcService,
    watches: GrpcService,
}

impl Entry {
    pub fn new(api: SharedApi, shutdown: &CancellationToken) -> Entry {
        Entry {
            calls: service(api.clone(), shutdown.clone(), limits::GRPC_MESSAGE_BYTES),
            watches: service(api.clone(), shutdown.clone(), limits::GRPC_WATCH_REQUEST_BYTES),
            api,
        }
    }

    /// `caller` is authenticated, and not yet impersonating. Errors become gRPC statuses.
    pub async fn answer(&self, mut request: Request<Incoming>, caller: User, arriving: &Arriving) -> Answer {
        let consumer = Consumer::of(&caller);
        request.extensions_mut().insert(caller);
        let answered = if is_watch(request.uri().path()) {
            self.watches.clone().oneshot(request).await.map(boxed).map_err(ApiError::internal)
        } else {
            self.read_and_call(request, consumer, arriving).await
        };
        answered
            .unwrap_or_else(|error| to_status(&error).into_http::<()>().map(|()| body::full(Bytes::new())))
    }

    /// The message keeps its memory until the call is answered.
    async fn read_and_call(
        &self,
        request: Request<Incoming>,
        consumer: Consumer,
        arriving: &Arriving,
    ) -> Result<Answer, ApiError> {
        let (mut parts, mut incoming) = request.into_parts();
        let own = self.api.flow.capacity().grpc.open(consumer);
        let (head, own) = body::read_head(pin!(&mut incoming), limits::GRPC_HEAD_BYTES, own).await?;
        if head.len() <= limits::GRPC_HEAD_BYTES {
            return self.call(parts, head).await;
        }
        let call = Arc::new(Call::new(&parts.extensions, parts.headers.clone())?);
        let authorized = Box::pin(self.authorize_head(&call, &parts, &head)).await;
        let rest = incoming.into_data_stream().map_err(BoxError::from);
        let user = match authorized {
            Ok(user) => user,
            Err(error) => {
                drop((head, own));
                call.ends(0, Err(&error)).await;
                body::drain(body::stream(rest)).await;
                return Err(error);
            }
        };
        drop(own);
        let arriving = arriving.sent_by(&user);
        let whole = body::stream(futures::stream::iter([Ok(head)]).chain(rest));
        let called = async {
            let arrived = arriving.read_up_to(limits::GRPC_MESSAGE_BYTES, whole).await?;
            parts.extensions.insert(call.clone());
            self.call(parts, arrived.bytes()).await
        };
        let answer = called.await;
        if let Err(error) = &answer {
            call.ends(0, Err(error)).await;
        }
        answer
    }

    /// The method reads the target again from the whole message, and [`Call::authorize`] refuses it if it differs.
    async fn authorize_head(&self, call: &Call, parts: &Parts, head: &[u8]) -> Result<User, ApiError> {
        let verb = match method_of(parts.uri.path()) {
            Some("Create") => "create",
            Some("Update") => "update",
            Some("Patch") => "patch",
            Some("Delete") => "delete",
            _ => return Err(ApiError::request_entity_too_large(limits::GRPC_HEAD_BYTES)),
        };
        let target = leading_target(head).ok_or_else(|| {
            ApiError::bad_request("a large message must be uncompressed and begin with its target")
        })?;
        selected(&self.api, call, verb, Some(target), Selectors::default()).await.map(|found| found.user)
    }

    async fn call(&self, parts: Parts, message: Bytes) -> Result<Answer, ApiError> {
        let called = self.calls.clone().oneshot(Request::from_parts(parts, Full::new(message)));
        let answer = tokio::time::timeout(self.api.timing.request_timeout, called).await;
        answer.map_err(|_| body::timed_out())?.map(boxed).map_err(ApiError::internal)
    }
}

fn boxed(response: http::Response<tonic::body::Body>) -> Answer {
    response.map(|body| body.map_err(BoxError::from).boxed_unsync())
}

fn leading_target(head: &[u8]) -> Option<pb::Target> {
    match head.split_at_checked(FRAME_HEADER_BYTES)? {
        ([0, ..], [TARGET_KEY, rest @ ..]) => pb::Target::decode_length_delimited(rest).ok(),
        _ => None,
    }
}
