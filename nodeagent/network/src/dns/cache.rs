//! Caches the answers of upstream servers, as CoreDNS does with `cache 30`. No I/O.
//!
//! Successes and denials have separate budgets, so that lookups of names that do not exist cannot evict the others.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::RecordType;

use crate::limits::{
    DNS_CACHE_BYTES, DNS_CACHE_ENTRIES, DNS_CACHE_LONGEST_SECONDS, DNS_CACHE_SHORTEST_SECONDS,
};

#[derive(Default)]
pub(super) struct Cache {
    successes: Entries,
    denials: Entries,
}

#[derive(Default)]
struct Entries {
    by_key: HashMap<Arc<[u8]>, Entry>,
    by_expiry: BTreeSet<(Instant, Arc<[u8]>)>,
    /// The size of all keys and answers.
    bytes: usize,
}

struct Entry {
    /// In wire format, which takes a fraction of the memory of a decoded message.
    answer: Box<[u8]>,
    expiry: Instant,
}

impl Cache {
    /// The records of the answer have the time to live that is left.
    pub fn get(&self, key: &[u8], now: Instant) -> Option<Message> {
        let entry = self.successes.by_key.get(key).or_else(|| self.denials.by_key.get(key))?;
        let left = entry.expiry.checked_duration_since(now).filter(|left| !left.is_zero())?;
        let mut answer = Message::from_vec(&entry.answer).ok()?;
        set_ttl(&mut answer, left.as_secs() as u32);
        Some(answer)
    }

    /// If the answer can be cached, its records get the time for which it is.
    pub fn insert(&mut self, key: &[u8], answer: &mut Message, now: Instant) {
        let has_soa = answer.authorities.iter().any(|record| record.record_type() == RecordType::SOA);
        let (is_denial, ttl) = match answer.metadata.response_code {
            ResponseCode::NoError => (has_soa, lowest_ttl(answer)),
            // RFC 2308 §5: a denial without an SOA record is not cached.
            ResponseCode::NXDomain if has_soa => (true, lowest_ttl(answer)),
            ResponseCode::ServFail | ResponseCode::NotImp => (true, 0),
            _ => return,
        };
        let seconds = ttl.clamp(DNS_CACHE_SHORTEST_SECONDS, DNS_CACHE_LONGEST_SECONDS);
        set_ttl(answer, seconds);
        let Ok(bytes) = answer.to_vec() else { return };
        self.successes.remove(key);
        self.denials.remove(key);
        let entries = if is_denial { &mut self.denials } else { &mut self.successes };
        entries.add(
            key.into(),
            Entry { answer: bytes.into(), expiry: now + Duration::from_secs(seconds.into()) },
        );
        entries.evict(now);
    }
}

impl Entries {
    fn add(&mut self, key: Arc<[u8]>, entry: Entry) {
        self.bytes += key.len() + entry.answer.len();
        self.by_expiry.insert((entry.expiry, key.clone()));
        self.by_key.insert(key, entry);
    }

    fn remove(&mut self, key: &[u8]) {
        if let Some((key, entry)) = self.by_key.remove_entry(key) {
            self.bytes -= key.len() + entry.answer.len();
            self.by_expiry.remove(&(entry.expiry, key));
        }
    }

    /// Removes the entries that have expired, and then those that expire next until the rest fits.
    fn evict(&mut self, now: Instant) {
        while let Some((expiry, key)) = self.by_expiry.first().cloned()
            && (expiry <= now || self.by_key.len() > DNS_CACHE_ENTRIES || self.bytes > DNS_CACHE_BYTES)
        {
            self.remove(&key);
        }
    }
}

fn lowest_ttl(answer: &Message) -> u32 {
    answer.all_sections().map(|record| record.ttl).min().unwrap_or_default()
}

fn set_ttl(answer: &mut Message, seconds: u32) {
    for record in answer.answers.iter_mut().chain(&mut answer.authorities).chain(&mut answer.additionals) {
        record.ttl = seconds;
    }
}

#[cfg(test)]
mod tests {
    use hickory_proto::op::OpCode;
    use hickory_proto::rr::Name;

    use super::*;
    use crate::dns::records;

    /// Has an address if `code` is NOERROR and no SOA is wanted.
    fn answer(code: ResponseCode, has_soa: bool, ttl: u32) -> Message {
        let mut answer = Message::error_msg(0, OpCode::Query, code);
        let name = Name::root();
        if has_soa {
            answer.add_authority(records::soa(&name, Name::root(), Name::root(), 1));
        } else if code == ResponseCode::NoError {
            answer.add_answer(records::address(&name, [192, 0, 2, 7].into()));
        }
        set_ttl(&mut answer, ttl);
        answer
    }

    #[test]
    fn answers_are_kept_as_long_as_coredns_keeps_them() {
        use ResponseCode::{NXDomain, NoError, Refused, ServFail};
        for (code, has_soa, ttl, seconds) in [
            (NoError, false, 300, 30),
            (NoError, false, 12, 12),
            (NoError, false, 0, 5),
            (NoError, true, 3600, 30),
            (NXDomain, true, 20, 20),
            (NXDomain, false, 0, 0),
            (ServFail, false, 0, 5),
            (Refused, false, 0, 0),
        ] {
            let mut cache = Cache::default();
            let start = Instant::now();
            cache.insert(b"key", &mut answer(code, has_soa, ttl), start);
            let kept = (0..60).map_while(|second| cache.get(b"key", start + Duration::from_secs(second)));
            let kept: Vec<Message> = kept.collect();
            assert_eq!(kept.len(), seconds, "{code} with TTL {ttl}");
            for (age, cached) in kept.iter().enumerate() {
                assert_eq!(cached.metadata.response_code, code);
                assert!(cached.all_sections().all(|record| record.ttl as usize == seconds - age));
            }
        }
    }

    #[test]
    fn denials_are_bounded_and_evict_no_success() {
        let mut cache = Cache::default();
        let now = Instant::now();
        cache.insert(b"known", &mut answer(ResponseCode::NoError, false, 30), now);
        let mut denial = answer(ResponseCode::ServFail, false, 0);
        for number in 0..DNS_CACHE_ENTRIES + 10 {
            cache.insert(&number.to_be_bytes(), &mut denial, now);
        }
        assert_eq!(cache.denials.by_key.len(), DNS_CACHE_ENTRIES);
        for byte in 0..10 {
            cache.insert(&vec![byte; DNS_CACHE_BYTES / 8], &mut denial, now + Duration::from_secs(1));
            assert!(cache.denials.bytes <= DNS_CACHE_BYTES);
        }
        assert!(cache.get(b"known", now).is_some());

        cache.insert(b"known", &mut denial, now + Duration::from_secs(60));
        assert_eq!((cache.successes.bytes, cache.denials.by_expiry.len()), (0, 1));
    }
}
