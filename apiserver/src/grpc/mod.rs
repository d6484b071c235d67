//! The gRPC door: `balsa.resources.v1.Resources`, for our own components, on the same port as REST.
//!
//! The same authentication (in the front), authorization (here, per message), admission and verbs as REST.
//! Errors carry the `metav1.Status` as JSON in the gRPC status details.

mod call;
mod pod_addresses;
mod resources;
mod watch;

use balsa_proto::resources::resources_server::{ResourcesServer, SERVICE_NAME};
use bytes::Bytes;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use self::call::Call;
use crate::error::ApiError;
use crate::flowcontrol::{Asked, Listing, Place};
use crate::http::front::describe;
use crate::http::resource::{is_connect, kind_of};
use crate::metrics::{Manner, Subject};
use crate::pipeline::{Api, SharedApi, Target};
use crate::request::{RequestInfo, User};
use crate::serving;

pub type GrpcService = ResourcesServer<Door>;

/// The service; stateless but for its handles.
#[derive(Clone)]
pub struct Door {
    api: SharedApi,
    shutdown: CancellationToken,
}

pub fn service(api: SharedApi, shutdown: CancellationToken, most_request_bytes: usize) -> GrpcService {
    ResourcesServer::new(Door { api, shutdown })
        .max_decoding_message_size(most_request_bytes)
        .max_encoding_message_size(usize::MAX)
}

/// The one call whose requests do not end with the first message.
pub fn is_watch(path: &str) -> bool {
    path.strip_prefix('/').and_then(|path| path.strip_suffix("/Watch")) == Some(SERVICE_NAME)
}

/// One table from HTTP codes to gRPC codes; the details hold the truth.
pub fn to_status(error: &ApiError) -> tonic::Status {
    let code = match (error.code(), error.reason()) {
        (400 | 413 | 415 | 422, _) => Code::InvalidArgument,
        (401, _) => Code::Unauthenticated,
        (403, _) => Code::PermissionDenied,
        (404, _) => Code::NotFound,
        (405 | 406, _) => Code::Unimplemented,
        (409, "AlreadyExists") => Code::AlreadyExists,
        (409, _) => Code::Aborted,
        (410, _) => Code::OutOfRange,
        (429, _) => Code::ResourceExhausted,
        (503, _) => Code::Unavailable,
        (504, _) => Code::DeadlineExceeded,
        (_, _) => Code::Internal,
    };
    tonic::Status::with_details(code, error.to_string(), Bytes::from(error.status().to_json()))
}

/// The caller that the front has put into the request.
fn user_of<M>(request: &tonic::Request<M>) -> Result<User, ApiError> {
    request.extensions().get::<User>().cloned().ok_or_else(ApiError::unauthorized)
}

/// Resolves and authorizes a target for a verb, and waits for the request's turn.
async fn admitted(
    door: &Door,
    call: &Call,
    verb: &str,
    target: Option<balsa_proto::resources::Target>,
) -> Result<(Target, Place), ApiError> {
    let target = selected(door, call, verb, target, Selectors::default()).await?;
    let place = placed(&door.api, &call.user, verb, &target, Listing::default()).await?;
    Ok((target, place))
}

/// Each message is a request of its own, with a place of its own.
async fn placed(
    api: &Api,
    user: &User,
    verb: &str,
    target: &Target,
    listing: Listing,
) -> Result<Place, ApiError> {
    let info = target.info(verb);
    serving::is_about(Subject::of(&info, Some(&target.kind), Manner::default()));
    let asked = Asked { user, info: &info, kind: Some(&target.kind), listing };
    Ok(api.flow.enter(&asked).await?)
}

#[derive(Clone, Copy, Default)]
struct Selectors<'a> {
    field: &'a str,
    label: &'a str,
}

/// As `admitted`, for lists and watches. The target's name, given or pinned by the selector, is what the user may see:
/// `Selection::parse` keeps to it.
async fn selected(
    door: &Door,
    call: &Call,
    verb: &str,
    target: Option<balsa_proto::resources::Target>,
    selectors: Selectors<'_>,
) -> Result<Target, ApiError> {
    let target = target.ok_or_else(|| ApiError::bad_request("the request names no target"))?;
    let shows_addresses = verb == "watch" && pod_addresses::is_meant(&target);
    let mut info = info_of(verb, target);
    info.select(selectors.field, selectors.label);
    describe(&tracing::Span::current(), &info);
    call.begin(&door.api.auditor, &info).await?;
    door.api.authorizer.require_noted(&call.user, &info, Some(&call.audit())).await?;
    if shows_addresses {
        // A selector would tell of fields that are not shown.
        if !selectors.field.is_empty() {
            return Err(ApiError::bad_request("podaddresses take no field selector"));
        }
        (info.api_prefix, info.api_group, info.resource) = ("api".into(), String::new(), "pods".into());
    }
    // Both become parts of a key.
    if info.namespace.contains('/') || info.name.contains('/') {
        return Err(ApiError::bad_request("a namespace or name in the target holds a slash"));
    }
    let registry = door.api.registry.load();
    // Not a 404: to a component that would mean that the object is gone.
    let kind = registry.kinds.lookup(&info.api_group, &info.api_version, &info.resource);
    let is_namespaced = kind.is_some_and(|kind| kind.namespaced);
    if is_namespaced && info.is_named && !info.is_below_namespace {
        return Err(ApiError::bad_request("the target names an object and no namespace"));
    }
    let kind = kind_of(&registry, &info)?;
    if is_connect(&info.subresource) {
        return Err(ApiError::method_not_allowed());
    }
    Ok(Target::from_info(kind.clone(), &info))
}

fn info_of(verb: &str, target: balsa_proto::resources::Target) -> RequestInfo {
    let mut info = RequestInfo {
        is_resource_request: true,
        verb: verb.to_owned(),
        api_prefix: if target.group.is_empty() { "api".into() } else { "apis".into() },
        is_below_namespace: !target.namespace.is_empty(),
        is_named: !target.name.is_empty(),
        api_group: target.group,
        api_version: target.version,
        namespace: target.namespace,
        resource: target.resource,
        subresource: target.subresource,
        name: target.name,
        ..RequestInfo::default()
    };
    // For a namespace object, RBAC sees its name as the namespace; so does REST, whose path says it twice.
    if info.api_group.is_empty() && info.resource == "namespaces" && info.is_named && !info.is_below_namespace
    {
        info.namespace = info.name.clone();
    }
    info
}
