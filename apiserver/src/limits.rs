//! Lists the server's limits, each with its unit and reason.

use std::time::Duration;

pub use balsa_kinds::limits::*;

/// Alternatives of an Accept header that are looked at: ordering them takes the square of their number. Clients send up to six.
pub const ACCEPT_CLAUSES: usize = 32;
/// Largest message of a gRPC call: a body, and the words around it.
pub const GRPC_MESSAGE_BYTES: usize = REQUEST_BODY_BYTES + 64 * 1024;
/// Largest request on a gRPC watch stream: selectors.
pub const GRPC_WATCH_REQUEST_BYTES: usize = 64 * 1024;
/// What is read of a gRPC call before it is authorized. Only a write may be longer, and its target comes first.
pub(crate) const GRPC_HEAD_BYTES: usize = GRPC_WATCH_REQUEST_BYTES;
/// Memory of one identity's gRPC calls, watch streams and subscriptions: three streams that are full of subscriptions, or a
/// hundred that are idle.
pub(crate) const GRPC_CONSUMER_BYTES: usize = 32 * 1024 * 1024;
/// What one subscription is charged for its task and state, besides its request.
pub(crate) const GRPC_SUBSCRIPTION_BYTES: usize = 8 * 1024;
/// Pause between two reads of the store's revision for one watch stream; progress requests in between share the next one.
pub(crate) const GRPC_PROGRESS_PAUSE: Duration = Duration::from_millis(100);
/// From this size of body and stored object on, a request leaves the async threads. Ordinary pods and nodes are smaller, and
/// take about a millisecond.
pub(crate) const LARGE_WORK_BYTES: usize = 32 * 1024;
/// Longest name of a field manager; upstream's value.
pub(crate) const FIELD_MANAGER_BYTES: usize = 128;
/// All request bodies that are arriving at one moment: as many of the largest as two cores need a second to read. One tenant gets
/// a quarter.
pub const ARRIVING_BODIES_BYTES: usize = 64 * REQUEST_BODY_BYTES;
/// Open REST responses and watches may hold half of the memory, and at least this much. One tenant gets a quarter.
pub(crate) const MIN_RESPONSES_BYTES: usize = 1024 * 1024 * 1024;
/// Each open response or watch is charged this much for its task, its state and one small chunk.
pub(crate) const OPEN_RESPONSE_BYTES: usize = 8 * 1024;
/// What is read of the body of a refused request, so that the refusal arrives: twice the largest body.
pub const DRAINED_BODY_BYTES: usize = 2 * REQUEST_BODY_BYTES;
/// How long that may take.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// Refused requests whose bodies are read at one time. An honest client's body arrives within milliseconds.
pub(crate) const DRAINED_BODIES: usize = 128;
/// Pods that are looked at when their namespace becomes stricter, and how long that may take; stock values.
pub const EXISTING_PODS: usize = 3000;
pub const EXISTING_PODS_TIMEOUT: Duration = Duration::from_secs(1);
/// Comparisons of a new role's rules with those that its writer holds: a tenth of a second of one core.
pub const RULE_COMPARISONS: usize = 20_000_000;
/// A patch and its object that are larger together are merged off the async threads. Up to here it takes a few milliseconds.
pub(crate) const PATCH_INLINE_BYTES: usize = 128 * 1024;
/// Answers above this are compressed when the client accepts gzip; stock threshold.
pub const GZIP_FROM_BYTES: usize = 128 * 1024;

/// Built-in objects that a starting server writes at the same time.
pub(crate) const BOOTSTRAP_WRITES: usize = 32;
/// Piece size of streamed lists and watches: big enough to amortise a frame, small enough to keep memory flat.
pub const LIST_CHUNK_BYTES: usize = 64 * 1024;
/// A non-streaming request must be answered within this; stock default.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a read waits for the cache to reach a revision before `Too large resource version`; stock value.
pub const FRESHNESS_TIMEOUT: Duration = Duration::from_secs(3);
/// While a reader waits, progress is asked for again this often; etcd drops requests of unsynced watchers.
pub const PROGRESS_RETRY: Duration = Duration::from_millis(100);
/// Bookmarks go out this often on an idle watch; stock value is about a minute.
pub const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);
/// A watch without `timeoutSeconds` ends after a random time between this and twice it; stock value.
pub const WATCH_MIN_TIMEOUT: Duration = Duration::from_secs(1800);
/// Events of one resource kept for watchers that start or lag behind, by count…
pub const WINDOW_EVENTS: usize = 8192;
/// … and by size of the objects they hold. At least [`WINDOW_MIN_EVENTS`] are always kept.
pub const WINDOW_BYTES: usize = 8 * 1024 * 1024;
/// A large resource's window is at least its size divided by this, so that it outlasts a client's list of it.
pub(crate) const WINDOW_SHARE: usize = 8;
pub const WINDOW_MIN_EVENTS: usize = 256;
/// Events copied out of a window per lock: bounds how long the reflector can be held up.
pub const WINDOW_BATCH: usize = 256;
/// A watcher that has just read events lets the next ones gather, this long for each watcher of the resource. A wake-up with a
/// write to a socket takes some 15 µs, so all watchers of a busy resource together take under a third of a core…
pub const WATCH_PAUSE_EACH: Duration = Duration::from_micros(50);
/// … unless the pause would be shorter than a timer can be, or so long that users notice.
pub const WATCH_PAUSE_MIN: Duration = Duration::from_millis(1);
pub const WATCH_PAUSE_MAX: Duration = Duration::from_millis(50);
/// Calls that read single keys from etcd at the same time: one is on the wire while another is answered…
pub const GET_CALLS: usize = 2;
/// … and keys in each: a quarter of etcd's default `--max-txn-ops`, and at most 48 MiB of values.
pub const GET_KEYS: usize = 32;
/// Calls with writes that are under way to one member of Balsa's store, besides full batches. It commits one, while the next waits.
pub(crate) const WRITE_CALLS: usize = 2;
/// A larger transaction gets a call of its own. A full batch then stays below gRPC's 4 MiB.
pub(crate) const BATCHED_TXN_BYTES: usize = 32 << 10;
/// Written objects of one resource that wait for their watch event. More are parsed again.
pub(crate) const OWN_WRITES_BYTES: usize = 1 << 20;
/// Items of protobuf lists that are kept for later lists. Others are encoded each time.
pub(crate) const KEPT_ITEM_BYTES: usize = 32 << 20;
/// Service account tokens whose signature is not checked again.
pub(crate) const VERIFIED_TOKENS: usize = 4096;
pub(crate) const VERIFIED_TOKEN_BYTES: usize = 2048;
/// Keys per page when the cache is filled from etcd.
pub const FILL_PAGE_KEYS: i64 = 2000;
/// A watch waits this long for the cache to fill. If they were refused, the retries of all nodes would leave no time to fill it.
pub(crate) const STARTING_WATCH_WAIT: Duration = Duration::from_secs(50);
/// Subscriptions of nodes that open at once. After a restart, 5,000 nodes ask for 70,000.
pub(crate) const OPENING_NODE_WATCHES: usize = 128;
/// One that waits longer than this, as for a webhook, lets the next one begin.
pub(crate) const OPENING_TURN: Duration = Duration::from_millis(500);
/// More changed pods than this enter the graph of nodes outside of the async threads. Others wait there after this time.
pub(crate) const INLINE_GRAPH_CHANGES: usize = 200;
pub(crate) const INLINE_GRAPH_WAIT: Duration = Duration::from_millis(2);
/// Resources that wait to be added to the cache or removed; the callers wait, too.
pub const CACHE_COMMANDS: usize = 16;
/// Definitions whose objects are read into the cache at the same time.
pub const DEFINITIONS_LOADING: usize = 8;
/// Objects that one call of a conversion webhook is given, in bytes.
pub const CONVERTED_BYTES: usize = 8 * 1024 * 1024;
/// Largest answer of a webhook: as many objects, each several times as large.
pub const WEBHOOK_ANSWER_BYTES: usize = 8 * CONVERTED_BYTES;
/// Redirects of one call to a webhook; Go's value.
pub(crate) const WEBHOOK_REDIRECTS: usize = 10;
/// What an error tells of what a webhook said.
pub const WEBHOOK_TOLD_CHARACTERS: usize = 1024;
/// Connections to one webhook that are kept while nothing is asked…
pub const WEBHOOK_IDLE_CONNECTIONS: usize = 32;
/// … and for how long: less than servers wait before they close them.
pub const WEBHOOK_IDLE: Duration = Duration::from_secs(30);
/// A conversion webhook must answer within this; stock value.
pub const CONVERSION_TIMEOUT: Duration = Duration::from_secs(30);
/// Largest answer to a review of a token or of rights: names, groups, and reasons for people.
pub const REVIEW_ANSWER_BYTES: usize = 1024 * 1024;
/// A webhook must answer a review within this, all attempts included; stock value.
pub const REVIEW_TIMEOUT: Duration = Duration::from_secs(30);
/// Attempts of a call whose failure may pass by itself, and the first pause between them, which grows; stock values.
pub const WEBHOOK_ATTEMPTS: usize = 5;
pub const WEBHOOK_RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Reviews that one webhook is sent at the same time, and half as many for one identity; more of them wait for their turn.
pub const WEBHOOK_CALLS: usize = 256;
/// Connections to one webhook or token issuer that wait for the next call.
pub const REMOTE_IDLE_CONNECTIONS: usize = 32;
/// Answers of one webhook that are kept, and as many refusals; stock value.
pub const KEPT_ANSWERS: usize = 8192;
/// How long the yes and the no of an authorization webhook count, unless configured; stock values.
pub const AUTHORIZED_TTL: Duration = Duration::from_secs(300);
pub const UNAUTHORIZED_TTL: Duration = Duration::from_secs(30);
/// Requests whose words are longer are asked about each time; stock value.
pub const KEPT_REQUEST_BYTES: usize = 10_000;
/// Evaluations that hold a thread while a webhook decides on rights: a fraction of the 512 that the runtime has for that.
pub const WAITING_EXPRESSIONS: usize = 64;
/// How often files that are read again are looked at.
pub const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Tokens stay valid this long after the `deletionTimestamp` of an object that they are bound to; upstream's value.
pub(crate) const TOKEN_DELETION_LEEWAY: Duration = Duration::from_secs(60);
/// A token issuer must answer within this; stock value.
pub const ISSUER_TIMEOUT: Duration = Duration::from_secs(30);
/// Discovery documents, key sets and distributed claims.
pub const ISSUER_ANSWER_BYTES: usize = 1024 * 1024;
/// Keys of one token issuer that count.
pub const ISSUER_KEYS: usize = 256;
/// Wait until an issuer that has not told its keys is asked again; stock value.
pub const ISSUER_RETRY: Duration = Duration::from_secs(10);
/// Tokens with unknown signatures make the keys be asked for again, but not more often than this.
pub const ISSUER_KEYS_INTERVAL: Duration = Duration::from_secs(1);
/// New issuers have this long to tell their keys before a changed configuration is given up; stock value.
pub const ISSUERS_START_TIMEOUT: Duration = Duration::from_secs(60);
/// … and are looked at this often meanwhile.
pub const ISSUERS_START_CHECK: Duration = Duration::from_millis(100);
/// Other issuers that the tokens of one issuer may refer to.
pub const DISTRIBUTED_ISSUERS: usize = 8;
/// Wait until a definition that could not be served, or emptied, is looked at again.
pub const DEFINITION_RETRY: Duration = Duration::from_secs(1);
/// Wait between attempts to reach etcd.
pub const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// One etcd call, with all members that it is tried at; etcd itself answers or fails within 7 s.
pub const ETCD_CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How often each of several etcd members is asked for a sign of life…
pub const ETCD_SIGN_INTERVAL: Duration = Duration::from_millis(500);
/// … and until it is doubted, and as long again until it is lost: reads wait at most 1.5 s for one that is cut off, writes
/// and watches 2.5 s.
pub const ETCD_SIGN_PATIENCE: Duration = Duration::from_secs(1);
/// Until a store that does not answer counts as down in health checks; stock `--etcd-healthcheck-timeout`.
pub const ETCD_HEALTH_TIMEOUT: Duration = Duration::from_secs(2);
/// Events live this long; stock `--event-ttl`.
pub const EVENT_TTL: Duration = Duration::from_secs(3600);
/// One etcd lease serves the events of this span…
pub const LEASE_REUSE: Duration = Duration::from_secs(60);
/// … but no more than this many of them.
pub const LEASE_MAX_OBJECTS: u32 = 1000;
/// A server that has not renewed its presence for this long is no endpoint of the Service `kubernetes` (stock: 15 s).
pub const PRESENCE_TTL: Duration = Duration::from_secs(4);
/// A server renews its presence this often, which costs a read and no write.
pub const PRESENCE_INTERVAL: Duration = Duration::from_secs(1);
/// The only server renews less often. If it is late, there is no other server that would take it out.
pub(crate) const PRESENCE_ALONE_INTERVAL: Duration = Duration::from_secs(2);
/// A renewal that a dead store member holds up is abandoned in time for another one.
pub const PRESENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// Edits of those endpoints are undone this often; stock value.
pub const ENDPOINTS_REPAIR_INTERVAL: Duration = Duration::from_secs(10);
/// Attempts of `generateName` before AlreadyExists is returned; stock value.
pub const GENERATE_NAME_ATTEMPTS: usize = 8;
/// Attempts of read-modify-write (patch, delete, guaranteed updates) against concurrent writers. One of them comes through
/// each time, so this many may change an object at once.
pub const CONFLICT_ATTEMPTS: usize = 256;
/// Writes that add to a quota are done one after the other in each namespace; how long one waits for its turn. Stock value.
pub const QUOTA_TIMEOUT: Duration = Duration::from_secs(10);
/// Attempts of a create while others take the same addresses or room in the same quotas; each time one of them came through.
pub const CLAIM_ATTEMPTS: usize = 100;
/// Evictions of pods with the same budget write to the same status: attempts…
pub const EVICTION_ATTEMPTS: usize = 20;
/// … and the pause between them; stock values, ten seconds in all.
pub const EVICTION_PAUSE: Duration = Duration::from_millis(500);
/// Evicted pods that the disruption controller has not seen gone yet; more of them stop evictions. Stock value.
pub const DISRUPTED_PODS: usize = 2000;
/// A request waits no longer for its turn; stock value, a quarter of what it may take in all.
pub const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a watch keeps its seats for sending its initial state. Well below [`QUEUE_TIMEOUT`], so that watches that their client
/// does not read cannot starve the other users of a priority level.
pub(crate) const WATCH_SEAT_TIMEOUT: Duration = Duration::from_secs(3);
/// Streams per HTTP/2 connection; stock value for the secure port.
pub const HTTP2_STREAMS: u32 = 1000;
/// A client that has not finished its TLS handshake by then is dropped.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// After the shutdown signal, open requests have this long to end.
pub const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);
/// Within that time, the connections that close last wait this long for the others.
pub(crate) const LAST_CONNECTIONS_WAIT: Duration = Duration::from_secs(4);
/// A resource with more objects is freed on a thread that the process does not wait for when it ends.
pub(crate) const FREED_IN_PLACE_OBJECTS: usize = 10_000;
/// Subscriptions per gRPC watch stream: one component watches at most every resource a few times.
pub const SUBSCRIPTIONS_PER_STREAM: usize = 1024;
/// Answers queued per gRPC watch stream before its subscriptions wait.
pub const GRPC_WATCH_QUEUE: usize = 64;
/// Their size: a few chunks. A chunk may be longer by one object.
pub(crate) const GRPC_WATCH_QUEUE_BYTES: usize = 4 * LIST_CHUNK_BYTES;
/// Events that may wait for an audit backend, whatever its flag says: the most that a queue can hold.
pub const AUDIT_QUEUE_EVENTS: usize = 1 << 20;
/// Their size, for each backend. More are dropped.
pub const AUDIT_QUEUE_BYTES: usize = 128 * 1024 * 1024;
/// Upper bound of what a small event is charged for its place in a queue, so that short queues stay usable.
pub(crate) const AUDIT_QUEUE_PLACE_BYTES: usize = 64 * 1024;
/// One event. Larger ones go without the objects in them.
pub const AUDIT_EVENT_BYTES: usize = 16 * 1024 * 1024;
/// Events that are written together while requests wait for them.
pub const AUDIT_BLOCKING_EVENTS: usize = 400;
/// How long a request waits for an audit backend in mode `blocking` before all stop waiting for it.
pub const AUDIT_PATIENCE: Duration = Duration::from_secs(5);
/// One call of the audit webhook; stock value.
pub const AUDIT_WEBHOOK_TIMEOUT: Duration = Duration::from_secs(30);
/// Calls of the audit webhook at the same time.
pub const AUDIT_WEBHOOK_CALLS: usize = 16;
/// What events tell of a user agent; stock value.
pub const AUDIT_USER_AGENT_CHARACTERS: usize = 1024;
/// How often a changed encryption configuration is looked for; stock value.
pub const ENCRYPTION_RELOAD_INTERVAL: Duration = Duration::from_secs(60);
/// A healthy KMS plugin is asked this often whether its key has changed, another one this often how it is. Stock values.
pub const KMS_INTERVAL: Duration = Duration::from_secs(60);
pub const KMS_RETRY: Duration = Duration::from_secs(10);
/// How long health checks believe a plugin's last answer, by its kind. Stock values.
pub const KMS_HEALTHY_TTL: Duration = Duration::from_secs(20);
pub const KMS_UNHEALTHY_TTL: Duration = Duration::from_secs(3);
/// How long a seed writes without news of its plugin; stock value.
pub const KMS_SEED_TTL: Duration = Duration::from_secs(180);
/// Seeds that are kept decrypted: one for each start of a server and change of a key.
pub const KMS_SEEDS: usize = 4096;
/// Copy buffer of each direction of a tunnel.
pub const TUNNEL_BUFFER_BYTES: usize = 32 * 1024;
/// Connecting to a kubelet or a proxied service.
pub const UPSTREAM_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Largest page behind a proxy subresource whose links are led through the proxy; it is held in memory for that. Larger ones
/// pass as they are.
pub const PROXIED_PAGE_BYTES: usize = 4 * 1024 * 1024;
/// All such pages. One tenant gets a quarter, which holds the largest page with its rewritten copy several times.
pub(crate) const PROXIED_PAGES_BYTES: usize = 32 * PROXIED_PAGE_BYTES;
/// Open logs, sessions and proxied requests, each of which takes a socket. One tenant gets a quarter.
pub(crate) const UPSTREAM_CONNECTIONS: usize = 16 * 1024;
/// The read buffer of a WebSocket for logs or a watch, whose client needs to send only control frames.
pub const WEBSOCKET_CONTROL_BYTES: usize = 125;
/// A larger message from that client closes the WebSocket.
pub(crate) const WEBSOCKET_MESSAGE_BYTES: usize = 4096;
/// Between two looks at the identity lease, the storage versions and the ConfigMap of token tracking.
pub const RECORDS_INTERVAL: Duration = Duration::from_secs(60);
/// Between two searches for node ports and cluster IPs without a Service.
pub(crate) const CLAIM_REPAIR_INTERVAL: Duration = Duration::from_secs(60);
/// kube-apiserver creates an IPAddress before its Service, at most one request timeout earlier.
pub(crate) const CLAIM_GRACE: Duration = Duration::from_secs(60);
/// The identity lease of a server lasts this long; stock value.
pub const IDENTITY_LEASE_SECONDS: i64 = 3600;
/// It is renewed at this age, which leaves fifty attempts and keeps an idle store quiet.
pub const IDENTITY_RENEWAL_SECONDS: i64 = 600;
/// Between two rounds of labelling used token Secrets: a label that is refused would be tried again at each request.
pub const TOKEN_LABEL_PAUSE: Duration = Duration::from_secs(1);

/// Between two writes to what tells API servers whom to believe.
pub const TRUST_PAUSE: Duration = Duration::from_secs(1);
/// Until a changed `--client-ca-file` is looked for.
pub const TRUST_INTERVAL: Duration = Duration::from_secs(10);
/// Between two looks at the API services of what is served here.
pub const API_SERVICES_PAUSE: Duration = Duration::from_millis(200);
/// An API server behind this one is asked again after this time…
pub const BACKEND_INTERVAL: Duration = Duration::from_secs(30);
/// … and after this, doubled each time, if it was not well; never sooner, whatever changes.
pub const BACKEND_PAUSE: Duration = Duration::from_secs(1);
/// How many times it is asked at most before it counts as not available; stock value.
pub const BACKEND_PROBES: usize = 5;
/// What it says of itself must have arrived by then; stock value.
pub const BACKEND_DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Largest of these documents: some times the OpenAPI of this server.
pub const BACKEND_DOCUMENT_BYTES: usize = 32 * 1024 * 1024;
/// Findings about API servers that wait to be published; their finders wait, too.
pub const BACKEND_NEWS: usize = 16;
/// Connections to one API server that are kept without a request, and for how long; stock values.
pub const BACKEND_IDLE_CONNECTIONS: usize = 25;
pub const BACKEND_IDLE: Duration = Duration::from_secs(90);
/// How often a silent HTTP/2 connection is asked for a sign of life, and how long it has for that; stock values.
pub const BACKEND_SIGN_INTERVAL: Duration = Duration::from_secs(30);
pub const BACKEND_SIGN_PATIENCE: Duration = Duration::from_secs(15);
/// A component that does not say how it is by then counts as unhealthy; stock value.
pub const PROBE_TIMEOUT: Duration = Duration::from_secs(20);
/// What a component may say about its health.
pub const PROBE_BODY_BYTES: usize = 16 * 1024;

const _: () = assert!(WINDOW_MIN_EVENTS < WINDOW_EVENTS && WINDOW_BATCH <= WINDOW_EVENTS);
const _: () = assert!(QUEUE_TIMEOUT.as_secs() * 4 == REQUEST_TIMEOUT.as_secs());
const _: () = assert!(AUDIT_EVENT_BYTES < AUDIT_QUEUE_BYTES);
const _: () = assert!(STORED_OBJECT_BYTES < REQUEST_BODY_BYTES);

/// The Metrics API reuses a node's figures for this long. Autoscalers ask every 15 s, and must get new ones each time.
pub(crate) const USAGE_FRESH: Duration = Duration::from_secs(10);
/// The time between two readings of a node or container that has no earlier one. The request waits for both.
pub(crate) const USAGE_SHORTEST_WINDOW: Duration = Duration::from_secs(1);
/// An average over a longer time is not current usage.
pub(crate) const USAGE_LONGEST_WINDOW: Duration = Duration::from_secs(90);
/// A node that has just lost power delays a request by this much.
pub(crate) const USAGE_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Allows for two slow readings. The response then leaves out the nodes that are still missing.
pub(crate) const USAGE_WAIT: Duration = Duration::from_secs(12);
/// Concurrent connections to kubelets, each with up to [`USAGE_PAGE_BYTES`].
pub(crate) const USAGE_CONNECTIONS: usize = 32;
/// A container takes under 1 KiB of `/metrics/resource`.
pub(crate) const USAGE_PAGE_BYTES: usize = 2 << 20;
/// A list of more metrics objects takes milliseconds to render, and leaves the async threads.
pub(crate) const USAGE_LARGE_LIST: usize = 500;

/// How often the other API servers are asked what they serve.
pub(crate) const PEER_INTERVAL: Duration = Duration::from_secs(3);
/// As upstream. It outlasts the interval and a discovery that times out.
pub(crate) const PEER_TTL: Duration = Duration::from_secs(15);
/// Further API servers are not asked.
pub(crate) const PEERS: usize = 32;

/// Longer texts of an origin are cut. Together they stay below the 4 KiB that the store accepts.
pub(crate) const ORIGIN_USER_BYTES: usize = 1024;
pub(crate) const ORIGIN_CLAIM_BYTES: usize = 64;
/// Changes in one response, and keys in one read of the archive.
pub(crate) const HISTORY_PAGE_ITEMS: u32 = 1000;
/// The objects of one list of the past. No other response shares them.
pub(crate) const HISTORY_LIST_BYTES: usize = 32 << 20;
/// A client's "now" may be this far ahead.
pub(crate) const HISTORY_CLOCK_SKEW: Duration = Duration::from_secs(60);
/// The list of the store's members waits this long for the status of each.
pub(crate) const MEMBER_STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// How often the server checks that the archive is on: after it was, and after it was not.
pub(crate) const HISTORY_POLICY_CHECK: Duration = Duration::from_secs(300);
pub(crate) const HISTORY_POLICY_RETRY: Duration = Duration::from_secs(30);
