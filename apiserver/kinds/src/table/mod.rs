//! Defines the columns that `kubectl get` prints, as upstream does.
//!
//! In: an object as JSON and the time. Out: `meta.k8s.io/v1` Table parts. A kind without columns of its own
//! prints its name and its age. Wide columns have priority 1.

mod admission;
mod cell;
mod configuration;
mod duration;
mod extension;
mod network;
mod node;
mod optional;
pub(crate) mod pod;
mod policy;
mod rbac;
mod storage;
mod workload;

use jiff::Timestamp;
use serde_json::{Value, json};

pub(crate) use admission::*;
pub use configuration::*;
pub use duration::human;
pub use extension::*;
pub use network::*;
pub use node::*;
pub use optional::*;
pub use pod::{POD, POD_TEMPLATE};
pub use policy::*;
pub use rbac::*;
pub use storage::*;
pub use workload::*;

/// One column, as `columnDefinitions` describes it.
pub struct Column {
    pub name: &'static str,
    /// `string`, `integer`, `boolean`, `date`.
    pub ty: &'static str,
    /// `name` for the column that names the object.
    pub format: &'static str,
    pub description: &'static str,
    /// 0 is always shown, 1 only with `-o wide`.
    pub priority: i32,
}

/// How the objects of a kind print.
#[derive(Clone, Copy)]
pub struct Printer {
    pub columns: &'static [Column],
    /// As many cells as columns.
    pub row: fn(&Value, Timestamp) -> Vec<Value>,
}

const fn string(name: &'static str, description: &'static str) -> Column {
    Column { name, ty: "string", format: "", description, priority: 0 }
}

const fn integer(name: &'static str, description: &'static str) -> Column {
    Column { ty: "integer", ..string(name, description) }
}

const fn boolean(name: &'static str, description: &'static str) -> Column {
    Column { ty: "boolean", ..string(name, description) }
}

impl Column {
    const fn wide(self) -> Column {
        Column { priority: 1, ..self }
    }
}

const NAME: Column = Column {
    format: "name",
    ..string("Name", "Name of the object, unique among its kind in its namespace.")
};
const AGE: Column = string("Age", "Time since the object was created.");
const CREATED: Column = Column { ty: "date", ..string("Created At", "When the object was created.") };

pub const NAME_AND_AGE: Printer =
    Printer { columns: &[NAME, AGE], row: |object, now| vec![cell::name(object), cell::age(object, now)] };

/// Some kinds print the creation time itself.
pub const CREATED_AT: Printer = Printer {
    columns: &[NAME, CREATED],
    row: |object, _| vec![cell::name(object), cell::text(object, "/metadata/creationTimestamp")],
};

const SCALE: Printer = Printer {
    columns: &[
        NAME,
        integer("Desired", "Replicas that are wanted."),
        integer("Available", "Replicas that were seen last."),
        AGE,
    ],
    row: |scale, now| {
        let replicas = |pointer| cell::number(scale, pointer);
        vec![
            cell::name(scale),
            replicas("/spec/replicas"),
            replicas("/status/replicas"),
            cell::age(scale, now),
        ]
    },
};

pub(crate) fn definitions(columns: &[Column]) -> Value {
    let definitions = columns.iter().map(|column| {
        json!({
            "name": column.name,
            "type": column.ty,
            "format": column.format,
            "description": column.description,
            "priority": column.priority,
        })
    });
    Value::Array(definitions.collect())
}

/// The scale of an object as a Table; `part` as in [`row`].
pub fn of_scale(scale: &Value, part: Value, now: Timestamp) -> Value {
    let mut row = json!({ "cells": (SCALE.row)(scale, now) });
    if !part.is_null() {
        row["object"] = part;
    }
    let metadata = json!({ "resourceVersion": scale["metadata"]["resourceVersion"] });
    table(Some(definitions(SCALE.columns)), metadata, vec![row])
}

/// A whole Table. Watches send the definitions with their first event only.
pub fn table(columns: Option<Value>, list_metadata: Value, rows: Vec<Value>) -> Value {
    json!({
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": list_metadata,
        "columnDefinitions": columns.unwrap_or(Value::Null),
        "rows": rows,
    })
}

/// The metadata of an object alone, as rows carry it by default.
pub fn partial_object(object: &Value) -> Value {
    json!({
        "kind": "PartialObjectMetadata",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": object.get("metadata").cloned().unwrap_or_else(|| json!({})),
    })
}

#[cfg(test)]
mod table_test;
