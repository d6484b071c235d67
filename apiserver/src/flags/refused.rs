//! Flags of kube-apiserver whose subject does not exist here, or that would break a promise.

use balsa_base::flags::kubernetes::{self, serving};
use balsa_base::flags::refused::{self, Refusal, no};

pub struct KubeApiserver;

pub type Refused = refused::Refused<KubeApiserver>;

impl refused::Table for KubeApiserver {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS, kubernetes::REFUSALS, serving::REFUSALS];
}

const OFF: &[&str] = &["false", ""];
const ON: &[&str] = &["true"];

const CACHE: &str = "every resource is cached, and its history for watches sizes itself; leave the flag out";
const BROWSERS: &str = "no headers for browsers are sent; set them in a proxy in front of this server";
const COUNTS: &str = "what /metrics counts is always up to date";
const ELECTIONS: &str = "candidates decide among themselves by their lease";
const PEERS: &str = "all servers serve the same kinds, so that none has to ask another";
const PORTS: &str = "the port that a node reports is used";

/// Further flags that are refused belong here; those that all programs have in common are in `balsa_base::flags::kubernetes`.
const REFUSALS: &[Refusal] = &[
    no(
        "authorization-policy-file",
        &[""],
        "there is no authorizer ABAC: write its policies as RBAC roles and bindings, or put them behind a webhook",
    ),
    no(
        "admission-control",
        &[""],
        "plugins run in a fixed order; use --enable-admission-plugins and --disable-admission-plugins",
    ),
    no("apiserver-count", &["1"], "servers find each other by their leases"),
    no("coordinated-leadership-lease-duration", &["15s"], ELECTIONS),
    no("coordinated-leadership-renew-deadline", &["10s"], ELECTIONS),
    no("coordinated-leadership-retry-period", &["2s"], ELECTIONS),
    no("cors-allowed-origins", &[""], BROWSERS),
    no("debug-socket-path", &[""], "there are no Go profiles to serve; use `perf record -p PID`"),
    no("default-watch-cache-size", &["100"], CACHE),
    no(
        "delete-collection-workers",
        &["1"],
        "one request deletes its objects one by one; send several with label selectors",
    ),
    no("egress-selector-config-file", &[""], "nodes are called directly; give this machine a route to them"),
    no("emulation-forward-compatible", OFF, "there is one API level, 1.36"),
    no("enable-garbage-collector", ON, "owners always decide what happens to their dependents"),
    no("enable-logs-handler", OFF, "files of the machine are not served; the log goes to stderr"),
    no("etcd-count-metric-poll-period", &["1m", "1m0s"], COUNTS),
    no("etcd-db-metric-poll-interval", &["30s"], COUNTS),
    no(
        "etcd-servers-overrides",
        &[""],
        "all objects are in one etcd, whose revisions order them; name it with --etcd-servers",
    ),
    no(
        "goaway-chance",
        &["0", "0.0"],
        "connections are not ended at random; limit their lifetime in the load balancer",
    ),
    no("kubelet-port", &["10250"], PORTS),
    no("kubelet-read-only-port", &["10255"], PORTS),
    no("kubelet-timeout", &["10s"], "a node has 10s to accept a connection; leave the flag out"),
    no(
        "kubernetes-service-node-port",
        &["0"],
        "the Service kubernetes has a cluster address; make a Service of type NodePort beside it",
    ),
    no(
        "livez-grace-period",
        &["0s", "0"],
        "/livez passes from the start, and only /readyz waits; leave the flag out",
    ),
    no("max-connection-bytes-per-sec", &["0"], "streams are not throttled; shape the port's traffic with tc"),
    no("peer-advertise-ip", &[""], PEERS),
    no("peer-advertise-port", &[""], PEERS),
    no("peer-ca-file", &[""], PEERS),
    no("runtime-config-emulation-forward-compatible", OFF, "there is one API level, 1.36"),
    no(
        "service-account-extend-token-expiration",
        OFF,
        "a token lasts as long as was asked for; raise expirationSeconds of the projected volume",
    ),
    no(
        "service-account-lookup",
        ON,
        "a token ends with its account and with what it is bound to; there is no switch for that",
    ),
    no(
        "service-account-signing-endpoint",
        &[""],
        "tokens are signed here; give the key with --service-account-signing-key-file",
    ),
    no(
        "shutdown-send-retry-after",
        OFF,
        "a server that ends closes its port; --shutdown-delay-duration gives clients time to go",
    ),
    no(
        "shutdown-watch-termination-grace-period",
        &["0s", "0"],
        "watches end first, and clients go on at another server",
    ),
    no("storage-backend", &["etcd3", ""], "the storage is an etcd, ours or a stock one"),
    no(
        "storage-initialization-timeout",
        &["1m", "1m0s"],
        "/readyz fails until the storage answers, however long it takes",
    ),
    no("storage-media-type", &["application/json", ""], "objects are stored as JSON, as they are served"),
    no("strict-transport-security-directives", &[""], BROWSERS),
    no("watch-cache", ON, "lists and watches are always served from the cache"),
    no("watch-cache-sizes", &[""], CACHE),
];
