//! Validation of `securityContext.sysctls`. Which of them are safe is the node's business.

use std::collections::BTreeSet;

use balsa_schema::error::FieldError;
use serde_json::Value;

use crate::check::Errors;
use crate::walk::{flag, items, text};

const NAME_BYTES: usize = 253;
const NAME_FORM: &str = r"^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";
/// Settings of the IPC namespace; those of the network begin with `net`.
const IPC: &[&str] = &[
    "kernel.sem",
    "kernel.shmall",
    "kernel.shmmax",
    "kernel.shmmni",
    "kernel.shm_rmid_forced",
    "kernel.shm",
    "kernel.msgmax",
    "kernel.msgmnb",
    "kernel.msgmni",
    "kernel.msg",
];

pub(super) fn validate(spec: &Value, path: &str, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, sysctl) in items(spec, "/securityContext/sysctls").iter().enumerate() {
        let path = format!("{path}.securityContext.sysctls[{index}].name");
        let name = text(sysctl, "/name");
        if name.is_empty() {
            errors.push(FieldError::required(&path, ""));
        } else if !is_name(name) {
            let detail = format!("must have at most {NAME_BYTES} characters and match regex {NAME_FORM}");
            errors.push(FieldError::invalid(&path, name, detail));
        } else if !seen.insert(name) {
            errors.push(FieldError::duplicate(&path, name));
        }
        if let Some(field) = shared_namespace(spec, name) {
            let detail = format!("may not be specified when '{field}' is true");
            errors.push(FieldError::invalid(&path, name, detail));
        }
    }
}

fn is_name(name: &str) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let is_segment = |segment: &str| {
        let bytes = segment.as_bytes();
        let ends = [bytes.first(), bytes.last()];
        ends.iter().all(|end| end.is_some_and(is_plain))
            && bytes.iter().all(|byte| is_plain(byte) || matches!(byte, b'-' | b'_'))
    };
    name.len() <= NAME_BYTES && name.split(['.', '/']).all(is_segment)
}

/// The field that makes the pod share with its host what the setting is about.
fn shared_namespace(spec: &Value, name: &str) -> Option<&'static str> {
    let name = name.replace('/', ".");
    let is_ipc = IPC.contains(&name.as_str()) || name.starts_with("fs.mqueue.");
    if name.starts_with("net.") && flag(spec, "/hostNetwork") {
        Some("hostNetwork")
    } else if is_ipc && flag(spec, "/hostIPC") {
        Some("hostIPC")
    } else {
        None
    }
}
