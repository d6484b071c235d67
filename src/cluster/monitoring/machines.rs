//! `/balsa/v1/metrics`: the reports of all machines as gauges.

use balsa_apiserver::body::{self, Answer};
use balsa_base::metrics::page::Page;

use crate::cluster::machines::{Record, Report};

const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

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
    let mut page = Page::default();
    page.family("balsa_machine_info", "gauge", "Role and version of the machine");
    for Record { identity, report, .. } in records {
        let role = identity.role.to_string();
        let labels = [("machine", &*identity.name), ("role", &*role), ("version", &*report.version)];
        page.sample("balsa_machine_info", &labels, 1.0);
    }
    for (name, help, read) in GAUGES {
        let name = format!("balsa_{name}");
        page.family(&name, "gauge", help);
        for Record { identity, report, .. } in records {
            if let Some(value) = read(report) {
                page.sample(&name, &[("machine", identity.name.as_str())], value as f64);
            }
        }
    }
    body::respond(http::StatusCode::OK, CONTENT_TYPE, page.into_text())
}
