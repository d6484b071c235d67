//! Flags of kube-controller-manager whose subject does not exist here.

use balsa_base::flags::kubernetes::{self, serving};
use balsa_base::flags::refused::{Refusal, Table, no};

pub struct KubeControllerManager;

impl Table for KubeControllerManager {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS, kubernetes::REFUSALS, serving::REFUSALS];
}

const OFF: &[&str] = &["false", ""];
const ZERO: &[&str] = &["0", "0s"];

const BATCH: &str =
    "changes are written at once, and batched only while a write is in flight; leave the flag out";
const CLOUD: &str = "cloud controllers run apart; use `balsa cloud-controllers`, or your provider's program";
const CSI: &str = "there are no in-tree volume plugins; use a CSI driver";
const MIGRATION: &str = "switch controllers off here with --controllers=*,-NAME before they start elsewhere";
const PERIOD: &str = "nothing polls: watches and deadlines wake the controllers; leave the flag out";
const RATE: &str = "the client does not limit itself; limit it at the apiserver with a FlowSchema";
const RECYCLE: &str = "volumes are not recycled; use the reclaim policy Retain, or Delete with a provisioner";

const REFUSALS: &[Refusal] = &[
    no("allow-untagged-cloud", OFF, CLOUD),
    no("attach-detach-reconcile-sync-period", &["1m", "1m0s"], PERIOD),
    no("cert-dir", &[""], "a self-signed certificate stays in memory; name your own with --tls-cert-file"),
    no("cidr-allocator-type", &["RangeAllocator"], CLOUD),
    no("cloud-config", &[""], CLOUD),
    no("cloud-provider", &["", "external"], CLOUD),
    no("concurrent-service-syncs", &["1"], CLOUD),
    no("configure-cloud-routes", OFF, CLOUD),
    no(
        "controller-start-interval",
        ZERO,
        "controllers share their watches and start together; leave the flag out",
    ),
    no(
        "controller-shutdown-timeout",
        &[],
        "controllers stop at once, and the next leader finishes their work; leave the flag out",
    ),
    no("disable-attach-detach-reconcile-sync", OFF, PERIOD),
    no("enable-hostpath-provisioner", OFF, CSI),
    no("enable-leader-migration", OFF, MIGRATION),
    no("endpoint-updates-batch-period", ZERO, BATCH),
    no("endpointslice-updates-batch-period", ZERO, BATCH),
    no("external-cloud-volume-plugin", &[""], CSI),
    no("flex-volume-plugin-dir", &[""], CSI),
    no("kube-api-burst", &[], RATE),
    no("kube-api-content-type", &["application/json", ""], "objects travel as JSON; leave the flag out"),
    no("kube-api-qps", &["-1"], RATE),
    no("leader-migration-config", &[""], MIGRATION),
    no("min-resync-period", &["12h", "12h0m0s"], PERIOD),
    no("mirroring-endpointslice-updates-batch-period", ZERO, BATCH),
    no(
        "mirroring-max-endpoints-per-subset",
        &["1000"],
        "up to 1000 are mirrored; write EndpointSlices yourself for another number",
    ),
    no("namespace-sync-period", &["5m", "5m0s"], PERIOD),
    no(
        "node-monitor-period",
        &["5s"],
        "a node is judged the moment that --node-monitor-grace-period ends; set that",
    ),
    no("node-sync-period", ZERO, CLOUD),
    no("pv-recycler-increment-timeout-nfs", &[], RECYCLE),
    no("pv-recycler-minimum-timeout-hostpath", &[], RECYCLE),
    no("pv-recycler-minimum-timeout-nfs", &[], RECYCLE),
    no("pv-recycler-pod-template-filepath-hostpath", &[""], RECYCLE),
    no("pv-recycler-pod-template-filepath-nfs", &[""], RECYCLE),
    no("pv-recycler-timeout-increment-hostpath", &[], RECYCLE),
    no("pvclaimbinder-sync-period", &["15s"], PERIOD),
    no("resource-quota-sync-period", &["5m", "5m0s"], PERIOD),
    no("route-reconciliation-period", &["10s"], CLOUD),
];
