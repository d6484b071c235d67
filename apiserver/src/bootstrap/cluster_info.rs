//! What the cluster tells about itself.
//!
//! `servicecidrs/kubernetes` shows the range that ClusterIPs come from. `kube-apiserver-legacy-service-account-token-tracking` says since when the use of token Secrets is noted on them.

use balsa_kinds::meta;
use balsa_schema::error::ApiError;
use serde_json::{Value, json};

use super::{Facts, amend, ensure, target};
use crate::cache::ApiObject;
use crate::operations::update;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, Writer};

pub(super) async fn ensure_all(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    ensure_service_range(api, facts).await?;
    ensure_token_tracking(api).await
}

async fn ensure_service_range(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    let place = target("networking.k8s.io", "v1", "servicecidrs", "", "kubernetes")?;
    let ranges = [facts.service_range].into_iter().chain(facts.secondary_service_range);
    let ranges: Vec<String> = ranges.map(|range| range.to_string()).collect();
    let mut object = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": { "name": "kubernetes" },
        "spec": { "cidrs": ranges },
    });
    if !ensure(api, &place, object.clone()).await? {
        // A cluster may gain its second family. The flag's ranges allocate even if a policy refuses this write.
        let stored = api.guess_object(&place).await?.map(|present| present.value()["spec"]["cidrs"].take());
        if ranges.len() == 2
            && stored == Some(json!([ranges[0]]))
            && let Err(error) = amend(api, &place, &json!({ "spec": object["spec"] })).await
        {
            tracing::warn!(%error, "cannot add the second range to the ServiceCIDR kubernetes");
        }
        return Ok(());
    }
    object["status"] = json!({ "conditions": [{
        "type": "Ready", "status": "True", "reason": "", "message": "Kubernetes Service CIDR is ready",
        "lastTransitionTime": meta::format_time(jiff::Timestamp::now()),
    }] });
    let status = Target { subresource: "status".into(), ..place };
    update::update(api, &status, &Writer::apiserver(), object).await.map(drop)
}

async fn ensure_token_tracking(api: &Api) -> Result<(), ApiError> {
    let name = "kube-apiserver-legacy-service-account-token-tracking";
    let place = target("", "v1", "configmaps", "kube-system", name)?;
    let since = jiff::Timestamp::now().strftime("%Y-%m-%d").to_string();
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name, "namespace": "kube-system" },
        "data": { "since": since },
    });
    if ensure(api, &place, object).await? {
        return Ok(());
    }
    let says_a_date = |map: &Value| {
        map["data"]["since"].as_str().is_some_and(|since| since.parse::<jiff::civil::Date>().is_ok())
    };
    if api.guess_object(&place).await?.is_some_and(|present| says_a_date(&present.value())) {
        return Ok(());
    }
    let writer = Writer::apiserver();
    let change = Change::tracked(&place, &writer, Aspect::Object);
    let modify = |_: &ApiObject, old: &Value| {
        let mut new = old.clone();
        new["data"]["since"] = json!(since);
        Ok(new)
    };
    change.commit(api, modify).await.map(drop)
}
