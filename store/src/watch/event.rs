//! One change of one key, made once and shared by all its watchers.

use std::sync::OnceLock;

use balsa_wire::etcd::mvccpb::{self, KeyValue, event::EventType};

use crate::limits::SHARED_PREVIOUS_BYTES;
use crate::mvcc::codec::Kind;
use crate::mvcc::write::Changed;
use crate::mvcc::{Mvcc, key_value};

/// Key and value are shared bytes. The previous version comes with the change if it was in memory, and is
/// read from disk for the first watcher that asks for it otherwise.
#[derive(Debug)]
pub struct Event {
    kind: Kind,
    kv: KeyValue,
    /// There was a live version before; a create has none to look up.
    replaces: bool,
    previous: OnceLock<Previous>,
}

/// The version before, as the first watcher that asked for it found it.
#[derive(Debug)]
enum Previous {
    Known(Option<KeyValue>),
    /// The event may live long in the hub's history, which does not count this: each watcher reads it anew.
    TooLarge,
}

impl From<Changed> for Event {
    fn from(change: Changed) -> Self {
        let Changed { revision, kind, kv, replaced, replaced_value } = change;
        let event = Self { kind, kv, replaces: replaced.is_some(), previous: OnceLock::new() };
        // A version that this very revision wrote is not the one of the revision before.
        let previous = replaced.filter(|live| live.modified.main < revision.main).zip(replaced_value);
        match previous.filter(|(_, value)| event.shares(value.len())) {
            Some((live, value)) => {
                let previous = key_value(event.kv.key.clone(), live.modified, live.meta(), value);
                Self { previous: Previous::Known(Some(previous)).into(), ..event }
            }
            None => event,
        }
    }
}

impl Event {
    pub fn from_history(kind: Kind, kv: KeyValue) -> Self {
        let replaces = kind == Kind::Delete || kv.version > 1;
        Self { kind, kv, replaces, previous: OnceLock::new() }
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    pub fn key(&self) -> &[u8] {
        &self.kv.key
    }

    pub fn revision(&self) -> i64 {
        self.kv.mod_revision
    }

    /// About what it takes on the wire, without the previous version.
    pub fn size_bytes(&self) -> usize {
        self.kv.key.len() + self.kv.value.len() + 64
    }

    /// Whether [`Event::wire`] reads the disk for the previous version.
    pub fn previous_is_on_disk(&self) -> bool {
        self.replaces && !matches!(self.previous.get(), Some(Previous::Known(_)))
    }

    pub fn wire(&self, mvcc: &Mvcc, want_previous: bool) -> mvccpb::Event {
        let kind = match self.kind {
            Kind::Put => EventType::Put,
            Kind::Delete => EventType::Delete,
        };
        let prev_kv = if want_previous && self.replaces { self.previous(mvcc) } else { None };
        mvccpb::Event { r#type: kind as i32, kv: Some(self.kv.clone()), prev_kv }
    }

    /// The version one revision earlier; none if that is compacted.
    fn previous(&self, mvcc: &Mvcc) -> Option<KeyValue> {
        if self.kv.mod_revision <= mvcc.compact_revision() {
            return None;
        }
        let mut found = None;
        let previous = self.previous.get_or_init(|| {
            let read = self.read_previous(mvcc);
            let bytes = read.as_ref().map_or(0, |kv| kv.value.len());
            if self.shares(bytes) {
                return Previous::Known(read);
            }
            found = read;
            Previous::TooLarge
        });
        match previous {
            Previous::Known(previous) => previous.clone(),
            Previous::TooLarge => found.or_else(|| self.read_previous(mvcc)),
        }
    }

    fn shares(&self, previous_bytes: usize) -> bool {
        previous_bytes <= self.size_bytes().max(SHARED_PREVIOUS_BYTES)
    }

    /// A disk that cannot be read counts as compacted: the reader has logged it, and clients treat a missing previous version as
    /// a reason to start over.
    fn read_previous(&self, mvcc: &Mvcc) -> Option<KeyValue> {
        mvcc.value_at(&self.kv.key, self.kv.mod_revision - 1).ok().flatten()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use balsa_wire::etcd::etcdserverpb::{DeleteRangeRequest, PutRequest};
    use balsa_wire::store::{Command, CommandBatch, command::Op};
    use bytes::Bytes;

    use super::*;
    use crate::apply::{AppliedPosition, Applier, ApplyOptions};
    use crate::backend::MemoryBackend;

    /// The hub keeps deletes by their own size: a thousand of them must not hold a thousand large objects.
    #[test]
    fn a_large_previous_version_is_told_to_all_and_kept_by_none() {
        for (bytes, is_kept) in [(SHARED_PREVIOUS_BYTES, true), (SHARED_PREVIOUS_BYTES + 1, false)] {
            let backend = Arc::new(MemoryBackend::new());
            let (mut applier, mvcc, _, _) = Applier::open(backend, ApplyOptions::default()).expect("opens");
            let key = Bytes::from_static(b"k");
            let put = PutRequest { key: key.clone(), value: vec![b'v'; bytes].into(), ..Default::default() };
            let delete = DeleteRangeRequest { key: key.clone(), ..Default::default() };
            let commands = [Op::Put(put), Op::DeleteRange(delete)]
                .map(|op| Command { op: Some(op), ..Command::default() })
                .into();
            let position = AppliedPosition { log_index: 1, log_id: Bytes::new(), membership: None };
            applier.apply(&[(position, CommandBatch { commands, ..Default::default() })]).expect("applies");
            let kv = KeyValue { key, mod_revision: 3, ..KeyValue::default() };
            let event = Event::from_history(Kind::Delete, kv);
            for _ in 0..2 {
                let told = event.wire(&mvcc, true).prev_kv.expect("there was one");
                assert_eq!(told.value.len(), bytes);
            }
            assert_eq!(matches!(event.previous.get(), Some(Previous::Known(Some(_)))), is_kept);
        }
    }
}
