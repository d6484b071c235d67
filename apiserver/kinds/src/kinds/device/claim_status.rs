//! The status of a ResourceClaim: its allocation, the pods that use it, and what drivers report about its devices.

use std::collections::BTreeSet;

use balsa_machinery::names;
use ipnet::IpNet;
use serde_json::{Value, json};

use super::{claim, class, naming};
use crate::kinds::cursor::Cursor;
use crate::kinds::storage::csi::driver_name;
use crate::kinds::{conditions, lifecycle, node_selector};
use crate::walk::{items, text};

const CONSUMERS: usize = 256;
const CONDITIONS: usize = 8;
const ADDRESSES: usize = 16;
const INTERFACE_NAME_BYTES: usize = 256;
const HARDWARE_ADDRESS_BYTES: usize = 128;

/// Drops the reports about devices that are given back: the writer that deallocates need not know them.
pub(super) fn prepare(new: &mut Value, old: &Value) {
    lifecycle::keep_metadata(new, old);
    let now = allocated(new);
    let released: BTreeSet<_> = allocated(old).into_iter().filter(|device| !now.contains(device)).collect();
    if let Some(Value::Array(reports)) = new.pointer_mut("/status/devices") {
        reports.retain(|report| !released.contains(&identity(report)));
    }
}

pub(super) fn validate(claim: Cursor, old: &Value) {
    // The stored allocation may be older than the defaults.
    let mut old = old.clone();
    claim::default(&mut old);
    consumers(claim, items(&old, "/status/reservedFor"));
    let (allocated, mut seen) = (allocated(claim.value), BTreeSet::new());
    for item in claim.at("status.devices").items() {
        report(item);
        let device @ [driver, pool, name, share] = &identity(item.value);
        let shown = || json!({"driver": driver, "pool": pool, "device": name, "shareID": share});
        if !allocated.contains(device) {
            item.invalid_as(shown(), "must be an allocated device in the claim");
        }
        if !seen.insert(device.clone()) {
            item.duplicate(shown());
        }
    }
    claim.at("status.allocation").if_set(|new| match &old["status"]["allocation"] {
        Value::Null => allocation(new, claim.at("spec.devices.requests")),
        before => new.unchanged(before),
    });
}

fn identity(device: &Value) -> [String; 4] {
    ["/driver", "/pool", "/device", "/shareID"].map(|pointer| text(device, pointer).to_owned())
}

fn allocated(claim: &Value) -> BTreeSet<[String; 4]> {
    items(claim, "/status/allocation/devices/results").iter().map(identity).collect()
}

fn consumers(claim: Cursor, before: &[Value]) {
    let consumers = claim.at("status.reservedFor");
    consumers.set(CONSUMERS, "uid", |consumer| consumer.require_all(&["resource", "name", "uid"]));
    if !consumers.is_empty() && !claim.has("status.allocation") {
        consumers.forbidden("may not be specified when `allocated` is not set");
    } else if claim.has("metadata.deletionTimestamp")
        && consumers.items().any(|item| !before.contains(item.value))
    {
        consumers.forbidden(
            "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set",
        );
    }
}

fn allocation(allocation: Cursor, requests: Cursor) {
    allocation.at("devices.results").list(claim::REQUESTS, |result| {
        for toleration in result.at("tolerations").items() {
            toleration.at("operator").one_of(&["Equal", "Exists"]);
        }
        claim::request_reference(result.at("request"), requests);
        device_reference(result);
        naming::binding_conditions(result);
    });
    // Both the class and the claim contribute configurations.
    allocation.at("devices.config").list(2 * class::CONFIGS, |config| {
        if config.at("source").required() {
            config.at("source").one_of(&["FromClaim", "FromClass"]);
        }
        claim::configuration(config, requests);
    });
    allocation.at("nodeSelector").if_set(node_selector::validate);
}

fn device_reference(device: Cursor) {
    driver_name(device.at("driver"));
    naming::pool(device.at("pool"));
    device.at("device").name(names::dns_label);
    if let Some(share) = device.get("shareID")
        && !uuid::Uuid::parse_str(share.text()).is_ok_and(|id| id.to_string() == share.text())
    {
        let detail = "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with \
                      lowercase hexadecimal characters";
        share.invalid(detail);
    }
}

fn report(report: Cursor) {
    device_reference(report);
    report.at("conditions").at_most_items(CONDITIONS);
    conditions::validate(report.at("conditions"));
    report.at("data").if_set(class::driver_data);
    let network = report.at("networkData");
    network.at("interfaceName").at_most_bytes(INTERFACE_NAME_BYTES);
    network.at("hardwareAddress").at_most_bytes(HARDWARE_ADDRESS_BYTES);
    network.at("ips").set(ADDRESSES, "", |address| match address.text().parse::<IpNet>() {
        Ok(parsed) if parsed.to_string() == address.text() => {}
        Ok(parsed) => address.invalid(format!("must be in canonical form (\"{parsed}\")")),
        Err(_) => {
            address.invalid("must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)")
        }
    });
}
