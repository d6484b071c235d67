//! REST reads: get, list and watch from the words of the query to the verbs.

use balsa_schema::error::{ApiError, FieldError};
use http::StatusCode;

use super::resource::Request;
use super::watching::{self, invalid_options, parse_version};
use super::weight::is_large_answer;
use super::{lists, render};
use crate::body::Answer;
use crate::flowcontrol::Listing;
use crate::negotiate::accepts_gzip;
use crate::operations::get;
use crate::operations::list::{self, ListOptions, VersionMatch};
use crate::operations::select::Selection;
use crate::operations::watch::Start;
use crate::pipeline::{Api, Target};
use crate::query::Query;
use crate::request::RequestInfo;

pub async fn get(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let version = parse_version(request.query.text("resourceVersion"))?;
    let object = get::get(api, target, version).await?;
    let is_large = is_large_answer(wanted, std::slice::from_ref(&object));
    let answer = async { render::object_answer(StatusCode::OK, &target.kind, wanted, &object) };
    api.flow.capacity().large_work.run_if(is_large, &request.user, answer).await
}

pub async fn list(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let selection = selection(target, &request.query)?;
    let listed = list::list(api, target, &selection, &list_options(&request.query)?).await?;
    let is_large = is_large_answer(wanted, &listed.items);
    let answer = async { lists::list_answer(&target.kind, wanted, listed, accepts_gzip(&request.headers)) };
    api.flow.capacity().large_work.run_if(is_large, &request.user, answer).await
}

pub async fn watch(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let selection = selection(target, &request.query)?;
    let asked = watching::Asked {
        query: &request.query,
        wanted,
        selection,
        place: request.place.clone(),
        shutdown: request.shutdown.clone(),
    };
    let answer = watching::answer(api, target, asked).await?;
    let compresses = request.query.flag("sendInitialEvents") && accepts_gzip(&request.headers);
    Ok(if compresses { super::watch_gzip::compress(answer) } else { answer })
}

pub fn selection(target: &Target, query: &Query) -> Result<Selection, ApiError> {
    Selection::parse(target, query.text("labelSelector"), query.text("fieldSelector"))
}

/// What a list or watch reads, as far as that can be told before it is looked at closely.
pub fn listing(info: &RequestInfo, query: &Query) -> Listing {
    if !matches!(info.verb.as_str(), "list" | "watch") {
        return Listing::default();
    }
    let has = |name| !query.text(name).is_empty();
    let is_later_page = has("continue");
    let starts_with_state = watching::start_of(query).is_ok_and(|start| matches!(start, Start::State { .. }));
    Listing {
        limit: query.number::<u64>("limit").ok().flatten().unwrap_or_default(),
        has_selector: has("labelSelector") || has("fieldSelector"),
        is_from_store: is_later_page || query.text("resourceVersionMatch") == "Exact",
        sends_state: starts_with_state,
    }
}

pub(crate) fn list_options(query: &Query) -> Result<ListOptions, ApiError> {
    if query.find("sendInitialEvents").is_some() {
        let detail = "sendInitialEvents is forbidden for list";
        return Err(invalid_options(FieldError::forbidden("sendInitialEvents", detail)));
    }
    let limit = query.number::<i64>("limit")?.unwrap_or(0).max(0) as usize;
    let continue_token = query.text("continue").to_owned();
    let version = parse_version(query.text("resourceVersion"))?;
    if !continue_token.is_empty() && version.is_some_and(|version| version != 0) {
        return Err(ApiError::bad_request("specifying resource version is not allowed when using continue"));
    }
    let matching = query.text("resourceVersionMatch");
    let version = match (matching, version) {
        ("", None) => VersionMatch::MostRecent,
        // Older clients page with a version and mean that very one.
        ("", Some(version)) if limit > 0 && version > 0 => VersionMatch::Exact(version),
        ("" | "NotOlderThan", Some(version)) => VersionMatch::NotOlderThan(version),
        ("Exact", Some(0)) => {
            let detail = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            return Err(invalid_options(FieldError::forbidden("resourceVersionMatch", detail)));
        }
        ("Exact", Some(version)) => VersionMatch::Exact(version),
        ("Exact" | "NotOlderThan", None) => {
            let detail = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            return Err(invalid_options(FieldError::forbidden("resourceVersionMatch", detail)));
        }
        (other, _) => {
            let error = FieldError::not_supported("resourceVersionMatch", other, &["Exact", "NotOlderThan"]);
            return Err(invalid_options(error));
        }
    };
    Ok(ListOptions { version, limit, continue_token })
}
