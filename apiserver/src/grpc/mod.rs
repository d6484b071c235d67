//! Serves `balsa.resources.v1.Resources`, the gRPC API of Balsa's own components.
//!
//! The same authentication, admission and verbs as REST. Impersonation, authorization and audit events are per message.
//! Errors carry the `metav1.Status` as JSON in the gRPC status details.

mod call;
mod entry;
mod pod_addresses;
mod resources;
mod watch;

use balsa_schema::error::ApiError;
use balsa_wire::resources::resources_server::ResourcesServer;
use bytes::Bytes;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use self::call::Call;
use crate::flowcontrol::{Asked, Listing, Place};
use crate::http::logging::describe;
use crate::http::resource::served_kind;
use crate::metrics::{Manner, Subject};
use crate::pipeline::{Api, SharedApi, Target};
use crate::request::{RequestInfo, User, is_connect};
use crate::serving;

pub(crate) use self::entry::Entry;

const WATCH_PATH: &str = "/balsa.resources.v1.Resources/Watch";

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
    path == WATCH_PATH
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

/// An authorized message.
struct Selected {
    user: User,
    /// As it was authorized.
    info: RequestInfo,
    target: Target,
}

/// Each message is a request of its own, with a place of its own.
async fn placed(api: &Api, selected: &Selected, listing: Listing) -> Result<Place, ApiError> {
    let Selected { user, info, target } = selected;
    Ok(api.flow.enter(&Asked { user, info, kind: Some(&target.kind), listing }).await?)
}

#[derive(Clone, Copy, Default)]
struct Selectors<'a> {
    field: &'a str,
    label: &'a str,
}

/// Authorizes and resolves a target for a verb. The target's name, given or pinned by the selector, is what the user may see:
/// `Selection::parse` keeps to it.
async fn selected(
    api: &Api,
    call: &Call,
    verb: &str,
    target: Option<balsa_wire::resources::Target>,
    selectors: Selectors<'_>,
) -> Result<Selected, ApiError> {
    let target = target.ok_or_else(|| ApiError::bad_request("the request names no target"))?;
    let shows_addresses = verb == "watch" && pod_addresses::is_meant(&target);
    let mut info = info_of(verb, target);
    info.select(selectors.field, selectors.label);
    describe(&tracing::Span::current(), &info);
    let authorized = call.authorize(api, &info).await;
    if shows_addresses {
        (info.api_prefix, info.api_group, info.resource) = ("api".into(), String::new(), "pods".into());
    }
    let registry = api.registry.load();
    let kind = registry.kinds.lookup(&info.api_group, &info.api_version, &info.resource);
    serving::is_about(Subject::of(&info, kind.map(|kind| &**kind), Manner::default()));
    let user = authorized?;
    // A selector would tell of fields that are not shown.
    if shows_addresses && !selectors.field.is_empty() {
        return Err(ApiError::bad_request("podaddresses take no field selector"));
    }
    // Both become parts of a key.
    if info.namespace.contains('/') || info.name.contains('/') {
        return Err(ApiError::bad_request("a namespace or name in the target holds a slash"));
    }
    // Not a 404: to a component that would mean that the object is gone.
    if kind.is_some_and(|kind| kind.namespaced) && info.is_named && !info.is_below_namespace {
        return Err(ApiError::bad_request("the target names an object and no namespace"));
    }
    let kind = served_kind(api, &info)?;
    if is_connect(&info.subresource) {
        return Err(ApiError::method_not_allowed());
    }
    Ok(Selected { user, target: Target::from_info(kind, &info), info })
}

fn info_of(verb: &str, target: balsa_wire::resources::Target) -> RequestInfo {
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
