//! Remembers how much one command may add to the archive of each member whose disk is tight.
//!
//! Apply must not look at a disk, so the members report their room through the log.

use std::collections::BTreeMap;

use crate::backend::{BackendError, Column, View};
use crate::cluster::MemberTable;
use crate::mvcc::write::Writer;
use crate::mvcc::{codec, load};
use crate::protocol::ArchiveRoom;

/// In `meta`, followed by a member id.
const PREFIX: &[u8] = b"archive_room/";

/// Bytes by member id.
#[derive(Debug, Default)]
pub struct Rooms(BTreeMap<u64, u64>);

impl Rooms {
    pub fn load(view: &dyn View) -> Result<Rooms, BackendError> {
        let mut rooms = BTreeMap::new();
        load::each(view, PREFIX, |id, bytes| {
            rooms.insert(codec::parse_i64(id)?.cast_unsigned(), codec::parse_i64(bytes)?.cast_unsigned());
            Some(())
        })?;
        Ok(Rooms(rooms))
    }

    pub fn of(&self, member_id: u64) -> Option<u64> {
        self.0.get(&member_id).copied()
    }

    pub fn set(&mut self, writer: &mut Writer, ArchiveRoom { member_id, bytes }: ArchiveRoom) {
        let key = [PREFIX, &member_id.to_be_bytes()].concat();
        if let Some(bytes) = bytes {
            self.0.insert(member_id, bytes);
            writer.batch().put(Column::Meta, key, codec::i64_value(bytes.cast_signed()));
        } else {
            self.0.remove(&member_id);
            writer.batch().delete(Column::Meta, key);
        }
    }

    pub fn smallest(&self, members: &MemberTable) -> Option<u64> {
        self.0.iter().filter(|(id, _)| members.get(**id).is_some()).map(|(_, bytes)| *bytes).min()
    }
}
