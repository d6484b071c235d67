//! Follows what DRA drivers report about the health of their devices (KEP-4680).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use http::uri::PathAndQuery;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceHealth, ResourceStatus};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

use super::ClaimUse;
use crate::devices::wire::dra::health::{Health, Reports};
use crate::limits::{DEVICE_HEALTH_AGE, DEVICE_HEALTH_PAUSE, DEVICE_HEALTH_REPORTS};

const SERVICES: [&str; 2] = ["v1.DRAResourceHealth", "v1alpha1.DRAResourceHealth"];
/// The most that the API takes.
const MESSAGE_BYTES: usize = 1024;

/// By `driver/pool/device`, with the message and the time at which it expires. A missing device is `Unknown`.
pub type Known = BTreeMap<String, (Health, String, Instant)>;

/// Never returns.
pub async fn follow(known: &watch::Sender<Known>, driver: &str, services: &[String], channel: &Channel) {
    let Some(service) = SERVICES.into_iter().find(|service| services.iter().any(|it| it == service)) else {
        return std::future::pending().await;
    };
    let _forget = Forget(known, driver);
    loop {
        match open(service, channel.clone()).await {
            Ok(mut reports) => loop {
                match timeout(DEVICE_HEALTH_PAUSE, reports.next()).await {
                    Ok(Some(Ok(reports))) => note(known, driver, reports),
                    Ok(_) => break,
                    Err(_) => note(known, driver, Reports::default()),
                }
            },
            Err(error) => tracing::debug!(driver, %error, "cannot watch the health of devices"),
        }
        drop(Forget(known, driver));
        sleep(5 * DEVICE_HEALTH_PAUSE).await;
    }
}

async fn open(service: &str, channel: Channel) -> Result<Streaming<Reports>, Status> {
    let path =
        PathAndQuery::try_from(format!("/{service}/NodeWatchResources")).expect("SERVICES are plain names");
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    Ok(client
        .server_streaming(Request::new(()), path, tonic_prost::ProstCodec::default())
        .await?
        .into_inner())
}

/// Also drops what has expired.
fn note(known: &watch::Sender<Known>, driver: &str, reports: Reports) {
    known.send_if_modified(|known| {
        let (now, count) = (Instant::now(), known.len());
        known.retain(|_, (.., until)| *until > now);
        let mut has_changed = known.len() < count;
        for mut report in reports.devices {
            let (health, name) = (report.health(), report.name.unwrap_or_default());
            let key = format!("{driver}/{}/{}", name.pool, name.device);
            let age = u32::try_from(report.timeout_seconds).ok().filter(|seconds| *seconds > 0);
            let until = now + age.map_or(DEVICE_HEALTH_AGE, |seconds| Duration::from_secs(seconds.into()));
            report.message.truncate(report.message.floor_char_boundary(MESSAGE_BYTES));
            if known.len() < DEVICE_HEALTH_REPORTS || known.contains_key(&key) {
                let old = known.insert(key, (health, report.message.clone(), until));
                has_changed |= old.is_none_or(|old| (old.0, old.1) != (health, report.message));
            }
        }
        has_changed
    });
}

/// Dropping it makes a driver's devices `Unknown`.
struct Forget<'a>(&'a watch::Sender<Known>, &'a str);

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.0.send_if_modified(|known| {
            known.extract_if(.., |key, _| key.split('/').next() == Some(self.1)).count() > 0
        });
    }
}

/// One status for each claim that the container names.
pub fn statuses(known: &Known, uses: &[ClaimUse], pod: &Pod, container: &Container) -> Vec<ResourceStatus> {
    let named = container.resources.iter().flat_map(|it| it.claims.iter().flatten());
    let statuses = named.filter_map(|claim| {
        let (request, mut by_id) = (claim.request.as_deref().unwrap_or_default(), BTreeMap::new());
        for used in uses.iter().filter(|used| used.is_entry(pod, &claim.name)) {
            for device in used.prepared.iter().filter(|device| super::usage::serves(device, request)) {
                let key = format!("{}/{}/{}", used.driver, device.pool_name, device.device_name);
                let report = known.get(&key);
                let health = Some(format!("{:?}", report.map_or(Health::Unknown, |it| it.0)));
                let message = report.map(|it| it.1.clone()).filter(|message| !message.is_empty());
                let resource_id = device.cdi_device_ids.first().cloned().unwrap_or(key);
                by_id.insert(resource_id.clone(), ResourceHealth { resource_id, health, message });
            }
        }
        let name = format!("claim:{}/{request}", claim.name).trim_end_matches('/').to_owned();
        (!by_id.is_empty()).then(|| ResourceStatus { name, resources: Some(by_id.into_values().collect()) })
    });
    statuses.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::devices::wire::dra::health::{Name, Report};

    #[tokio::test(start_paused = true)]
    async fn a_report_counts_until_it_expires_or_its_driver_goes() {
        let pod = from_value(
            json!({ "spec": { "resourceClaims": [{ "name": "gpu", "resourceClaimName": "c" }] } }),
        )
        .unwrap();
        let container = from_value(json!({ "resources": { "claims": [{ "name": "gpu" }] } })).unwrap();
        let used = json!({ "claim": { "name": "c" }, "driver": "d", "exclusive": [], "prepared": [{ "pool_name": "p", "device_name": "0" }] });
        let (uses, known) = ([from_value(used).unwrap()], watch::Sender::default());
        let shown = || json!(statuses(&known.borrow(), &uses, &pod, &container))[0]["resources"][0].clone();
        let name = Some(Name { pool: "p".into(), device: "0".into() });
        let hot =
            Reports { devices: vec![Report { name, health: 2, timeout_seconds: -1, message: "hot".into() }] };
        note(&known, "d", hot.clone());
        drop(Forget(&known, "other"));
        assert_eq!(shown(), json!({ "resourceID": "d/p/0", "health": "Unhealthy", "message": "hot" }));
        drop(Forget(&known, "d"));
        assert_eq!(shown()["health"], "Unknown");
        note(&known, "d", hot);
        tokio::time::advance(DEVICE_HEALTH_AGE).await;
        note(&known, "d", Reports::default());
        assert_eq!(shown()["health"], "Unknown");
    }
}
