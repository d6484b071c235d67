//! The node's conditions: Ready, and the three pressures.

use std::path::Path;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::NodeCondition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::ready::Readiness;
use crate::host::pressure::Pressure;
use crate::host::signals;
use crate::host::thresholds::Thresholds;

/// Measures the pressure now. `previous` keeps the times of what did not change.
pub fn compute(
    readiness: &Readiness,
    (root_dir, thresholds): (&Path, &Thresholds),
    previous: &[NodeCondition],
    now: Timestamp,
) -> Vec<NodeCondition> {
    let short =
        signals::read(root_dir, None).into_iter().filter(|it| it.is_below(thresholds)).map(|it| it.signal);
    under(Pressure::of(short), readiness, previous, now)
}

pub(crate) fn under(
    low: Pressure,
    readiness: &Readiness,
    previous: &[NodeCondition],
    now: Timestamp,
) -> Vec<NodeCondition> {
    let pressure = |name: &str, is_low: bool, low: (&str, &str), enough: (&str, &str)| {
        let (reason, message) = if is_low { low } else { enough };
        condition(name, is_low, reason, message, previous, now)
    };
    let problems: Vec<&str> = [&readiness.runtime_problem, &readiness.network_problem]
        .into_iter()
        .flatten()
        .map(String::as_str)
        .collect();
    let (reason, message) = match problems[..] {
        [] => ("KubeletReady", "kubelet is posting ready status".to_owned()),
        [only] => ("KubeletNotReady", only.to_owned()),
        _ => ("KubeletNotReady", format!("[{}]", problems.join(", "))),
    };
    vec![
        pressure(
            "MemoryPressure",
            low.memory,
            ("KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
            ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
        ),
        pressure(
            "DiskPressure",
            low.disk,
            ("KubeletHasDiskPressure", "kubelet has disk pressure"),
            ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
        ),
        pressure(
            "PIDPressure",
            low.pids,
            ("KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
            ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
        ),
        condition("Ready", problems.is_empty(), reason, &message, previous, now),
    ]
}

fn condition(
    name: &str,
    is_true: bool,
    reason: &str,
    message: &str,
    previous: &[NodeCondition],
    now: Timestamp,
) -> NodeCondition {
    let status = if is_true { "True" } else { "False" };
    let old = previous.iter().find(|c| c.type_ == name && c.status == status);
    NodeCondition {
        type_: name.to_owned(),
        status: status.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        last_heartbeat_time: Some(Time(now)),
        last_transition_time: old.and_then(|c| c.last_transition_time.clone()).or(Some(Time(now))),
    }
}
