//! What the cache knows: objects of each resource, their size, events from the store; and API services that do not answer.
//!
//! Read when somebody asks, so that nothing has to be counted.

use std::fmt;

use balsa_kinds::kinds;
use balsa_kinds::walk::items;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::cache::{Cache, Reader};

pub(super) struct Objects(pub Cache);

impl fmt::Debug for Objects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Objects")
    }
}

/// Of one resource.
struct Row {
    group: String,
    resource: String,
    objects: i64,
    bytes: i64,
    events: u64,
}

impl Collector for Objects {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let mut rows: Vec<Row> = self
            .0
            .all()
            .into_iter()
            .map(|resource| {
                let size = resource.size();
                let kind = &resource.kind;
                Row {
                    group: kind.group.to_string(),
                    resource: kind.plural.to_string(),
                    objects: size.objects as i64,
                    bytes: size.bytes as i64,
                    events: resource.events(),
                }
            })
            .collect();
        rows.sort_by(|a, b| (&a.group, &a.resource).cmp(&(&b.group, &b.resource)));

        let help = "Number of stored objects by resource";
        let mut metric =
            encoder.encode_descriptor("apiserver_storage_objects", help, None, MetricType::Gauge)?;
        for row in &rows {
            let full = if row.group.is_empty() {
                row.resource.clone()
            } else {
                format!("{}.{}", row.resource, row.group)
            };
            ConstGauge::new(row.objects).encode(metric.encode_family(&[("resource", full.as_str())])?)?;
        }
        let (name, help) = ("apiserver_resource_objects", "Number of stored objects");
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for row in &rows {
            ConstGauge::new(row.objects).encode(metric.encode_family(&labels(row))?)?;
        }
        let (name, help) = ("apiserver_resource_size_estimate_bytes", "Size of the stored objects");
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for row in &rows {
            ConstGauge::new(row.bytes).encode(metric.encode_family(&labels(row))?)?;
        }
        let help = "Changes that the store has told of";
        let name = "apiserver_storage_events_received";
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        for row in &rows {
            ConstCounter::new(row.events).encode(metric.encode_family(&labels(row))?)?;
        }
        self.api_services(encoder)
    }
}

impl Objects {
    fn api_services(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let Some(kind) = kinds::lookup("apiregistration.k8s.io", "v1", "apiservices") else { return Ok(()) };
        let help = "API services that are marked as unavailable";
        let name = "aggregator_unavailable_apiservice";
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for service in self.0.objects(kind, "") {
            let value = service.value();
            let is_unavailable = items(&value, "/status/conditions")
                .iter()
                .any(|condition| condition["type"] == "Available" && condition["status"] == "False");
            let gauge = ConstGauge::new(i64::from(is_unavailable));
            gauge.encode(metric.encode_family(&[("name", service.name.as_str())])?)?;
        }
        Ok(())
    }
}

fn labels(row: &Row) -> [(&'static str, &str); 2] {
    [("group", &row.group), ("resource", &row.resource)]
}
