//! One entry of `spec.expect`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_machinery::chaos::workload;
use http::Uri;
use http::uri::Authority;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::fault::{Labels, only_field};
use super::units::{Share, Span};
use crate::limits::{COMMAND_INTERVAL, PROBE_TIMES, PROBES_IN_FLIGHT};

pub struct Expectation {
    pub subject: Subject,
    pub terms: Terms,
}

pub enum Subject {
    /// A node runs it.
    Probe(Probe),
    /// The controller reads it.
    State(State),
    /// A control plane runs the lab's workloads.
    Store,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Probe {
    Http { url: String, status: Option<u16>, contains: Option<String> },
    Tcp { address: String },
    Dns { name: String },
    Command { run: Vec<String> },
    Prometheus { url: String, query: String },
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum State {
    Condition { resource: String, name: String, r#type: String, status: Option<String> },
    Recovers { workload: String, within: Span },
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Terms {
    #[serde(default)]
    pub from: Labels,
    pub container: Option<String>,
    #[serde(default = "second")]
    pub every: Span,
    #[serde(default = "second")]
    pub timeout: Span,
    pub succeeds: Option<Share>,
    pub longest_gap: Option<Span>,
}

fn second() -> Span {
    Span(Duration::from_secs(1))
}

impl Expectation {
    pub fn parse(entry: &Value) -> Result<Self> {
        let (kind, body) = only_field(entry)?;
        let mut terms = Terms::deserialize(body)?;
        let (every, timeout) = (terms.every.0, terms.timeout.0);
        ensure!(
            PROBE_TIMES.contains(&every) && PROBE_TIMES.contains(&timeout),
            "`every` and `timeout` must be from {:?} to {:?}",
            PROBE_TIMES.start(),
            PROBE_TIMES.end()
        );
        ensure!(
            timeout <= every * PROBES_IN_FLIGHT,
            "`timeout` can be {PROBES_IN_FLIGHT} times `every` at most"
        );
        let subject = match kind {
            "condition" | "recovers" => Subject::State(State::deserialize(entry)?),
            "storeConsistency" | "store-consistency" => Subject::Store,
            _ => Subject::Probe(Probe::deserialize(entry)?),
        };
        // Elections interrupt writes, so their gaps count only if the author sets a limit.
        terms.succeeds = terms.succeeds.or(matches!(subject, Subject::Store).then_some(Share(0.0)));
        match &subject {
            Subject::Probe(Probe::Http { url, .. } | Probe::Prometheus { url, .. }) => drop(parse_url(url)?),
            Subject::Probe(Probe::Tcp { address }) => drop(parse_address(address)?),
            Subject::Probe(Probe::Command { run }) => {
                ensure!(
                    !run.is_empty() && body.get("from").is_some(),
                    "give `run`, and the labels of its pod in `from`"
                );
                ensure!(every >= COMMAND_INTERVAL, "a command can run every {COMMAND_INTERVAL:?} at most");
            }
            Subject::State(State::Recovers { workload: written, .. }) => {
                workload(written).context(
                    "name a Deployment, StatefulSet, DaemonSet or ReplicaSet, such as statefulset/db",
                )?;
            }
            Subject::Store | Subject::Probe(Probe::Dns { .. }) | Subject::State(State::Condition { .. }) => {}
        }
        Ok(Self { subject, terms })
    }

    /// Its type, and what it looks at.
    pub fn title(&self) -> (&'static str, String) {
        match &self.subject {
            Subject::Probe(Probe::Http { url, .. }) => ("http", url.clone()),
            Subject::Probe(Probe::Tcp { address }) => ("tcp", address.clone()),
            Subject::Probe(Probe::Dns { name }) => ("dns", name.clone()),
            Subject::Probe(Probe::Command { run }) => ("command", run.join(" ")),
            Subject::Probe(Probe::Prometheus { query, .. }) => ("prometheus", query.clone()),
            Subject::State(State::Condition { resource, name, r#type, .. }) => {
                ("condition", format!("{type} of {resource}/{name}"))
            }
            Subject::State(State::Recovers { workload, .. }) => ("recovers", workload.clone()),
            Subject::Store => ("store_writes", "a write to the store".to_owned()),
        }
    }

    pub fn recovers_within(&self) -> Option<Duration> {
        if let Subject::State(State::Recovers { within, .. }) = &self.subject { Some(within.0) } else { None }
    }
}

/// A URL without a scheme means HTTP.
pub fn parse_url(url: &str) -> Result<Uri> {
    let parsed = if url.contains("://") { url.parse() } else { format!("http://{url}").parse() };
    let is_plain = |uri: &Uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.authority().is_some_and(|host| !host.as_str().contains('@'))
    };
    parsed.ok().filter(is_plain).with_context(|| {
        format!("{url:?} is not an http or https URL without a user, such as http://web/cart")
    })
}

pub fn parse_address(address: &str) -> Result<(String, u16)> {
    let parts = address
        .parse::<Authority>()
        .ok()
        .and_then(|parsed| Some((parsed.host().to_owned(), parsed.port_u16()?)));
    parts.with_context(|| format!("{address:?} is not a host with a port, such as db:5432"))
}
