//! A member's disk goes back or is emptied, and the member repairs itself.
//!
//! The store notices a loss only if a reachable member knows better, so the member stays down until that is so.

use balsa_store::backend::MemoryBackend;

use super::{Undo, World};
use crate::sim::disk::Image;
use crate::sim::sightings::Sighting;
use crate::sim::trace::Place;

pub struct DiskCopy {
    log: Image,
    state: MemoryBackend,
}

impl DiskCopy {
    fn empty() -> DiskCopy {
        DiskCopy { log: Image::default(), state: MemoryBackend::new() }
    }
}

/// The leader and its term when the copy was made.
pub type Leader = Option<(Place, u64)>;

impl World {
    pub(super) fn copy_disk(&mut self, place: Place, is_emptied: bool, until_ms: u64) {
        let member = &self.members[place];
        let copy = if is_emptied {
            DiskCopy::empty()
        } else {
            DiskCopy { log: member.disk.copy(), state: member.state.copy() }
        };
        self.undo_at(until_ms, Undo::LoseDisk(place, copy, self.leader_and_term()));
    }

    pub(super) fn lose_disk(&mut self, place: Place, copy: DiskCopy, leader: Leader) {
        self.trace.event(place, || "loses data of its disk".to_owned());
        self.lost_disks.insert(place, leader.filter(|(leader, _)| *leader != place));
        self.restart_on(place, copy);
    }

    pub(super) fn finish_repair(&mut self, place: Place, id: u64) {
        self.trace.event(place, || format!("is repaired, and joins as {id:x}"));
        self.lost_disks.remove(&place);
        self.members[place].identity.ids.1 = id;
        self.restart_on(place, DiskCopy::empty());
    }

    fn restart_on(&mut self, place: Place, copy: DiskCopy) {
        let member = &mut self.members[place];
        member.stop(&self.network);
        member.disk.put_back(copy.log);
        member.state.put_back(copy.state);
        member.identity.config.joins_existing_cluster = true;
        self.sightings.see(Sighting::Forgotten { place });
        self.undo_at(self.now_ms + 1, Undo::Start(place));
    }

    /// Either the leader that saw all of the lost time still leads, or all other members serve.
    pub(super) fn may_start(&self, place: Place) -> bool {
        let Some(leader) = self.lost_disks.get(&place) else { return true };
        let is_connected = self.undo.values().all(|undo| matches!(undo, Undo::Start(_) | Undo::Clock(_)));
        let others_serve = (0..self.members.len()).all(|other| other == place || self.is_serving(other));
        self.members[place].is_replaceable()
            || is_connected && (others_serve || leader.is_some() && *leader == self.leader_and_term())
    }

    fn leader_and_term(&self) -> Leader {
        self.leader().and_then(|leader| Some((leader, self.leaders[leader]?)))
    }
}
