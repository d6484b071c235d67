//! Serves `metrics.k8s.io` from the kubelets' `/metrics/resource`, unless a metrics-server is installed.
//!
//! Each API server scrapes on demand, and only the nodes that a request concerns. Discovery never waits for a node.
//! No APIService is stored, because Helm refuses to install a chart over an object that it does not own.
//! A pod's figures come only from the node that it is bound to. Source: metrics-server 0.8 (behaviour).

mod figures;
mod objects;
mod scraper;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_kinds::kinds;
use balsa_machinery::field_selector::FieldSelector;
use balsa_machinery::json::items;
use balsa_schema::error::ApiError;
use futures::future::join_all;

use crate::body::Answer;
use crate::cache::{ApiObject, Reader, core_object};
use crate::discovery::metrics::{self, RESOURCES, Resource};
use crate::negotiate::Wanted;
use crate::operations::select::Selection;
use crate::pipeline::{Api, SharedApi, Target};
use crate::registry::Registry;
use crate::request::{RequestInfo, User};
use crate::{limits, proxy};
use objects::Item;

pub(crate) use scraper::Scraper;

pub(crate) fn serves(registry: &Registry, info: &RequestInfo) -> bool {
    info.api_group == metrics::GROUP
        && metrics::VERSIONS.contains(&info.api_version.as_str())
        && metrics::is_served(&registry.kinds, &registry.aggregated)
}

/// The caller has authorized the request.
pub(crate) async fn answer(
    api: &SharedApi,
    scraper: &Scraper,
    info: &RequestInfo,
    user: &User,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let resource = resource_of(info)?;
    let selected = select(api, resource, info)?;
    let nodes: BTreeSet<&str> = selected.iter().map(|object| node_of(object)).collect();
    scraper.forget_old();
    let scrapes = nodes.into_iter().map(|node| async move {
        let (api, name) = (api.clone(), node.to_owned());
        (node, scraper.figures(node, move || fetch(api.clone(), name.clone())).await)
    });
    let figures: BTreeMap<_, _> = join_all(scrapes).await.into_iter().collect();
    let render = async {
        let found: Vec<Item<'_>> =
            selected.iter().filter_map(|object| Item::new(object, figures.get(node_of(object))?)).collect();
        if info.is_named && found.is_empty() {
            return Err(ApiError::not_found(&info.group_resource(), &info.name));
        }
        objects::answer(resource, &found, info, wanted)
    };
    api.flow.capacity().large_work.run_if(selected.len() > limits::USAGE_LARGE_LIST, user, render).await
}

fn resource_of(info: &RequestInfo) -> Result<&'static Resource, ApiError> {
    let fits = |resource: &&Resource| {
        let is_in_scope =
            resource.is_namespaced == info.is_below_namespace || (resource.is_namespaced && !info.is_named);
        resource.plural == info.resource && info.subresource.is_empty() && is_in_scope
    };
    let resource = RESOURCES.iter().find(fits).ok_or_else(ApiError::unknown_resource)?;
    metrics::VERBS.contains(&info.verb.as_str()).then_some(resource).ok_or_else(ApiError::method_not_allowed)
}

/// The nodes or the running pods that the request selects.
fn select(api: &Api, resource: &Resource, info: &RequestInfo) -> Result<Vec<Arc<ApiObject>>, ApiError> {
    // The right to read metrics does not include the other fields of pods and nodes.
    let fields = FieldSelector::parse(&info.field_selector)
        .map_err(|error| ApiError::bad_request(error.to_string()))?;
    if let Some(term) = fields.terms().iter().find(|term| !term.field.starts_with("metadata.")) {
        return Err(ApiError::bad_request(format!(
            r#"{:?} is not a known field selector: only "metadata.name", "metadata.namespace""#,
            term.field
        )));
    }
    let kind = kinds::lookup("", "v1", resource.plural).ok_or_else(ApiError::unknown_resource)?;
    let target = Target::from_info(kind.clone(), info);
    let selection = Selection::parse(&target, &info.label_selector, &info.field_selector)?;
    let mut selected = if info.is_named {
        vec![core_object(&api.cache, resource.plural, &target.namespace, &target.name)?]
    } else {
        api.cache.complete(kind)?;
        api.cache.objects(kind, &target.namespace)
    };
    selected.retain(|object| {
        selection.selects(object)
            && (!resource.is_namespaced || object.field("status.phase") == Some("Running"))
    });
    Ok(selected)
}

fn node_of(object: &ApiObject) -> &str {
    if object.namespace.is_empty() { &object.name } else { object.field("spec.nodeName").unwrap_or_default() }
}

/// A node that has stopped reporting is not contacted, so that it delays no request.
async fn fetch(api: SharedApi, node: String) -> Result<String, String> {
    let object = core_object(&api.cache, "nodes", "", &node).map_err(|error| error.to_string())?.value();
    if items(&object, "/status/conditions")
        .iter()
        .any(|it| it["type"] == "Ready" && it["status"] == "Unknown")
    {
        return Ok(String::new());
    }
    proxy::kubelet_page::read(&api, &node, "/metrics/resource", limits::USAGE_PAGE_BYTES).await
}
