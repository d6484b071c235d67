//! Reads the objects of the expectations `condition` and `recovers`.

use std::time::Duration;

use balsa_client::{Client, Error, SubresourceRef};
use balsa_machinery::chaos::workload;
use serde_json::Value;

use super::plan::Run;
use crate::api::Experiment;
use crate::api::expectation::{State, Subject};
use crate::api::experiment::unix_ms;
use crate::limits::REPORT_INTERVAL;

/// A failure of the API server is no result. After too long without one, the series is left for the plan to give up.
pub async fn sample(client: &Client, experiment: &Experiment, run: &mut Run<'_>) {
    for (expectation, observed) in run.spec.expect.iter().zip(&mut run.status.expect) {
        let Subject::State(state) = &expectation.subject else { continue };
        if observed.series.count() > 0
            && !(observed.heard + REPORT_INTERVAL..=observed.heard + run.spec.patience()).contains(&run.now)
        {
            continue;
        }
        let flaw = match find_flaw(client, experiment, state, &mut observed.served).await {
            Ok(flaw) => flaw,
            Err(error) if matches!(error.code(), Some(400 | 404)) => Some(error.to_string()),
            Err(_) => continue,
        };
        observed.series.add(unix_ms(run.now), flaw.map_or(Ok(Duration::ZERO), Err));
        observed.heard = run.now;
    }
}

async fn find_flaw(
    client: &Client,
    experiment: &Experiment,
    state: &State,
    served: &mut Option<(String, bool)>,
) -> Result<Option<String>, Error> {
    let namespace = experiment.scope();
    let target = |parts: [&str; 5]| {
        let [group, version, resource, namespace, name] = parts.map(str::to_owned);
        SubresourceRef { group, version, resource, namespace, name, subresource: String::new() }
    };
    match state {
        State::Recovers { workload: written, .. } => {
            let (resource, name) = workload(written).unwrap_or_default();
            let object: Value =
                client.get_subresource(&target(["apps", "v1", resource, namespace, name])).await?;
            Ok(balsa_history::resources::unready_pods(&object))
        }
        State::Condition { resource, name, r#type, status } => {
            // Admission has checked the author's right on exactly this spelling.
            let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
            if served.is_none() {
                let found = client
                    .discover()
                    .await?
                    .into_iter()
                    .find(|one| one.group == group && one.resource == plural);
                *served = found.map(|one| (one.version, one.namespaced));
            }
            let namespace = match served {
                Some((_, true)) if !namespace.is_empty() => namespace,
                Some((_, false)) if experiment.is_of_cluster() => "",
                Some((_, true)) => return Ok(Some("give `spec.namespace`".to_owned())),
                _ => return Ok(Some("write a namespaced resource like pods or deployments.apps".to_owned())),
            };
            let version = served.as_ref().map_or("", |(version, _)| version);
            let object: Value =
                client.get_subresource(&target([group, version, plural, namespace, name])).await?;
            let wanted = status.as_deref().unwrap_or("True");
            let is = |field: &Value, text: &str| {
                field.as_str().is_some_and(|field| field.eq_ignore_ascii_case(text))
            };
            let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
            let holds = conditions.any(|one| is(&one["type"], r#type) && is(&one["status"], wanted));
            Ok((!holds).then(|| format!("{type} is not {wanted}")))
        }
    }
}
