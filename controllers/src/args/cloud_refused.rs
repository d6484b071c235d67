//! Flags of cloud-controller-manager whose subject does not exist here.

use balsa_base::flags::kubernetes::{self, serving};
use balsa_base::flags::refused::{Refusal, Table, no};

use super::refused::{OFF, RATE, ZERO};

pub struct CloudControllerManager;

impl Table for CloudControllerManager {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS, kubernetes::REFUSALS, serving::REFUSALS];
}

const IPAM: &str = "`balsa controllers` allocates pod CIDRs; pass the flag to it";
const MIGRATION: &str = "`balsa controllers` has no cloud controllers to migrate; remove the flag";
const WATCHES: &str = "controllers start together and do not resync their caches; remove the flag";
const WEBHOOKS: &str = "the local provider has no webhooks; remove the flag";

const REFUSALS: &[Refusal] = &[
    no("allocate-node-cidrs", OFF, IPAM),
    no("allow-untagged-cloud", OFF, "the local provider has no tags; remove the flag"),
    no("cert-dir", &[""], "the self-signed certificate is not saved; use --tls-cert-file for your own"),
    no("cidr-allocator-type", &["RangeAllocator"], IPAM),
    no(
        "cloud-config",
        &[""],
        "the local provider has no config file; use --load-balancer-range and --link-cidr",
    ),
    no(
        "cloud-provider",
        &["local", ""],
        "only local is built in; run your provider's cloud-controller-manager",
    ),
    no(
        "concurrent-node-status-updates",
        ZERO,
        "the node controller's workers also update addresses; use --concurrent-node-syncs",
    ),
    no("controller-start-interval", ZERO, WATCHES),
    no("enable-leader-migration", OFF, MIGRATION),
    no("external-cloud-volume-plugin", &[""], "there are no in-tree volume plugins; use a CSI driver"),
    no("kube-api-burst", &[], RATE),
    no("kube-api-content-type", &["application/json", ""], "the client always uses JSON; remove the flag"),
    no("kube-api-qps", &["-1"], RATE),
    no("leader-migration-config", &[""], MIGRATION),
    no("min-resync-period", &["12h", "12h0m0s"], WATCHES),
    no("node-sync-period", ZERO, WATCHES),
    no("webhook-bind-address", &["0.0.0.0"], WEBHOOKS),
    no("webhook-cert-dir", &[""], WEBHOOKS),
    no("webhook-disable-http2-serving", OFF, WEBHOOKS),
    no("webhook-secure-port", ZERO, WEBHOOKS),
    no("webhook-tls-cert-file", &[""], WEBHOOKS),
    no("webhook-tls-cipher-suites", &[""], WEBHOOKS),
    no("webhook-tls-curve-preferences", &[""], WEBHOOKS),
    no("webhook-tls-min-version", &[""], WEBHOOKS),
    no("webhook-tls-private-key-file", &[""], WEBHOOKS),
    no("webhook-tls-sni-cert-key", &[""], WEBHOOKS),
    no("webhooks", &["", "*"], WEBHOOKS),
];
