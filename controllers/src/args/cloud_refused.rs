//! Flags of cloud-controller-manager whose subject does not exist here.

use balsa_base::flags::kubernetes::{self, serving};
use balsa_base::flags::refused::{Refusal, Table, no};

pub struct CloudControllerManager;

impl Table for CloudControllerManager {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS, kubernetes::REFUSALS, serving::REFUSALS];
}

const OFF: &[&str] = &["false", ""];
const ZERO: &[&str] = &["0", "0s"];

const IPAM: &str = "pod ranges are allocated by balsa controllers; give the flag there";
const MIGRATION: &str = "balsa controllers never runs these controllers; leave the flag out";
const RATE: &str = "the client does not limit itself; limit it at the apiserver with a FlowSchema";
const WATCHES: &str = "the controllers share watches that miss nothing; leave the flag out";
const WEBHOOKS: &str = "the local provider has no webhooks; leave the flag out";

const REFUSALS: &[Refusal] = &[
    no("allocate-node-cidrs", OFF, IPAM),
    no("allow-untagged-cloud", OFF, "the local provider has no tags; leave the flag out"),
    no("cert-dir", &[""], "a self-signed certificate stays in memory; name your own with --tls-cert-file"),
    no("cidr-allocator-type", &["RangeAllocator"], IPAM),
    no("cloud-config", &[""], "the local provider has no file; use --load-balancer-range and --link-cidr"),
    no(
        "cloud-provider",
        &["local", ""],
        "only local is built in; run your provider's cloud-controller-manager",
    ),
    no(
        "concurrent-node-status-updates",
        ZERO,
        "the same workers update addresses; use --concurrent-node-syncs",
    ),
    no("controller-start-interval", ZERO, WATCHES),
    no("enable-leader-migration", OFF, MIGRATION),
    no("external-cloud-volume-plugin", &[""], "there are no in-tree volume plugins; use a CSI driver"),
    no("kube-api-burst", &[], RATE),
    no("kube-api-content-type", &["application/json", ""], "objects travel as JSON; leave the flag out"),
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
