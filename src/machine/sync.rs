//! Sends the machine's report to the cluster, and saves the view that comes back.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use tokio::sync::watch;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::{State, View, certificates, protocol};
use crate::cluster::status::survey;
use crate::host::layout::Layout;

/// The pause between two calls. It grows by this much with each failure in a row.
const PAUSE: Duration = Duration::from_millis(100);
/// The pause stops growing here, and a warning is logged, after about 20 s.
const QUIET_FAILURES: u32 = 20;

pub async fn run(context: DutyContext, publisher: watch::Sender<View>) -> Result<()> {
    let layout = &context.settings.layout;
    let mut reports = context.report.subscribe();
    let mut epoch = context.settings.state.cluster.epoch;
    let (mut known, mut failures) = (None, 0_u32);
    loop {
        tokio::time::sleep(PAUSE * failures.clamp(1, QUIET_FAILURES)).await;
        let report = Some(reports.borrow_and_update().clone());
        let request = protocol::SyncRequest { epoch, report, known: known.clone() };
        let answer = tokio::select! {
            answer = protocol::call::<protocol::SyncResponse>(&context.service, "sync", &request) => answer,
            _ = reports.changed() => continue,
        };
        match answer {
            Ok(protocol::SyncResponse { mut view, digest }) => {
                if let Some(known) = last_working(layout, &view.apiservers).await {
                    view.apiservers = known;
                }
                let problem = adopt(layout, &view).err();
                context.set_problem(
                    "keeper",
                    problem.map(|error| format!("{error:#}: check the machine's disk")),
                );
                (epoch, known, failures) = (view.epoch, Some(digest), 0);
                publisher.send_if_modified(|old| std::mem::replace(old, view.clone()) != view);
            }
            Err(error) if error.reason() == protocol::REMOVED => {
                return Err(State::change(layout, |state| state.is_removed = true)?.removal());
            }
            Err(error) => {
                failures = failures.saturating_add(1);
                if failures == QUIET_FAILURES {
                    tracing::warn!(%error, "this machine is out of touch with its cluster");
                }
            }
        }
    }
}

/// Returns the known API servers if `offered` lacks all of them and none of its own answers, as after a mistyped
/// `--node-ip` on the only control plane. Every later answer to `sync` is checked again.
async fn last_working(layout: &Layout, offered: &[String]) -> Option<Vec<String>> {
    let state = State::load(layout).ok().filter(|state| !state.identity.role.is_control_plane())?;
    let (offered, known) = (reachable(&state, offered), state.view.apiservers);
    if known.is_empty() || known.iter().any(|url| offered.contains(url)) {
        return None;
    }
    let probes = offered.iter().map(|url| survey::probe(layout, url.clone(), survey::PATIENCE));
    if futures::future::join_all(probes).await.iter().any(|server| server.error.is_none()) {
        return None;
    }
    tracing::warn!(
        ?offered,
        ?known,
        "the new addresses of the API servers do not answer; keeping the known ones"
    );
    Some(known)
}

/// Saves the view and passes its apiservers on to the parts. Unchanged files are not written.
pub fn adopt(layout: &Layout, view: &View) -> Result<()> {
    State::change(layout, |state| {
        if view.epoch >= state.cluster.epoch {
            state.cluster.epoch = view.epoch;
            state.view = View { apiservers: reachable(state, &view.apiservers), ..view.clone() };
        }
    })?;
    certificates::write_kubeconfigs(layout)
}

/// A sole control plane of 0.1 that starts without a network offers its loopback address. Other machines keep the addresses that they know.
fn reachable(state: &State, offered: &[String]) -> Vec<String> {
    let is_loopback = |url: &String| {
        url.trim_start_matches("https://").parse::<SocketAddr>().is_ok_and(|server| server.ip().is_loopback())
    };
    let mut urls = offered.to_vec();
    urls.retain(|url| state.place.address.is_loopback() || !is_loopback(url));
    if urls.is_empty() { state.view.apiservers.clone() } else { urls }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_machines_loopback_address_is_not_adopted() {
        let urls = |hosts: &str| -> Vec<_> {
            hosts.split_whitespace().map(|host| format!("https://{host}:6443")).collect()
        };
        for (own, offered, kept) in [
            ("10.0.0.9", "127.0.0.1", "10.0.0.1"),
            ("10.0.0.9", "", "10.0.0.1"),
            ("10.0.0.9", "[::1] 10.0.0.2", "10.0.0.2"),
            ("127.0.0.1", "127.0.0.1", "127.0.0.1"),
        ] {
            let mut state = State::first("w1");
            (state.place.address, state.view.apiservers) = (own.parse().unwrap(), urls("10.0.0.1"));
            assert_eq!(reachable(&state, &urls(offered)), urls(kept), "{offered} on {own}");
        }
    }
}
