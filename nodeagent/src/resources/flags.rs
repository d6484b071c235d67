//! kubelet's flags for resources. A flag is applied as the field of the configuration file that it replaces.

use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::time::Duration;

use balsa_base::flags::duration;
use serde_json::json;

use super::apply_field;
use crate::config::NodeConfig;
use crate::error::Error;
use crate::host::thresholds::Thresholds;

type Pairs = BTreeMap<String, String>;

#[derive(Debug, Clone, Default, clap::Args)]
#[group(id = "resources")]
pub struct Flags {
    /// Thresholds that evict pods after --eviction-soft-grace-period, such as memory.available<500Mi
    #[arg(long, value_name = "THRESHOLDS", value_parser = Thresholds::parse)]
    eviction_soft: Option<Thresholds>,
    /// How long a resource must stay below its soft threshold before pods are evicted, such as memory.available=1m30s
    #[arg(long, value_name = "PAIRS", value_parser = pairs)]
    eviction_soft_grace_period: Option<Pairs>,
    /// Upper limit on a pod's termination grace period in a soft eviction; a negative value sets no limit
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    eviction_max_pod_grace_period: Option<i32>,
    /// Amount to free beyond the threshold once eviction has started, such as nodefs.available=1Gi
    #[arg(long, value_name = "PAIRS", value_parser = pairs)]
    eviction_minimum_reclaim: Option<Pairs>,
    /// How long the node keeps a pressure condition after the resource has recovered [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    eviction_pressure_transition_period: Option<Duration>,
    /// Disk usage at which unused images are deleted; 100 disables this [default: 85]
    #[arg(long, value_name = "PERCENT")]
    image_gc_high_threshold: Option<NonZeroU8>,
    /// Disk usage at which the deletion of unused images stops [default: 80]
    #[arg(long, value_name = "PERCENT")]
    image_gc_low_threshold: Option<u8>,
    /// How long an image must be unused before it can be deleted [default: 2m]
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    minimum_image_ttl_duration: Option<Duration>,
    /// Size at which a container's log is rotated [default: 10Mi]
    #[arg(long, value_name = "QUANTITY")]
    container_log_max_size: Option<String>,
    /// Maximum number of log files kept for each container [default: 5]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(2..))]
    container_log_max_files: Option<u32>,
    /// Resources reserved for Kubernetes components, such as cpu=200m,memory=500Mi,ephemeral-storage=1Gi,pid=1000
    #[arg(long, value_name = "PAIRS", value_parser = pairs)]
    kube_reserved: Option<Pairs>,
    /// Resources reserved for the operating system, in the format of --kube-reserved
    #[arg(long, value_name = "PAIRS", value_parser = pairs)]
    system_reserved: Option<Pairs>,
    /// Existing cgroup on which --kube-reserved can be enforced
    #[arg(long, value_name = "CGROUP")]
    kube_reserved_cgroup: Option<String>,
    /// Existing cgroup on which --system-reserved can be enforced
    #[arg(long, value_name = "CGROUP")]
    system_reserved_cgroup: Option<String>,
    /// Cgroups to apply resource limits to: pods, kube-reserved, system-reserved, or none [default: pods]
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    enforce_node_allocatable: Option<Vec<String>>,
    /// Period in which CPU limits are enforced, from 1ms to 1s [default: 100ms]
    #[arg(long, value_name = "DURATION")]
    cpu_cfs_quota_period: Option<String>,
    /// Parent of the kubepods cgroup [default: /]
    #[arg(long, value_name = "CGROUP")]
    cgroup_root: Option<String>,
    /// Maximum number of processes and threads in each pod; -1 sets no limit
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    pod_max_pids: Option<i64>,
}

impl Flags {
    /// Runs after the file was applied, and checks the result of both.
    pub(crate) fn apply(&self, config: &mut NodeConfig) -> Result<(), Error> {
        let settings = &mut config.resources;
        settings.eviction.soft = self.eviction_soft.unwrap_or(settings.eviction.soft);
        settings.image_gc.minimum_age =
            self.minimum_image_ttl_duration.unwrap_or(settings.image_gc.minimum_age);
        config.pressure_transition =
            self.eviction_pressure_transition_period.unwrap_or(config.pressure_transition);
        let fields = [
            ("eviction-soft-grace-period", "evictionSoftGracePeriod", json!(self.eviction_soft_grace_period)),
            (
                "eviction-max-pod-grace-period",
                "evictionMaxPodGracePeriod",
                json!(self.eviction_max_pod_grace_period),
            ),
            ("eviction-minimum-reclaim", "evictionMinimumReclaim", json!(self.eviction_minimum_reclaim)),
            ("image-gc-high-threshold", "imageGCHighThresholdPercent", json!(self.image_gc_high_threshold)),
            ("image-gc-low-threshold", "imageGCLowThresholdPercent", json!(self.image_gc_low_threshold)),
            ("container-log-max-size", "containerLogMaxSize", json!(self.container_log_max_size)),
            ("container-log-max-files", "containerLogMaxFiles", json!(self.container_log_max_files)),
            ("kube-reserved", "kubeReserved", json!(self.kube_reserved)),
            ("system-reserved", "systemReserved", json!(self.system_reserved)),
            ("kube-reserved-cgroup", "kubeReservedCgroup", json!(self.kube_reserved_cgroup)),
            ("system-reserved-cgroup", "systemReservedCgroup", json!(self.system_reserved_cgroup)),
            ("enforce-node-allocatable", "enforceNodeAllocatable", json!(self.enforce_node_allocatable)),
            ("cpu-cfs-quota-period", "cpuCFSQuotaPeriod", json!(self.cpu_cfs_quota_period)),
            ("cgroup-root", "cgroupRoot", json!(self.cgroup_root)),
            ("pod-max-pids", "podPidsLimit", json!(self.pod_max_pids)),
        ];
        let mut mistakes = Vec::new();
        for (flag, field, value) in fields.iter().filter(|(_, _, value)| !value.is_null()) {
            mistakes.extend(apply_field(field, value, config).err().map(|why| format!("--{flag}: {why}")));
        }
        mistakes.extend(config.resources.mistakes());
        if mistakes.is_empty() { Ok(()) } else { Err(Error::Flag(mistakes.join("\n"))) }
    }
}

fn pairs(text: &str) -> Result<Pairs, String> {
    let pair = |pair: &str| match pair.split_once('=') {
        Some((name, value)) => Ok((name.trim().to_owned(), value.trim().to_owned())),
        None => Err(format!("{pair:?} is not name=value")),
    };
    text.split(',').filter(|pair| !pair.is_empty()).map(pair).collect()
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    fn configured(file: &str, line: &str) -> Result<NodeConfig, Error> {
        let mut config = NodeConfig::in_data_dir("/nowhere".as_ref());
        let document = serde_saphyr::from_str(&format!("{{kind: KubeletConfiguration, {file}}}")).unwrap();
        assert_eq!(crate::kubelet_config::apply_fields(&document, &mut config), [""; 0]);
        let command = Flags::augment_args(clap::Command::new("agent").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace()).unwrap();
        Flags::from_arg_matches(&matches).unwrap().apply(&mut config)?;
        crate::resources::check_capacity(&config).map(|()| config)
    }

    #[test]
    fn a_flag_replaces_its_field() {
        let file = "kubeReserved: {cpu: 100m, memory: 1Mi}, systemReserved: {cpu: 20m}, podPidsLimit: 5";
        let config = configured(file, "--kube-reserved cpu=3m --pod-max-pids -1 --cgroup-root /a/").unwrap();
        assert_eq!((config.reserved.cpu_millis, config.reserved.memory_bytes), (23, 0));
        assert_eq!((config.resources.cgroups.pod_pids, config.resources.cgroups.root.as_str()), (None, "/a"));
    }

    #[test]
    fn the_default_shutdown_period_yields_to_the_file() {
        for (file, seconds) in [("", 45), ("shutdownGracePeriod: 0s", 0), ("shutdownGracePeriod: 5s", 5)] {
            let mut shutdown = configured(file, "").unwrap().resources.shutdown;
            shutdown.enable_by_default();
            assert_eq!(shutdown.period().as_secs(), seconds);
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (file, line, words) in [
            ("evictionSoft: {pid.available: 9%}", "", "pid.available needs an entry"),
            ("", "--eviction-soft-grace-period swap=1s", "swap is not watched"),
            ("", "--image-gc-high-threshold 70", "(70) must be above"),
            ("imageMaximumGCAge: 1m, imageMinimumGCAge: 0s", "", "must be longer"),
            ("shutdownGracePeriodCriticalPods: 1s", "", "at least as long"),
            ("", "--kube-reserved memory=-1", "--kube-reserved: memory=-1"),
            ("", "--system-reserved memory=900Ti", "take all memory"),
            ("", "--enforce-node-allocatable pods,none", "none alone"),
            ("", "--enforce-node-allocatable system-reserved", "set systemReservedCgroup"),
            ("", "--kube-reserved-cgroup /../a", "not the path of a cgroup"),
        ] {
            let said = configured(file, line).err().map(|error| error.to_string()).unwrap_or_default();
            assert!(said.contains(words), "{file}{line}: {said}");
        }
    }
}
