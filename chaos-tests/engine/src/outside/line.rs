//! Reads the lines of another program's history, and turns them into the engine's operations.

use std::collections::HashMap;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::history::{Compare, Expected, Kv, Operation, Outcome, Reply, Request};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Line {
    #[serde(default, deserialize_with = "name")]
    client: String,
    #[serde(default, deserialize_with = "name")]
    server: String,
    start: f64,
    end: Option<f64>,
    pub op: Op,
    #[serde(default, deserialize_with = "name")]
    pub key: String,
    #[serde(default)]
    pub value: Value,
    #[serde(default)]
    from: Value,
    pub result: Ended,
    #[serde(default, deserialize_with = "name")]
    error: String,
    #[serde(skip)]
    row: u32,
    #[serde(skip)]
    pub call_us: u64,
    #[serde(skip)]
    pub return_us: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Op {
    Read,
    Write,
    Cas,
    Append,
    Add,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ended {
    Ok,
    Fail,
    /// Jepsen calls it `info`.
    #[serde(alias = "info")]
    Unknown,
}

pub fn parse(text: &str) -> Result<Vec<Line>> {
    let numbered =
        (1..).zip(text.trim_start_matches('\u{feff}').lines()).filter(|(_, line)| !line.trim().is_empty());
    let read = |(number, line): (usize, &str)| parse_one(line).with_context(|| format!("line {number}"));
    let mut lines = numbered.map(read).collect::<Result<Vec<_>>>()?;
    let origin = lines.iter().map(|line| line.start).fold(f64::INFINITY, f64::min);
    // A Unix time tells its unit by its size.
    let unit_us = [(1e17, 1e-3), (1e14, 1.0), (1e11, 1e3)]
        .into_iter()
        .find(|(least, _)| origin >= *least)
        .map_or(1e6, |(_, us)| us);
    let mut rows = HashMap::new();
    for line in &mut lines {
        let next = rows.len() as u32;
        line.row = line.client.parse().unwrap_or(*rows.entry(line.client.clone()).or_insert(next));
        // On a coarse clock, an end and a start with the same time may have come in either order.
        line.call_us = ((line.start - origin) * unit_us) as u64;
        line.return_us = (((line.end.unwrap_or(line.start) - origin) * unit_us) as u64).saturating_add(1);
    }
    Ok(lines)
}

fn parse_one(text: &str) -> Result<Line> {
    let line: Line = serde_json::from_str(text)?;
    ensure!(line.end.is_some() || line.result != Ended::Ok, "an operation that succeeded needs `end`");
    ensure!(line.end.is_none_or(|end| end >= line.start), "`end` is before `start`: use a monotonic clock");
    ensure!(line.op == Op::Read || !line.value.is_null(), "a write needs `value`");
    Ok(line)
}

fn name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Value::deserialize(deserializer).map(|value| plain(&value))
}

/// Many stores return a number as text, so `7` and `"7"` are the same.
pub fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Line {
    pub fn operation(&self) -> Operation {
        let (key, value) = (self.key.clone(), plain(&self.value));
        let put = Request::Put { key: key.clone(), value: value.clone(), lease: 0 };
        let (request, reply) = match self.op {
            Op::Read => {
                let kv =
                    Kv { key: key.clone(), value, create_revision: 0, mod_revision: 0, version: 0, lease: 0 };
                let kvs = Vec::from_iter((!self.value.is_null()).then_some(kv));
                (Request::Get { key, serializable: false }, Reply::Range { count: kvs.len() as i64, kvs })
            }
            Op::Cas => {
                let expected =
                    if self.from.is_null() { Expected::Absent } else { Expected::Value(plain(&self.from)) };
                let request = Request::Txn {
                    compare: vec![Compare { key, expected }],
                    success: vec![put],
                    failure: Vec::new(),
                };
                (request, Reply::Txn { succeeded: true, replies: vec![Reply::Put] })
            }
            Op::Write | Op::Append | Op::Add => (put, Reply::Put),
        };
        let outcome = match self.result {
            Ended::Ok => Outcome::Ok { revision: 0, reply },
            Ended::Unknown if self.op != Op::Read => Outcome::Unknown { error: self.error.clone() },
            Ended::Fail | Ended::Unknown => Outcome::Fail { error: self.error.clone() },
        };
        let member = if self.server.is_empty() { "the server" } else { &self.server }.to_owned();
        Operation {
            client: self.row,
            member,
            call_us: self.call_us,
            return_us: self.return_us,
            request,
            outcome,
        }
    }
}
