//! Renders usage as NodeMetrics and PodMetrics, and as their lists and tables.

use balsa_kinds::{meta, table};
use balsa_machinery::quantity::Quantity;
use balsa_schema::error::ApiError;
use http::StatusCode;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::figures::{Figures, Usage};
use crate::body::Answer;
use crate::cache::ApiObject;
use crate::discovery::metrics::{GROUP, Resource};
use crate::http::render;
use crate::negotiate::{View, Wanted};
use crate::request::RequestInfo;

/// A node or a pod, with its usage.
pub(super) struct Item<'a> {
    object: &'a ApiObject,
    total: Usage,
    containers: Vec<(&'a str, Usage)>,
}

impl<'a> Item<'a> {
    pub fn new(object: &'a ApiObject, figures: &'a Figures) -> Option<Self> {
        if object.namespace.is_empty() {
            return Some(Self { object, total: figures.node()?, containers: Vec::new() });
        }
        let containers = figures.containers(&object.namespace, &object.name)?;
        let total = containers.iter().map(|(_, usage)| *usage).reduce(|sum, next| Usage {
            nanocores: sum.nanocores.saturating_add(next.nanocores),
            memory_bytes: sum.memory_bytes.saturating_add(next.memory_bytes),
            at_millis: sum.at_millis.min(next.at_millis),
            window_millis: sum.window_millis.max(next.window_millis),
        })?;
        Some(Self { object, total, containers })
    }

    fn value(&self, resource: &Resource, api_version: &str) -> Value {
        let mut value = json!({
            "kind": resource.kind, "apiVersion": api_version,
            "metadata": { "name": self.object.name, "creationTimestamp": meta::format_time(Timestamp::now()) },
            "timestamp": meta::format_time(Timestamp::from_millisecond(self.total.at_millis).unwrap_or_default()),
            "window": format!("{}s", self.total.window_millis as f64 / 1e3),
        });
        if !self.object.labels().is_empty() {
            value["metadata"]["labels"] = json!(self.object.labels());
        }
        if resource.is_namespaced {
            value["metadata"]["namespace"] = json!(self.object.namespace);
            let containers = self.containers.iter();
            value["containers"] =
                containers.map(|(name, usage)| json!({ "name": name, "usage": quantities(usage) })).collect();
        } else {
            value["usage"] = quantities(&self.total);
        }
        value
    }

    fn view(&self, resource: &Resource, api_version: &str, wanted: Wanted) -> Value {
        let value = self.value(resource, api_version);
        match wanted.view {
            View::Object => value,
            View::Metadata => {
                json!({ "kind": "PartialObjectMetadata", "apiVersion": wanted.meta_version, "metadata": value["metadata"] })
            }
            View::Table(include) => {
                let total = quantities(&self.total);
                let cells = json!([self.object.name, total["cpu"], total["memory"], value["window"]]);
                json!({ "cells": cells, "object": render::part_of(&value, include) })
            }
        }
    }
}

pub(super) fn answer(
    resource: &Resource,
    found: &[Item<'_>],
    info: &RequestInfo,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let requested = format!("{GROUP}/{}", info.api_version);
    let views = found.iter().map(|item| item.view(resource, &requested, wanted));
    let (api_version, kind) = match wanted.view {
        View::Object => (requested.as_str(), resource.kind),
        View::Metadata | View::Table(_) => (wanted.meta_version, "PartialObjectMetadata"),
    };
    let kind = format!("{kind}{}", if info.is_named { "" } else { "List" });
    let json = if matches!(wanted.view, View::Table(_)) {
        render::table_in(wanted, table::table(Some(columns()), json!({}), views.collect())).to_string()
    } else {
        // Each item becomes text at once, because a parsed list takes ten times the memory.
        let items = views.map(|view| view.to_string()).collect::<Vec<_>>().join(",");
        match info.is_named {
            true => items,
            false => format!(
                r#"{{"kind":"{kind}","apiVersion":"{api_version}","metadata":{{}},"items":[{items}]}}"#
            ),
        }
    };
    render::encoded(StatusCode::OK, wanted.encoding, json.into(), || render::form_of(api_version, &kind))
}

fn columns() -> Value {
    let columns = [("Name", "name"), ("cpu", "quantity"), ("memory", "quantity"), ("Window", "duration")];
    json!(columns.map(|(name, format)| {
        json!({ "name": name, "type": "string", "format": format, "description": "", "priority": 0 })
    }))
}

fn quantities(usage: &Usage) -> Value {
    let cpu = if usage.nanocores == 0 { "0".to_owned() } else { format!("{}n", usage.nanocores) };
    json!({ "cpu": cpu, "memory": Quantity::from_bytes(usage.memory_bytes).to_string() })
}
