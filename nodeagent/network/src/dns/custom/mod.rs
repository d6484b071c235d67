//! The operator's own entries, rewrites and stub domains, from the ConfigMap `kube-system/coredns-custom` in k3s's format.
//!
//! ```text
//!  ConfigMap ──follow──► corefile (syntax) ──► read (meaning) ──► Rules, and a warning for each part that is ignored
//! ```
//! All names here are lower-case without a final dot, so the root zone is the empty text.

mod corefile;
#[cfg(test)]
mod custom_test;
mod follow;
mod hosts;
pub(super) mod read;

use std::collections::HashMap;

use hickory_proto::rr::{Name, Record, RecordType};

pub(crate) use self::follow::Follower;
use self::hosts::Hosts;
use super::Upstreams;

#[derive(Default)]
pub(crate) struct Rules {
    /// The server blocks, each with its zones.
    servers: Vec<(Vec<String>, Block)>,
    /// The directives for all names.
    root: Block,
}

#[derive(Default)]
struct Block {
    rewrites: HashMap<String, Name>,
    hosts: Vec<Hosts>,
    forwards: Vec<Forward>,
}

struct Forward {
    zone: String,
    exceptions: Vec<String>,
    /// `None` stands for the host's name servers.
    servers: Option<Upstreams>,
}

/// The blocks that apply to one name.
#[derive(Clone, Copy)]
pub(super) struct Blocks<'a> {
    /// The server block with the longest zone that holds the name.
    server: Option<&'a Block>,
    root: &'a Block,
}

/// Where a query goes that this server cannot answer.
pub(super) enum Route<'a> {
    Host,
    Servers(&'a Upstreams),
    /// The name is missing from `hosts` without `fallthrough`.
    Nowhere,
}

impl Rules {
    pub(super) fn blocks_for(&self, name: &str) -> Blocks<'_> {
        let zones =
            self.servers.iter().flat_map(|(zones, block)| zones.iter().map(move |zone| (zone, block)));
        let longest = zones.filter(|(zone, _)| is_within(name, zone)).max_by_key(|(zone, _)| zone.len());
        Blocks { server: longest.map(|(_, block)| block), root: &self.root }
    }
}

impl<'a> Blocks<'a> {
    pub fn rewritten(self, name: &str) -> Option<&'a Name> {
        self.iter().find_map(|block| block.rewrites.get(name))
    }

    pub fn hosts_answer(self, name: &str, record_type: RecordType) -> Option<Vec<Record>> {
        self.iter().flat_map(|block| &block.hosts).find_map(|hosts| hosts.answer(name, record_type))
    }

    /// The `hosts` of the root always fall through, or no outside name would resolve.
    pub fn route(self, name: &str) -> Route<'a> {
        if self.server.iter().flat_map(|block| &block.hosts).any(|hosts| hosts.is_final_for(name)) {
            return Route::Nowhere;
        }
        let mut forwards = self.iter().flat_map(|block| &block.forwards);
        let forward =
            forwards.find(|one| is_within(name, &one.zone) && !is_within_any(name, &one.exceptions));
        forward.and_then(|forward| forward.servers.as_ref()).map_or(Route::Host, Route::Servers)
    }

    fn iter(self) -> impl Iterator<Item = &'a Block> {
        self.server.into_iter().chain([self.root])
    }
}

fn is_within(name: &str, zone: &str) -> bool {
    zone.is_empty() || name.strip_suffix(zone).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

fn is_within_any(name: &str, zones: &[String]) -> bool {
    zones.iter().any(|zone| is_within(name, zone))
}
