//! Identifies the sender of a large gRPC message before the message is read.
//!
//! Most RPCs are authorized by their keys, so their message must be read first. Without this check a client without credentials
//! could make the member hold megabytes for each call that it leaves unfinished. Small messages pass unchecked, so their refusals
//! stay those of etcd.

use futures::StreamExt;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use tonic::Status;
use tonic::body::Body;

use super::frames::Frames;
use crate::authorizer::Authorizer;
use crate::limits::MAX_ANONYMOUS_MESSAGE_BYTES;
use crate::net::credentials::Credentials;

/// The same body, which fails at the head of a large message unless `credentials` name a user.
pub fn guard(body: Body, authorizer: Authorizer, credentials: Credentials) -> Body {
    let guarded = Guarded { body, authorizer, credentials, frames: Frames::default() };
    Body::new(StreamBody::new(futures::stream::unfold(guarded, Guarded::next).fuse()))
}

struct Guarded {
    body: Body,
    authorizer: Authorizer,
    credentials: Credentials,
    frames: Frames,
}

impl Guarded {
    async fn next(mut self) -> Option<(Result<Frame<bytes::Bytes>, Status>, Self)> {
        let frame = self.body.frame().await?;
        let data = frame.as_ref().ok().and_then(Frame::data_ref);
        if data.map_or(0, |data| self.frames.largest(data)) > MAX_ANONYMOUS_MESSAGE_BYTES
            && let Err(refusal) = self.authorizer.admit_user(&self.credentials).await
        {
            self.body = Body::empty();
            return Some((Err(refusal.into()), self));
        }
        Some((frame, self))
    }
}
