//! Confines a run to its own part of a store that others use too. The history has its keys without the prefix.

use std::ops::Range;

use super::{Kv, Reply, Request};

/// The default is the whole of a new store.
#[derive(Clone, Debug, Default)]
pub struct KeySpace {
    pub prefix: String,
    /// It is added to each lease id.
    pub lease_offset: i64,
    /// The store's revision before the run.
    pub revision: i64,
    /// Clients connect from these ports, unless the range is empty.
    pub client_ports: Range<u16>,
}

impl KeySpace {
    pub fn add_prefix(&self, request: &mut Request) {
        match request {
            Request::Get { key, .. }
            | Request::List { prefix: key, .. }
            | Request::Put { key, .. }
            | Request::Delete { key }
            | Request::Lock { name: key, .. }
            | Request::Unlock { key } => key.insert_str(0, &self.prefix),
            Request::Txn { compare, success, failure } => {
                compare.iter_mut().for_each(|compare| compare.key.insert_str(0, &self.prefix));
                success.iter_mut().chain(failure).for_each(|request| self.add_prefix(request));
            }
            Request::Compact { .. } => assert!(self.prefix.is_empty(), "a compaction would affect all keys"),
            Request::LeaseGrant { .. } | Request::LeaseKeepAlive { .. } | Request::LeaseRevoke { .. } => {}
        }
    }

    pub fn strip_reply(&self, reply: &mut Reply) {
        match reply {
            Reply::Range { kvs, .. } => self.strip_all(kvs),
            Reply::Txn { replies, .. } => replies.iter_mut().for_each(|reply| self.strip_reply(reply)),
            Reply::Lock { key } => self.strip(key),
            Reply::Put | Reply::Delete { .. } | Reply::Compact | Reply::Lease { .. } | Reply::Unlock => {}
        }
    }

    pub fn strip_all<'a>(&self, kvs: impl IntoIterator<Item = &'a mut Kv>) {
        kvs.into_iter().for_each(|kv| self.strip(&mut kv.key));
    }

    fn strip(&self, key: &mut String) {
        if key.starts_with(&self.prefix) {
            key.drain(..self.prefix.len());
        }
    }
}
