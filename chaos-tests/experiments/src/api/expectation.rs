//! One entry of `spec.expect`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_machinery::chaos::workload;
use http::Uri;
use http::uri::Authority;
use serde::{Deserialize, Serialize};

use super::spec::expect::{Check, Limits, Probing};
use super::spec::faults::Labels;
use super::spec::one_of::OneOf;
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

pub enum State {
    Condition { resource: String, name: String, r#type: String, status: Option<String> },
    Recovers { workload: String, within: Span },
}

pub struct Terms {
    pub from: Labels,
    pub container: Option<String>,
    pub every: Span,
    pub timeout: Span,
    pub succeeds: Option<Share>,
    pub longest_gap: Option<Span>,
}

impl Expectation {
    pub fn parse(entry: &OneOf<Check>) -> Result<Self> {
        let expectation = Self::of(entry.value.clone())?;
        expectation.check()?;
        Ok(expectation)
    }

    fn of(check: Check) -> Result<Self> {
        let probe = |probe, probing, limits| Self::new(Subject::Probe(probe), probing, limits);
        let state = |state, limits| Self::new(Subject::State(state), Probing::default(), limits);
        Ok(match check {
            Check::Http { url, status, contains, probing, limits } => {
                probe(Probe::Http { url, status, contains }, probing, limits)
            }
            Check::Tcp { address, probing, limits } => probe(Probe::Tcp { address }, probing, limits),
            Check::Dns { name, probing, limits } => probe(Probe::Dns { name }, probing, limits),
            Check::Prometheus { url, query, probing, limits } => {
                probe(Probe::Prometheus { url, query }, probing, limits)
            }
            Check::Command { run, container, probing, limits } => {
                ensure!(
                    !run.is_empty() && probing.from.is_some(),
                    "give `run`, and the labels of its pod in `from`"
                );
                let mut expectation = probe(Probe::Command { run }, probing, limits);
                expectation.terms.container = container;
                expectation
            }
            Check::Condition { resource, name, r#type, status, limits } => {
                state(State::Condition { resource, name, r#type, status }, limits)
            }
            Check::Recovers { workload, within } => {
                state(State::Recovers { workload, within }, Limits::default())
            }
            Check::StoreConsistency(store) | Check::StoreConsistencyWithDash(store) => {
                // Elections interrupt writes, so their gaps count only if the author sets a limit.
                let limits = Limits { succeeds: Some(Share(0.0)), longest_gap: store.longest_gap };
                Self::new(Subject::Store, Probing::default(), limits)
            }
        })
    }

    fn new(subject: Subject, probing: Probing, limits: Limits) -> Self {
        let second = Span(Duration::from_secs(1));
        let terms = Terms {
            from: probing.from.unwrap_or_default(),
            container: None,
            every: probing.every.unwrap_or(second),
            timeout: probing.timeout.unwrap_or(second),
            succeeds: limits.succeeds,
            longest_gap: limits.longest_gap,
        };
        Self { subject, terms }
    }

    fn check(&self) -> Result<()> {
        let Terms { every: Span(every), timeout: Span(timeout), .. } = self.terms;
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
        match &self.subject {
            Subject::Probe(Probe::Http { url, .. } | Probe::Prometheus { url, .. }) => drop(parse_url(url)?),
            Subject::Probe(Probe::Tcp { address }) => drop(parse_address(address)?),
            Subject::Probe(Probe::Command { .. }) => {
                ensure!(every >= COMMAND_INTERVAL, "a command can run every {COMMAND_INTERVAL:?} at most");
            }
            Subject::State(State::Recovers { workload: written, .. }) => {
                workload(written).context(
                    "name a Deployment, StatefulSet, DaemonSet or ReplicaSet, such as statefulset/db",
                )?;
            }
            Subject::Store | Subject::Probe(Probe::Dns { .. }) | Subject::State(State::Condition { .. }) => {}
        }
        Ok(())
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
