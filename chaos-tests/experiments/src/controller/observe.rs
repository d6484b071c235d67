//! Reads the objects of the expectations `condition` and `recovers`.

use std::time::Duration;

use balsa_client::{Client, Error, SubresourceRef};
use balsa_machinery::chaos::workload;
use serde_json::Value;

use super::plan::Run;
use crate::api::expectation::{State, Subject};
use crate::api::experiment::unix_ms;
use crate::limits::{PATIENCE, REPORT_INTERVAL};

/// A failure of the API server is no result. After too long without one, the series is left for the plan to give up.
pub async fn sample(client: &Client, namespace: &str, run: &mut Run<'_>) {
    for (expectation, observed) in run.spec.expect.iter().zip(&mut run.status.expect) {
        let Subject::State(state) = &expectation.subject else { continue };
        if observed.series.count() > 0
            && !(observed.heard + REPORT_INTERVAL..=observed.heard + PATIENCE).contains(&run.now)
        {
            continue;
        }
        let flaw = match find_flaw(client, namespace, state).await {
            Ok(flaw) => flaw,
            Err(error) if matches!(error.code(), Some(400 | 404)) => Some(error.to_string()),
            Err(_) => continue,
        };
        observed.series.add(unix_ms(run.now), flaw.map_or(Ok(Duration::ZERO), Err));
        observed.heard = run.now;
    }
}

async fn find_flaw(client: &Client, namespace: &str, state: &State) -> Result<Option<String>, Error> {
    let target = |parts: [&str; 4]| {
        let [group, version, resource, name] = parts.map(str::to_owned);
        SubresourceRef {
            group,
            version,
            resource,
            namespace: namespace.to_owned(),
            name,
            subresource: String::new(),
        }
    };
    match state {
        State::Recovers { workload: written, .. } => {
            let (resource, name) = workload(written).unwrap_or_default();
            let object: Value = client.get_subresource(&target(["apps", "v1", resource, name])).await?;
            let status = &object["status"];
            let wanted = object["spec"]["replicas"]
                .as_u64()
                .or(status["desiredNumberScheduled"].as_u64())
                .unwrap_or(0);
            let ready = status["readyReplicas"].as_u64().or(status["numberReady"].as_u64()).unwrap_or(0);
            Ok((ready < wanted).then(|| format!("{ready} of {wanted} pods are ready")))
        }
        State::Condition { resource, name, r#type, status } => {
            // Admission has checked the author's right on exactly this spelling.
            let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
            let served = client
                .discover()
                .await?
                .into_iter()
                .find(|one| one.namespaced && one.group == group && one.resource == plural);
            let Some(served) = served else {
                return Ok(Some("write a namespaced resource like pods or deployments.apps".to_owned()));
            };
            let object: Value =
                client.get_subresource(&target([group, &served.version, plural, name])).await?;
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
