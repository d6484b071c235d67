//! Turns the archive on, and translates its policy between resources and key prefixes.

use balsa_machinery::history::{Keep, Policy, PolicyStatus};
use balsa_schema::error::ApiError;
use balsa_wire::archive as pb;

use super::moment::time_of;
use super::subjects::{Subjects, stored_kind};
use crate::limits::{HISTORY_POLICY_CHECK, HISTORY_POLICY_RETRY};
use crate::pipeline::Api;
use crate::storage::{ArchiveError, Store};

const OTHERS: &str = "*";
/// `masterleases/` and `balsa/` hold the API servers' own keys.
const DEFAULTS: [(&str, pb::Keep); 6] = [
    ("", pb::Keep::Versions),
    ("secrets/", pb::Keep::Origins),
    ("events/", pb::Keep::Nothing),
    ("leases/", pb::Keep::Nothing),
    ("masterleases/", pb::Keep::Nothing),
    ("balsa/", pb::Keep::Nothing),
];

/// Gives the store the default rules unless it has one for this prefix. Returns whether it has an archive.
pub(crate) async fn ensure(store: &Store) -> bool {
    let configured = async {
        let policy = store.archive_status(None).await?.policy.unwrap_or_default();
        if !policy.rules.iter().any(|rule| rule.prefix == store.prefix()) {
            store.configure_archive(defaults(store)).await?;
        }
        Ok::<(), ArchiveError>(())
    };
    configured.await.inspect_err(|error| tracing::debug!(%error, "history is not recorded")).is_ok()
}

/// The store may finish its upgrade, or be restored, while this server runs.
pub(crate) async fn keep_ensured(store: &Store, mut has_archive: bool) {
    loop {
        tokio::time::sleep(if has_archive { HISTORY_POLICY_CHECK } else { HISTORY_POLICY_RETRY }).await;
        has_archive = ensure(store).await;
    }
}

fn defaults(store: &Store) -> pb::ConfigureRequest {
    let rules = DEFAULTS.map(|(path, keep)| rule(store, path, keep)).into();
    pb::ConfigureRequest { rules, as_defaults: true, ..Default::default() }
}

fn rule(store: &Store, path: &str, keep: pb::Keep) -> pb::Rule {
    pb::Rule { prefix: format!("{}{path}", store.prefix()).into(), keep: keep.into(), since: None }
}

pub(super) async fn get(api: &Api) -> Result<PolicyStatus, ApiError> {
    Ok(shown(api, api.store.archive_status(None).await?))
}

pub(super) async fn patch(api: &Api, body: &[u8]) -> Result<PolicyStatus, ApiError> {
    let patch: Policy = serde_json::from_slice(body)
        .map_err(|error| ApiError::bad_request(format!("not a history policy: {error}")))?;
    if [patch.max_age_seconds, patch.max_bytes].contains(&Some(0)) {
        return Err(ApiError::bad_request(
            "a limit must be above zero; to stop recording, keep \"nothing\" of \"*\"",
        ));
    }
    let mut request = pb::ConfigureRequest {
        max_age_seconds: patch.max_age_seconds.unwrap_or(0),
        max_bytes: patch.max_bytes.unwrap_or(0),
        ..Default::default()
    };
    for (name, keep) in &patch.keep {
        let path = if name == OTHERS {
            String::new()
        } else {
            let kind = stored_kind(api, name)?;
            if api.store.is_overridden(&kind) && !matches!(keep, Keep::Nothing) {
                return Err(ApiError::bad_request(format!(
                    "history covers only the main store, and --etcd-servers-overrides keeps {name} in another"
                )));
            }
            format!("{}/", kind.prefix().unwrap_or_default())
        };
        let keep = match keep {
            Keep::Versions => pb::Keep::Versions,
            Keep::Origins => pb::Keep::Origins,
            Keep::Nothing => pb::Keep::Nothing,
        };
        request.rules.push(rule(&api.store, &path, keep));
    }
    // Otherwise a first rule for `*` would cover Secrets.
    api.store.configure_archive(defaults(&api.store)).await?;
    Ok(shown(api, api.store.configure_archive(request).await?))
}

fn shown(api: &Api, status: pb::StatusResponse) -> PolicyStatus {
    let (stored, subjects) = (status.policy.unwrap_or_default(), Subjects::new(api));
    let named = |rule: &pb::Rule| {
        let name = if rule.prefix == api.store.prefix() {
            OTHERS.to_owned()
        } else {
            subjects.target(&rule.prefix)?.group_resource().to_string()
        };
        let keep = match rule.keep() {
            pb::Keep::Versions => Keep::Versions,
            pb::Keep::Origins => Keep::Origins,
            pb::Keep::Nothing => Keep::Nothing,
        };
        Some((name, keep))
    };
    let keep = stored.rules.iter().filter_map(named).collect();
    let policy =
        Policy { max_age_seconds: Some(stored.max_age_seconds), max_bytes: Some(stored.max_bytes), keep };
    PolicyStatus { policy, bytes: status.bytes, reaches_back_to: stored.horizon.map(time_of) }
}
