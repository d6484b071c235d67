//! Reports when each issuer's keys were fetched, and which. The series go away with their issuer.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

use super::JwtAuthenticator;
use super::issuer::digest;

const TIMES: &str = "apiserver_authentication_jwt_authenticator_jwks_fetch_last_timestamp_seconds";
const KEYS: &str = "apiserver_authentication_jwt_authenticator_jwks_fetch_last_key_set_info";

pub struct KeyMetrics {
    pub server_id: String,
    pub issuers: Arc<ArcSwap<Vec<JwtAuthenticator>>>,
}

impl fmt::Debug for KeyMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyMetrics")
    }
}

impl Collector for KeyMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (mut times, mut keys) = (Vec::new(), Vec::new());
        for JwtAuthenticator { issuer, .. } in self.issuers.load().iter() {
            let fetches = issuer.fetches.lock().clone();
            let labels = |last| {
                [
                    ("apiserver_id_hash", digest(&self.server_id)),
                    ("jwt_issuer_hash", digest(issuer.url())),
                    last,
                ]
            };
            for (result, time) in [("success", fetches.success), ("failure", fetches.failure)] {
                times.extend(time.map(|time| (labels(("result", result.to_owned())), time.as_second())));
            }
            keys.extend(fetches.digest.map(|digest| (labels(("hash", digest)), 1)));
        }
        let families =
            [(TIMES, "Last request for an issuer's keys", times), (KEYS, "Digest of an issuer's keys", keys)];
        for (name, help, rows) in families.iter().filter(|(.., rows)| !rows.is_empty()) {
            let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            rows.iter().try_for_each(|(labels, value)| metric.encode_family(labels)?.encode_gauge(value))?;
        }
        Ok(())
    }
}
