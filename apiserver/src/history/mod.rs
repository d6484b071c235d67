//! Serves the store's archive: changes with their origins, the cluster at a past moment, and the policy.
//!
//! The group is not in discovery, since it has no objects that controllers or backup tools should list.
//! `docs/reference/history.md` describes the routes.

mod changes;
pub(crate) mod definitions;
pub(crate) mod logs;
mod members;
mod moment;
pub(crate) mod past;
pub(crate) mod policy;
mod rights;
mod subjects;

use balsa_machinery::history::GROUP;
use balsa_schema::error::ApiError;
use http::StatusCode;

use crate::body::{self, Answer};
use crate::http::resource::Request;
use crate::http::{audited, unsent};
use crate::pipeline::Api;
use crate::request::RequestInfo;

pub(crate) fn serves(info: &RequestInfo) -> bool {
    info.is_resource_request
        && info.api_group == GROUP
        && info.api_version == "v1"
        && info.subresource.is_empty()
}

pub(crate) async fn serve(api: &Api, request: &Request) -> Result<Answer, ApiError> {
    let info = &request.info;
    if request.query.find("dryRun").is_some() {
        return Err(ApiError::bad_request("the history API has no dry run"));
    }
    audited::sent(request);
    let is_policy = info.resource == "policies" && info.name == "default" && !info.is_below_namespace;
    let json = match (info.resource.as_str(), info.verb.as_str()) {
        ("changes", "list") => serde_json::to_vec(&changes::list(api, request).await?),
        ("changes", "deletecollection") => serde_json::to_vec(&changes::forget(api, request).await?),
        ("members", "list") if !info.is_below_namespace => serde_json::to_vec(&members::list(api).await?),
        (_, "get") if is_policy => serde_json::to_vec(&policy::get(api).await?),
        (_, "patch") if is_policy => serde_json::to_vec(&policy::patch(api, &request.body).await?),
        (resource, _) if is_policy || resource == "changes" => return Err(ApiError::method_not_allowed()),
        _ => return Err(ApiError::unknown_resource()),
    };
    let answer = body::json(StatusCode::OK, json.map_err(ApiError::internal)?);
    unsent::charged(answer, &api.flow.capacity().responses, &request.user)
}
