//! Chooses the member to which a leader hands its leadership.

use super::PeerView;
use crate::cluster::MemberTable;

/// The one of `voters` with the longest log, among those that answer and are neither removed nor witnesses.
pub fn choose(
    table: &MemberTable,
    voters: impl Iterator<Item = u64>,
    peer: impl Fn(u64) -> Option<PeerView>,
) -> Option<(u64, PeerView)> {
    voters
        .filter(|id| !table.is_witness(*id) && !table.is_removed(*id))
        .filter_map(|id| Some((id, peer(id).filter(|view| view.is_heard)?)))
        .max_by_key(|(_, view)| view.matched_index)
}
