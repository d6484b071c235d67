//! The URL at which each other member is called.
//!
//! The table of members decides. Raft's own note of an address serves only while the table does not know the member.
//! A member that has moved names its new URL in its calls, and is called there until its record changes. Without that, a cluster
//! of two could never commit the new record: the member with the longer log must lead, and could not reach the other one.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::MemberNode;
use crate::cluster::MemberTable;
use crate::config::parse_urls;
use crate::host::watch;

/// Cheap to clone.
#[derive(Clone)]
pub struct Addresses {
    table: watch::Receiver<Arc<MemberTable>>,
    /// Holds at most one entry for each member.
    moves: Arc<Mutex<BTreeMap<u64, Move>>>,
}

struct Move {
    /// The URLs in the table when the member announced the move.
    from: Vec<String>,
    to: String,
}

impl Addresses {
    pub fn new(table: watch::Receiver<Arc<MemberTable>>) -> Self {
        Addresses { table, moves: Arc::default() }
    }

    pub fn url(&self, id: u64, node: &MemberNode) -> String {
        let recorded = self.recorded(id, node);
        match self.moves.lock().get(&id) {
            Some(moved) if moved.from == recorded => moved.to.clone(),
            _ => recorded.into_iter().next().unwrap_or_default(),
        }
    }

    /// Notes the URL that a member named in a call. A call without one withdraws an earlier announcement.
    pub fn announce(&self, id: u64, node: &MemberNode, url: Option<&str>) {
        let from = self.recorded(id, node);
        let is_new =
            |url: &&str| from.first().is_none_or(|old| old != url) && parse_urls("peer-urls", url).is_ok();
        match url.filter(is_new) {
            Some(url) => self.moves.lock().insert(id, Move { from, to: url.to_owned() }),
            None => self.moves.lock().remove(&id),
        };
    }

    fn recorded(&self, id: u64, node: &MemberNode) -> Vec<String> {
        self.table.borrow().get(id).map_or(&node.peer_urls, |member| &member.peer_urls).clone()
    }
}
