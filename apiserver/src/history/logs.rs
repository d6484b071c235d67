//! Serves `/at/MOMENT/…/pods/NAME/log`: all that a node still has of the pod which had this name at that moment.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_kinds::walk::text;
use balsa_schema::error::ApiError;
use balsa_wire::archive::RangeAtRequest;
use http::{Request, StatusCode};
use hyper::body::Incoming;

use super::moment::Moment;
use super::{past, rights};
use crate::body::{self, Answer};
use crate::pipeline::{Api, Target};
use crate::proxy;
use crate::request::{RequestInfo, User};
use crate::sharing::Consumer;

/// It has the uid under which the node knows a static pod.
const MIRROR: &str = "kubernetes.io/config.mirror";

pub(crate) async fn serve(
    api: &Api,
    (kind, info): (Arc<Kind>, &RequestInfo),
    request: Request<Incoming>,
    user: &User,
    moment: &str,
) -> Result<Answer, ApiError> {
    let target = Target::from_info(kind, info);
    let first = rights::first_revision(api, user, &target, ["get", "list"]).await?;
    let connection = api.flow.capacity().upstreams.take(Consumer::of(user), 1)?;
    let revision = moment.parse::<Moment>()?.resolve(&api.store).await?;
    if revision < first {
        return Err(rights::before_namespace(&target));
    }
    let range =
        RangeAtRequest { key: target.key(&api.store)?.into(), revision, limit: 1, ..Default::default() };
    let stored = api.store.range_at(range).await?.kvs.pop().ok_or_else(|| target.not_found())?;
    // A pod can outlive its namespace if the namespace's finalizer is removed.
    if stored.create_revision < first {
        return Err(rights::before_namespace(&target));
    }
    let pod = past::decode(&target.kind, &stored)?.value();
    // A tenant could put the uid of an earlier tenant's pod into the annotation.
    let mirrored = pod["metadata"]["annotations"][MIRROR].as_str().filter(|_| first == 1);
    let uid = mirrored.unwrap_or(text(&pod, "/metadata/uid"));
    let answer = proxy::whole_log(api, &target, (&pod, uid), request).await?;
    if answer.status() == StatusCode::NOT_FOUND {
        let node = text(&pod, "/spec/nodeName");
        return Err(ApiError::bad_request(format!(
            "node {node} keeps no past logs: that needs Balsa's node agent, 0.2 or later"
        )));
    }
    Ok(body::holding(answer, connection))
}
