//! Writes the two facts from which a controller tells that a legacy token is unused: the day on which tracking began, and
//! the day on which each token was last used. Source: KEP-2799.

use balsa_kinds::walk::text;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use jiff::civil::Date;
use serde_json::json;

use super::{amend, ensure, target};
use crate::authn::token_use::{LAST_USED, UsedSecret, day};
use crate::limits;
use crate::pipeline::Api;

const CONFIG_MAP: &str = "kube-apiserver-legacy-service-account-token-tracking";

/// Notes today as the start of tracking, unless a day is noted already.
pub(super) async fn note_start(api: &Api) -> Result<(), ApiError> {
    let place = target("", "v1", "configmaps", "kube-system", CONFIG_MAP)?;
    let wanted = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": CONFIG_MAP },
        "data": { "since": day(Timestamp::now()) },
    });
    let is_day = |text: &str| text.parse::<Date>().is_ok_and(|day| day.to_string() == text);
    match api.guess_object(&place).await? {
        None => ensure(api, &place, wanted).await.map(drop),
        Some(map) if is_day(text(&map.value(), "/data/since")) => Ok(()),
        Some(_) => amend(api, &place, &wanted).await,
    }
}

/// Never returns. A label that cannot be written is tried again at the token's next use.
pub(super) async fn label_used_secrets(api: &Api) {
    loop {
        for secret in api.authenticator.used_secrets().take().await {
            if let Err(error) = label(api, &secret).await {
                tracing::warn!(%error, secret.namespace, secret.name, "cannot note the use of a legacy token");
            }
        }
        tokio::time::sleep(limits::TOKEN_LABEL_PAUSE).await;
    }
}

async fn label(api: &Api, secret: &UsedSecret) -> Result<(), ApiError> {
    let changes =
        json!({ "metadata": { "uid": secret.uid, "labels": { LAST_USED: day(Timestamp::now()) } } });
    amend(api, &target("", "v1", "secrets", &secret.namespace, &secret.name)?, &changes).await
}
