//! Serves `KV.Range` without the generated code. The reply is encoded already, and the generated service would copy it.
//!
//! Puts and transactions skip it too if their message has arrived whole. Everything else of
//! the KV service goes on to the generated one.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use balsa_wire::etcd::etcdserverpb::RangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_server::Kv;
use bytes::{Bytes, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Request, Response};

use parking_lot::Mutex;
use prost::Message;
use tonic::Status;
use tonic::body::Body;
use tonic::codec::{Codec, CompressionEncoding, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::{Grpc, NamedService, UnaryService};
use tower::Service;

use super::kv::KvService;
use super::unary::{self, MESSAGE_HEAD_BYTES, framed};

const PUT_PATH: &str = "/etcdserverpb.KV/Put";
const TXN_PATH: &str = "/etcdserverpb.KV/Txn";
const RANGE_PATH: &str = "/etcdserverpb.KV/Range";

#[derive(Clone)]
pub struct RangeBytes {
    pub kv: Arc<KvService>,
    pub recv_bytes: usize,
    pub send_bytes: usize,
}

impl RangeBytes {
    /// `inner` gets what is no range.
    pub fn before<S>(self, inner: S) -> WithRange<S> {
        WithRange { ranges: self, inner }
    }

    /// Takes the request if its message has arrived whole. `serve` returns the reply behind room for its head.
    fn answer_whole<M, F>(
        &self,
        request: &mut Request<Body>,
        serve: impl FnOnce(Arc<KvService>, tonic::Request<M>) -> F + Send + 'static,
    ) -> Option<BoxFuture<'static, Result<Response<Body>, Infallible>>>
    where
        M: Message + Default + 'static,
        F: Future<Output = Result<BytesMut, Status>> + Send,
    {
        let message = unary::take_message(request, self.recv_bytes)?;
        let (request, kv, send_bytes) = (std::mem::take(request), self.kv.clone(), self.send_bytes);
        let reply =
            async move { framed(serve(kv, unary::finish(request, message).await?).await?, send_bytes) };
        Some(reply.map(|reply| Ok(reply.map_or_else(Status::into_http, unary::respond))).boxed())
    }

    /// The reply becomes the body as it is. tonic would copy it into a buffer of its own, so that it is given an empty one.
    async fn answer(self, request: Request<Body>) -> Response<Body> {
        let mut grpc = Grpc::new(RangeCodec)
            .accept_compressed(CompressionEncoding::Gzip)
            .max_decoding_message_size(self.recv_bytes);
        let reply = Arc::default();
        let range = Range { kv: self.kv, send_bytes: self.send_bytes, reply: Arc::clone(&reply) };
        let response = grpc.unary(range, request).await;
        match reply.lock().take() {
            Some(reply) => unary::respond(reply),
            None => response,
        }
    }
}

struct Range {
    kv: Arc<KvService>,
    send_bytes: usize,
    /// Set when the range went well: the message and the head of its frame.
    reply: Arc<Mutex<Option<Bytes>>>,
}

impl UnaryService<RangeRequest> for Range {
    type Response = ();
    type Future = BoxFuture<'static, Result<tonic::Response<()>, Status>>;

    fn call(&mut self, request: tonic::Request<RangeRequest>) -> Self::Future {
        let (kv, send_bytes, slot) = (self.kv.clone(), self.send_bytes, self.reply.clone());
        Box::pin(async move {
            let reply = kv.range_wire(request, MESSAGE_HEAD_BYTES).await?;
            *slot.lock() = Some(framed(reply, send_bytes)?);
            Ok(tonic::Response::new(()))
        })
    }
}

/// The KV service with its ranges answered here.
#[derive(Clone)]
pub struct WithRange<S> {
    ranges: RangeBytes,
    inner: S,
}

impl<S: NamedService> NamedService for WithRange<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for WithRange<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let direct = match request.uri().path() {
            RANGE_PATH => self.ranges.answer_whole(&mut request, |kv, range| async move {
                kv.range_wire(range, MESSAGE_HEAD_BYTES).await
            }),
            PUT_PATH => self.ranges.answer_whole(&mut request, |kv, put| async move {
                Ok(unary::encode(kv.put(put).await?.get_ref()))
            }),
            TXN_PATH => self.ranges.answer_whole(&mut request, |kv, txn| async move {
                Ok(unary::encode(kv.txn(txn).await?.get_ref()))
            }),
            _ => None,
        };
        if let Some(answer) = direct {
            return answer;
        }
        if request.uri().path() == RANGE_PATH {
            let ranges = self.ranges.clone();
            return Box::pin(async move { Ok(ranges.answer(request).await) });
        }
        Box::pin(self.inner.call(request))
    }
}

/// Requests are messages; replies are made elsewhere.
#[derive(Debug, Clone, Copy)]
struct RangeCodec;

impl Codec for RangeCodec {
    type Encode = ();
    type Decode = RangeRequest;
    type Encoder = RangeCodec;
    type Decoder = RangeCodec;

    fn encoder(&mut self) -> RangeCodec {
        RangeCodec
    }

    fn decoder(&mut self) -> RangeCodec {
        RangeCodec
    }
}

impl Encoder for RangeCodec {
    type Item = ();
    type Error = Status;

    fn encode(&mut self, (): (), _: &mut EncodeBuf<'_>) -> Result<(), Status> {
        Ok(())
    }
}

impl Decoder for RangeCodec {
    type Item = RangeRequest;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<RangeRequest>, Status> {
        RangeRequest::decode(from).map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}
