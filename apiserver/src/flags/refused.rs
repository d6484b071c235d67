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

const CACHE: &str = "every resource is cached and the watch history is sized automatically; remove the flag";
const BROWSERS: &str = "Balsa sends no CORS or HSTS headers; set them in a reverse proxy";
const COUNTS: &str = "these metrics are updated without polling; remove the flag";
const ELECTIONS: &str =
    "coordinated leader election is not implemented; components compete for their Lease directly";
const STANDALONE: &str = "only `balsa apiserver` takes this flag";
const PORTS: &str = "the kubelet's port is read from the status of its Node";

/// Further flags that are refused belong here; those that all programs have in common are in `balsa_base::flags::kubernetes`.
const REFUSALS: &[Refusal] = &[
    no(
        "authorization-policy-file",
        &[""],
        "ABAC is not implemented; use RBAC roles and bindings, or an authorization webhook",
    ),
    no(
        "admission-control",
        &[""],
        "plugins run in a fixed order; use --enable-admission-plugins and --disable-admission-plugins",
    ),
    no("apiserver-count", &["1"], "API servers discover each other through leases; remove the flag"),
    no("coordinated-leadership-lease-duration", &["15s"], ELECTIONS),
    no("coordinated-leadership-renew-deadline", &["10s"], ELECTIONS),
    no("coordinated-leadership-retry-period", &["2s"], ELECTIONS),
    no("cors-allowed-origins", &[""], BROWSERS),
    no("debug-socket-path", &[""], "there are no Go profiles to serve; use `perf record -p PID`"),
    no("default-watch-cache-size", &["100"], CACHE),
    no(
        "delete-collection-workers",
        &["1"],
        "a request deletes its objects one at a time; for more speed, send several with different label selectors",
    ),
    no("egress-selector-config-file", &[""], STANDALONE),
    no(
        "emulation-forward-compatible",
        OFF,
        "Balsa serves the Kubernetes 1.37 API and cannot emulate other versions",
    ),
    no("enable-garbage-collector", ON, "deletions always honour owner references and propagation policies"),
    no(
        "enable-logs-handler",
        OFF,
        "the /logs endpoint is not implemented; the server logs to standard error",
    ),
    no("etcd-count-metric-poll-period", &["1m", "1m0s"], COUNTS),
    no("etcd-db-metric-poll-interval", &["30s"], COUNTS),
    no("etcd-servers-overrides", &[""], STANDALONE),
    no(
        "goaway-chance",
        &["0", "0.0"],
        "the server does not send GOAWAY at random; limit connection lifetime in your load balancer",
    ),
    no("kubelet-port", &["10250"], PORTS),
    no("kubelet-read-only-port", &["10255"], PORTS),
    no(
        "kubelet-timeout",
        &["10s"],
        "the timeout for connecting to a kubelet is fixed at 10s; remove the flag",
    ),
    no(
        "kubernetes-service-node-port",
        &["0"],
        "the kubernetes Service is always of type ClusterIP; create a separate NodePort Service",
    ),
    no(
        "livez-grace-period",
        &["0s", "0"],
        "only /readyz waits for start-up, so /livez needs no grace period; remove the flag",
    ),
    no("max-connection-bytes-per-sec", &["0"], "streams are not throttled; shape the port's traffic with tc"),
    no("peer-advertise-ip", &[""], STANDALONE),
    no("peer-advertise-port", &[""], STANDALONE),
    no("peer-ca-file", &[""], STANDALONE),
    no(
        "runtime-config-emulation-forward-compatible",
        OFF,
        "Balsa serves the Kubernetes 1.37 API and cannot emulate other versions",
    ),
    no(
        "service-account-extend-token-expiration",
        OFF,
        "tokens expire at the requested time; raise expirationSeconds in the projected volume",
    ),
    no(
        "service-account-lookup",
        ON,
        "a token always becomes invalid when its service account or bound object is deleted",
    ),
    no(
        "service-account-signing-endpoint",
        &[""],
        "external token signers are not implemented; use --service-account-signing-key-file",
    ),
    no(
        "shutdown-send-retry-after",
        OFF,
        "the server closes its port at shutdown; use --shutdown-delay-duration to give clients time to move",
    ),
    no(
        "shutdown-watch-termination-grace-period",
        &["0s", "0"],
        "watches are closed at the start of shutdown, and clients resume them on another server",
    ),
    no(
        "storage-backend",
        &["etcd3", ""],
        "the only backend is the etcd v3 API, served by Balsa's store or by etcd",
    ),
    no(
        "storage-initialization-timeout",
        &["1m", "1m0s"],
        "/readyz fails until etcd responds, without a time limit",
    ),
    no("storage-media-type", &["application/json", ""], "objects are always stored as JSON"),
    no("strict-transport-security-directives", &[""], BROWSERS),
    no("watch-cache", ON, "lists and watches are always served from the cache"),
    no("watch-cache-sizes", &[""], CACHE),
];
