//! The fields of upstream's configurations that cannot be changed here. Upstream's default passes, and a refusal says why.

use balsa_base::flags::duration;
use balsa_base::flags::kubernetes::gates;
use serde_json::Value;

use crate::config_file::{is_default, unsupported};

/// A reason, and the fields that it covers, each with the values that pass besides the zero value.
pub type Table = [(&'static str, &'static str)];

const LOGGING: (&str, &str) = (
    "--log-level configures logging",
    "logging.format=text logging.flushFrequency=5s|5000000000 logging.verbosity logging.vmodule logging.options",
);

pub const KUBELET: &Table = &[
    LOGGING,
    (
        "this period is fixed",
        "syncFrequency=1m nodeStatusUpdateFrequency=10s nodeStatusReportFrequency=5m nodeLeaseDurationSeconds=40",
    ),
    (
        "this period is fixed",
        "volumeStatsAggPeriod=1m runtimeRequestTimeout=2m containerLogMonitorInterval=10s",
    ),
    ("this limit is fixed", "nodeStatusMaxImages=50 containerLogMaxWorkers=1"),
    (
        "static pods come only from staticPodPath",
        "fileCheckFrequency=20s httpCheckFrequency=20s staticPodURL staticPodURLHeader runOnce",
    ),
    ("the kubelet API is served only with authorization", "readOnlyPort"),
    (
        "Go's debugging endpoints do not exist",
        "enableProfilingHandler=true enableDebugFlagsHandler=true enableContentionProfiling",
    ),
    ("/logs/ serves only the files of /var/log", "enableSystemLogHandler=true enableSystemLogQuery"),
    ("maxParallelImagePulls limits pulls", "registryPullQPS=5 registryBurst=10"),
    ("API Priority and Fairness limits requests", "kubeAPIQPS=50 kubeAPIBurst=100"),
    ("the agent chooses its encoding", "contentType=application/vnd.kubernetes.protobuf"),
    ("the systemd unit decides this", "oomScoreAdj=-999 maxOpenFiles=1000000 kubeletCgroups systemCgroups"),
    (
        "the pod network decides this",
        "hairpinMode=promiscuous-bridge|hairpin-veth podCIDR iptablesMasqueradeBit=14 iptablesDropBit=15",
    ),
    ("pods set their own sysctls", "defaultPodSysctls"),
    ("maxPods limits the pods", "podsPerCore"),
    ("evictionHard must list every signal", "mergeDefaultEvictionSettings"),
    ("eviction checks memory periodically", "kernelMemcgNotification"),
    ("memoryReservationPolicy protects requested memory", "qosReserved"),
    ("the controllers attach volumes", "enableControllerAttachDetach=true"),
    // kOps writes the other two on Flatcar and on Container-Optimized OS.
    (
        "FlexVolume is not implemented",
        "volumePluginDir=/usr/libexec/kubernetes/kubelet-plugins/volume/exec/|/var/lib/kubelet/volumeplugins/|/home/kubernetes/flexvolume/",
    ),
    ("ConfigMaps and Secrets are always watched", "configMapAndSecretChangeDetectionStrategy=Watch"),
    ("images come from containerRuntimeEndpoint", "imageServiceEndpoint"),
    ("the agent has no traces and no hidden metrics", "tracing showHiddenMetricsForVersion"),
    ("the agent does not have this feature", "featureGates"),
];

pub const PROXY: &Table = &[
    LOGGING,
    (
        "the proxy is part of the node agent, whose flags decide this",
        "hostnameOverride bindAddress oomScoreAdj=-999",
    ),
    ("the proxy watches, and never lists again", "configSyncPeriod=15m"),
    ("clusterCIDR identifies pods", "detectLocalMode detectLocal"),
    ("the proxy always marks packets with bit 14", "iptables.masqueradeBit nftables.masqueradeBit"),
    ("the proxy has no such feature", "featureGates enableProfiling showHiddenMetricsForVersion portRange"),
    ("it is for Windows", "winkernel windowsRunAsService"),
];

pub fn check(table: &Table, name: &str, value: &Value) -> Result<(), String> {
    if is_default(value) {
        return Ok(());
    }
    if let Value::Object(fields) = value {
        return fields.iter().try_for_each(|(inner, value)| check(table, &format!("{name}.{inner}"), value));
    }
    if value == true && name.strip_prefix("featureGates.").is_some_and(is_implemented) {
        return Ok(());
    }
    let given = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let is_given = |text: &str| {
        text == given || (duration::parse(text).is_ok() && duration::parse(text) == duration::parse(&given))
    };
    for (reason, entries) in table {
        for (field, passing) in entries.split(' ').map(|entry| entry.split_once('=').unwrap_or((entry, ""))) {
            if name == field && passing.split('|').any(is_given) {
                return Ok(());
            }
            if name == field || name.starts_with(&format!("{field}.")) {
                return Err(format!("field {name} cannot be {given}, because {reason}: remove it"));
            }
        }
    }
    Err(unsupported(name))
}

fn is_implemented(gate: &str) -> bool {
    gates::parse(&format!("{gate}=true")).is_ok()
}
