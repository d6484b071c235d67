//! Reads and answers a unary call without tonic's buffers, for the usual case: its one message has arrived in one piece.

use bytes::{Buf, Bytes, BytesMut};
use futures::{FutureExt, StreamExt};
use http::{HeaderMap, HeaderValue, Request, Response, header};
use http_body_util::{BodyExt, BodyStream, Full, StreamBody};
use prost::Message;
use tonic::Status;
use tonic::body::Body;

/// The head of a gRPC message says whether it is compressed, and its length.
pub const MESSAGE_HEAD_BYTES: usize = 5;

/// Takes the message out of the body. Returns `None` in every other case, and leaves the request for tonic to read or refuse.
pub fn take_message<M: Message + Default>(request: &mut Request<Body>, limit_bytes: usize) -> Option<M> {
    if request.headers().contains_key("grpc-encoding") {
        return None;
    }
    let frame = request.frame().now_or_never()??;
    let message = frame.as_ref().ok().and_then(|frame| {
        let mut data = frame.data_ref()?.clone();
        let is_whole = data.try_get_u8() == Ok(0) && data.try_get_u32().ok()? as usize == data.len();
        (is_whole && data.len() <= limit_bytes).then(|| M::decode(data).ok())?
    });
    if message.is_none() {
        let rest = BodyStream::new(std::mem::take(request.body_mut()));
        *request.body_mut() = Body::new(StreamBody::new(futures::stream::iter([frame]).chain(rest)));
    }
    message
}

/// Waits for the end of a request whose message was taken.
pub async fn finish<M>(mut request: Request<Body>, message: M) -> Result<tonic::Request<M>, Status> {
    while request.frame().await.transpose()?.is_some() {}
    Ok(tonic::Request::from_http(request.map(|_| message)))
}

/// Encodes a reply behind room for its head.
pub fn encode(reply: &impl Message) -> BytesMut {
    let mut out = BytesMut::with_capacity(MESSAGE_HEAD_BYTES + reply.encoded_len());
    out.extend_from_slice(&[0; MESSAGE_HEAD_BYTES]);
    reply.encode_raw(&mut out);
    out
}

/// Fills in the head, for which there is room in front: not compressed, and how long the message is.
pub fn framed(mut reply: BytesMut, limit_bytes: usize) -> Result<Bytes, Status> {
    let message_bytes = reply.len() - MESSAGE_HEAD_BYTES;
    let fits = u32::try_from(message_bytes).ok().filter(|_| message_bytes <= limit_bytes);
    let length = fits.ok_or_else(|| {
        Status::out_of_range(format!(
            "the answer has {message_bytes} bytes, and a message may have {limit_bytes}: ask with a limit, or use RangeStream"
        ))
    })?;
    reply[1..MESSAGE_HEAD_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(reply.freeze())
}

/// One framed message, and the trailers of a call that went well.
pub fn respond(message: Bytes) -> Response<Body> {
    let mut trailers = HeaderMap::new();
    trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
    let mut response =
        Response::new(Body::new(Full::new(message).with_trailers(async move { Some(Ok(trailers)) })));
    response.headers_mut().insert(header::CONTENT_TYPE, tonic::metadata::GRPC_CONTENT_TYPE);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_one_whole_message_is_taken_and_any_other_body_stays() {
        let rows: [(&str, &[u8], Option<u32>); 7] = [
            ("whole", &[0, 0, 0, 0, 2, 8, 7], Some(7)),
            ("part of a head", &[0, 0], None),
            ("part of a message", &[0, 0, 0, 0, 4, 8, 7], None),
            ("compressed", &[1, 0, 0, 0, 2, 8, 7], None),
            ("malformed", &[0, 0, 0, 0, 2, 0, 7], None),
            ("too large", &[0, 0, 0, 0, 4, 8, 7, 8, 7], None),
            ("followed by more", &[0, 0, 0, 0, 0, 8, 7], None),
        ];
        for (case, body, message) in rows {
            let mut request = Request::new(Body::new(Full::new(Bytes::from(body))));
            assert_eq!(take_message(&mut request, 3), message, "{case}");
            assert_eq!(
                request.collect().await.unwrap().to_bytes(),
                if message.is_some() { &[] } else { body },
                "{case}"
            );
        }
    }
}
