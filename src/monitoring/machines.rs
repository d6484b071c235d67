//! `/balsa/v1/metrics`: the reports of all machines as gauges.

use balsa_apiserver::http::body::{self, Answer};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::machine::{Record, Report};

const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type Gauges = Family<Vec<(&'static str, String)>, Gauge>;
type Reader = fn(&Report) -> Option<i64>;

/// Name, help, and the value for a machine that has one.
const GAUGES: &[(&str, &str, Reader)] = &[
    ("machine_problems", "Problems that the machine reports", |report| report.problems.len().try_into().ok()),
    ("backup_period_seconds", "The value of --backup-every", |report| {
        report.backup_period_seconds?.try_into().ok()
    }),
    ("backup_last_success_timestamp_seconds", "Time of the newest checked backup", |report| {
        Some(report.last_backup.as_ref()?.time.as_second())
    }),
    ("backup_size_bytes", "Size of the newest checked backup", |report| {
        report.last_backup.as_ref()?.bytes.try_into().ok()
    }),
    ("certificate_expiration_timestamp_seconds", "End of the first certificate to end", |report| {
        Some(report.certificates.first_end()?.as_second())
    }),
];

pub fn page(records: &[Record]) -> Answer {
    let mut registry = Registry::with_prefix("balsa");
    let info = Gauges::default();
    for Record { identity, report, .. } in records {
        let labels = vec![
            label("machine", &identity.name),
            label("role", &identity.role.to_string()),
            label("version", &report.version),
        ];
        info.get_or_create(&labels).set(1);
    }
    registry.register("machine_info", "Role and version of the machine", info);
    for (name, help, read) in GAUGES {
        let gauges = Gauges::default();
        for Record { identity, report, .. } in records {
            if let Some(value) = read(report) {
                gauges.get_or_create(&vec![label("machine", &identity.name)]).set(value);
            }
        }
        registry.register(*name, *help, gauges);
    }
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    body::respond(http::StatusCode::OK, CONTENT_TYPE, text)
}

/// The library does not escape values, and a machine writes its own report.
fn label(name: &'static str, value: &str) -> (&'static str, String) {
    (name, value.replace(['"', '\\', '\n'], "_"))
}
