//! Lists the keys at one revision in order, from the archive if that revision is compacted.

use std::collections::VecDeque;

use balsa_store::mvcc::prefix_end;
use balsa_wire::etcd::etcdserverpb::RangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use crate::connect::{self, Connection};
use crate::failure::Failure;
use crate::flags::Flags;
use crate::past::{self, Moment, Past};
use crate::raw_word;

const PAGE: i64 = 1_000;

pub struct Reader<'a> {
    pub flags: &'a Flags,
    pub kv: KvClient<Connection>,
    pub past: Past<'a>,
}

pub struct Listing {
    pub revision: i64,
    /// Empty after the last page.
    next: Bytes,
    end: Bytes,
    /// Without values.
    page: VecDeque<KeyValue>,
    is_archived: bool,
}

impl Listing {
    pub async fn new(reader: &mut Reader<'_>, prefix: &str, moment: Moment) -> Result<Self, Failure> {
        let (next, end): (Bytes, Bytes) = match prefix {
            "" => (vec![0].into(), vec![0].into()),
            prefix => (raw_word::bytes(prefix).into(), prefix_end(&raw_word::bytes(prefix)).into()),
        };
        let revision = if let Moment::Revision(0) = moment {
            let request = RangeRequest { key: next.clone(), count_only: true, ..RangeRequest::default() };
            connect::ask(reader.flags, reader.kv.range(request))
                .await?
                .header
                .map_or(0, |header| header.revision)
        } else {
            reader.past.revision(moment).await?
        };
        Ok(Self {
            revision,
            next,
            end,
            page: VecDeque::new(),
            is_archived: matches!(moment, Moment::Time(_)),
        })
    }

    pub async fn peek(&mut self, reader: &mut Reader<'_>) -> Result<Option<KeyValue>, Failure> {
        while self.page.is_empty() && !self.next.is_empty() {
            let request = RangeRequest {
                key: self.next.clone(),
                range_end: self.end.clone(),
                limit: PAGE,
                keys_only: true,
                ..RangeRequest::default()
            };
            let (kvs, next) = self.read(reader, request).await?;
            self.page = kvs.into_iter().map(|kv| KeyValue { value: Bytes::new(), ..kv }).collect();
            self.next = next;
        }
        Ok(self.page.front().cloned())
    }

    pub fn take(&mut self) -> Option<KeyValue> {
        self.page.pop_front()
    }

    pub async fn with_value(
        &mut self,
        reader: &mut Reader<'_>,
        listed: Option<KeyValue>,
    ) -> Result<Option<KeyValue>, Failure> {
        let Some(KeyValue { key, .. }) = listed else { return Ok(None) };
        Ok(self.read(reader, RangeRequest { key, ..RangeRequest::default() }).await?.0.pop())
    }

    /// Returns a page, and the first key of the next.
    async fn read(
        &mut self,
        reader: &mut Reader<'_>,
        request: RangeRequest,
    ) -> Result<(Vec<KeyValue>, Bytes), Failure> {
        let mut cause = String::new();
        if !self.is_archived {
            match connect::ask(
                reader.flags,
                reader.kv.range(RangeRequest { revision: self.revision, ..request.clone() }),
            )
            .await
            {
                Ok(answer) => {
                    let next =
                        answer.kvs.last().filter(|_| answer.more).map(|last| [&last.key[..], &[0]].concat());
                    return Ok((answer.kvs, next.unwrap_or_default().into()));
                }
                Err(failure) if past::is_compacted(&failure) => cause = format!("{}, and ", failure.text),
                Err(failure) => return Err(failure),
            }
            self.is_archived = true;
        }
        let page = reader.past.range(request.key, request.range_end, self.revision).await;
        let page = page.map_err(|failure| failure.within(|text| cause + text))?;
        Ok((page.kvs, page.next_key))
    }
}
