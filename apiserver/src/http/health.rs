//! `/livez`, `/readyz`, `/healthz`: named checks, each also under its own path; `?verbose` lists them.

use http::StatusCode;

use crate::body::{self, Answer};
use crate::pipeline::Api;
use crate::query::Query;

/// The main store, then those of `--etcd-servers-overrides`, which takes two resources.
const STORE_CHECKS: [[&str; 2]; 3] = [
    ["etcd", "etcd-readiness"],
    ["etcd-override-0", "etcd-override-readiness-0"],
    ["etcd-override-1", "etcd-override-readiness-1"],
];

struct Check {
    name: &'static str,
    passes: bool,
}

impl Check {
    /// Excluding a check of the main store excludes that of the others too.
    fn is_excluded(&self, excluded: &[&str]) -> bool {
        let column = STORE_CHECKS.iter().find_map(|names| names.iter().position(|name| *name == self.name));
        excluded.contains(&self.name)
            || column.is_some_and(|column| excluded.contains(&STORE_CHECKS[0][column]))
    }
}

/// None if the path is not about health.
pub async fn answer(api: &Api, path: &str, query: &Query, is_stopping: bool) -> Option<Answer> {
    let mut parts = path.trim_matches('/').splitn(2, '/');
    let group = parts.next()?;
    let one = parts.next();
    let (group, checks) = match group {
        "livez" => ("livez", live_checks()),
        "healthz" => ("healthz", [live_checks(), ready_checks(api).await].concat_checks()),
        "readyz" => {
            let mut checks = [live_checks(), ready_checks(api).await].concat_checks();
            checks.push(Check { name: "shutdown", passes: !is_stopping });
            ("readyz", checks)
        }
        _ => return None,
    };
    checks.iter().for_each(|check| api.metrics.health.note(check.name, group, check.passes));
    match one {
        None => Some(all(group, checks, query)),
        Some(name) => Some(single(checks.into_iter().find(|check| check.name == name))),
    }
}

trait ConcatChecks {
    fn concat_checks(self) -> Vec<Check>;
}

impl ConcatChecks for [Vec<Check>; 2] {
    fn concat_checks(self) -> Vec<Check> {
        self.into_iter().flatten().collect()
    }
}

fn live_checks() -> Vec<Check> {
    vec![Check { name: "ping", passes: true }]
}

async fn ready_checks(api: &Api) -> Vec<Check> {
    let (store, timing) = (api.store.clone(), api.timing);
    let ask = async move {
        let timeouts = [timing.etcd_healthcheck_timeout, timing.etcd_readycheck_timeout];
        let calls: Vec<_> =
            store.each().flat_map(|one| timeouts.map(|timeout| one.answers_within(timeout))).collect();
        futures::future::join_all(calls).await
    };
    // Probes need no credentials and take no seat, so a flood of them must not reach the store.
    let answers = api.flow.capacity().store_health.run(ask).await;
    let mut checks: Vec<_> = STORE_CHECKS
        .into_iter()
        .flatten()
        .zip(answers)
        .map(|(name, passes)| Check { name, passes })
        .collect();
    checks.extend([
        Check { name: "informer-sync", passes: api.cache.each().all(|cache| cache.is_filled()) },
        // An object that cannot be read makes lists of its kind fail; the log names it.
        Check {
            name: "storage-readable",
            passes: api.cache.each().all(|cache| cache.unreadable().is_none()),
        },
        Check { name: "poststarthook/rbac/bootstrap-roles", passes: api.is_bootstrapped() },
    ]);
    let plugins = api.store.check_plugins().await;
    checks.extend(plugins.map(|found| Check { name: "kms-providers", passes: found.is_ok() }));
    checks
}

fn single(check: Option<Check>) -> Answer {
    match check {
        Some(check) if check.passes => body::text(StatusCode::OK, "ok"),
        Some(check) => {
            let text = format!("internal server error: {} failed: reason withheld\n", check.name);
            body::text(StatusCode::INTERNAL_SERVER_ERROR, text)
        }
        None => body::text(StatusCode::NOT_FOUND, "404 page not found\n"),
    }
}

fn all(group: &str, checks: Vec<Check>, query: &Query) -> Answer {
    let excluded: Vec<&str> = query.all("exclude").collect();
    let mut text = String::new();
    let mut passes = true;
    for check in checks {
        if check.is_excluded(&excluded) {
            text.push_str(&format!("[+]{} excluded: ok\n", check.name));
        } else if check.passes {
            text.push_str(&format!("[+]{} ok\n", check.name));
        } else {
            passes = false;
            text.push_str(&format!("[-]{} failed: reason withheld\n", check.name));
        }
    }
    if !passes {
        text.push_str(&format!("{group} check failed\n"));
        return body::text(StatusCode::INTERNAL_SERVER_ERROR, text);
    }
    if !query.flag("verbose") {
        return body::text(StatusCode::OK, "ok");
    }
    text.push_str(&format!("{group} check passed\n"));
    body::text(StatusCode::OK, text)
}
