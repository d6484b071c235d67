//! Builds the column definitions and rows of a Table for any kind.

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::kinds::Kind;
use crate::table::{definitions, pod};

/// `columnDefinitions` of a kind.
pub fn column_definitions(kind: &Kind) -> Value {
    if let Some(custom) = &kind.custom {
        return custom.columns.definitions();
    }
    definitions(kind.printer.columns)
}

/// One row. `part` is what the client asked to see of the object: nothing (null), its metadata, or all of it.
pub fn row(kind: &Kind, object: &Value, part: Value, now: Timestamp) -> Value {
    let mut row = json!({ "cells": kind.row(object, now) });
    if let Some(conditions) = pod::conditions(object).filter(|_| kind.group.is_empty()) {
        row["conditions"] = conditions;
    }
    if !part.is_null() {
        row["object"] = part;
    }
    row
}
