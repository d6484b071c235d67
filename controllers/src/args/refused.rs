//! Flags of kube-controller-manager whose subject does not exist here.

use balsa_base::flags::kubernetes::{self, serving};
use balsa_base::flags::refused::{Refusal, Table, no};

pub struct KubeControllerManager;

impl Table for KubeControllerManager {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS, kubernetes::REFUSALS, serving::REFUSALS];
}

pub(super) const OFF: &[&str] = &["false", ""];
pub(super) const ZERO: &[&str] = &["0", "0s"];

const BATCH: &str = "endpoint changes are written immediately, without a batching delay; remove the flag";
const CLOUD: &str = "cloud controllers are a separate component; run `balsa cloud-controllers` or your provider's cloud-controller-manager";
const CSI: &str = "there are no in-tree volume plugins; use a CSI driver";
const MIGRATION: &str = "leader migration is not implemented; disable controllers with --controllers=*,-NAME before they start elsewhere";
const PERIOD: &str = "controllers react to watch events and do not resync periodically; remove the flag";
pub(super) const RATE: &str = "there is no client-side rate limit; use a FlowSchema on the API server";
const RECYCLE: &str =
    "the Recycle reclaim policy is not implemented; use Retain, or Delete with a provisioner";

const REFUSALS: &[Refusal] = &[
    no("allow-untagged-cloud", OFF, CLOUD),
    no("attach-detach-reconcile-sync-period", &["1m", "1m0s"], PERIOD),
    no("cert-dir", &[""], "the self-signed certificate is not saved; use --tls-cert-file for your own"),
    no("cidr-allocator-type", &["RangeAllocator"], CLOUD),
    no("cloud-config", &[""], CLOUD),
    no("cloud-provider", &["", "external"], CLOUD),
    no("concurrent-service-syncs", &["1"], CLOUD),
    no("configure-cloud-routes", OFF, CLOUD),
    no(
        "controller-start-interval",
        ZERO,
        "controllers share their watches and start together; remove the flag",
    ),
    no(
        "controller-shutdown-timeout",
        &[],
        "controllers stop immediately, and the next leader finishes their work; remove the flag",
    ),
    no("disable-attach-detach-reconcile-sync", OFF, PERIOD),
    no("enable-hostpath-provisioner", OFF, CSI),
    no("enable-leader-migration", OFF, MIGRATION),
    no("endpoint-updates-batch-period", ZERO, BATCH),
    no("endpointslice-updates-batch-period", ZERO, BATCH),
    no("external-cloud-volume-plugin", &[""], CSI),
    no("flex-volume-plugin-dir", &[""], CSI),
    no("kube-api-burst", &[], RATE),
    no("kube-api-content-type", &["application/json", ""], "the client always uses JSON; remove the flag"),
    no("kube-api-qps", &["-1"], RATE),
    no("leader-migration-config", &[""], MIGRATION),
    no("min-resync-period", &["12h", "12h0m0s"], PERIOD),
    no("mirroring-endpointslice-updates-batch-period", ZERO, BATCH),
    no(
        "mirroring-max-endpoints-per-subset",
        &["1000"],
        "the limit is fixed at 1000 addresses; create EndpointSlices directly if you need more",
    ),
    no("namespace-sync-period", &["5m", "5m0s"], PERIOD),
    no(
        "node-monitor-period",
        &["5s"],
        "nodes are not polled; use --node-monitor-grace-period to detect failures sooner or later",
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
