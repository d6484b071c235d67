//! Divides what all clients share (memory, sockets, threads), so that one identity cannot use it up.
//!
//! API Priority and Fairness divides seats among requests that are ready to run. This module covers what a request holds before
//! it has a seat, or without one. A [`Budget`] refuses with 429; [`Slots`] make the request wait.

mod budget;
mod consumer;
mod memory;
mod offload;
mod single_flight;
mod slots;

pub(crate) use self::budget::{Budget, Share};
pub(crate) use self::consumer::Consumer;
pub(crate) use self::slots::Slots;

use self::offload::Offload;
use self::single_flight::SingleFlight;
use crate::limits;

/// The shared resources of one server.
pub(crate) struct Capacity {
    /// Bytes of gRPC messages, streams and subscriptions. They exist before authorization, so no identity competes for them.
    pub grpc: Budget,
    /// Connections to kubelets, pods and services.
    pub upstreams: Budget,
    /// Bytes of proxied pages whose links are rewritten.
    pub pages: Budget,
    /// Bytes of open REST responses and watches that their clients have not read yet.
    pub responses: Budget,
    pub large_work: Offload,
    /// Only nodes use these. Flow control would refuse most of their watches, and the retries would keep the server from recovering.
    pub opening_watches: Slots,
    /// Whether each store answers within the timeouts of the checks `etcd` and `etcd-readiness`.
    pub store_health: SingleFlight<Vec<bool>>,
}

impl Default for Capacity {
    fn default() -> Capacity {
        let response_bytes = (memory::usable_bytes().unwrap_or(0) / 2).max(limits::MIN_RESPONSES_BYTES);
        Capacity {
            grpc: Budget::for_each("memory for gRPC calls and watches", limits::GRPC_CONSUMER_BYTES),
            upstreams: Budget::shared("connections to nodes and pods", limits::UPSTREAM_CONNECTIONS),
            pages: Budget::shared("memory for proxied pages", limits::PROXIED_PAGES_BYTES),
            responses: Budget::shared("memory for watches and unread responses", response_bytes),
            large_work: Offload::default(),
            opening_watches: Slots::new(limits::OPENING_NODE_WATCHES),
            store_health: SingleFlight::default(),
        }
    }
}
