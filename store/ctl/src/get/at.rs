//! `get --at` reads keys as they were at a time or a revision, also before the last compaction.

use balsa_wire::etcd::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};

use crate::connect::{self, Connection};
use crate::failure::Failure;
use crate::flags::Flags;
use crate::past::{self, Moment, Past};

pub(super) async fn read(
    flags: &Flags,
    connection: Connection,
    request: RangeRequest,
    moment: Moment,
) -> Result<RangeResponse, Failure> {
    let mut past = Past::new(flags, connection.clone());
    let request = RangeRequest { revision: past.revision(moment).await?, ..request };
    let retained = match moment {
        Moment::Revision(_) => {
            Some(connect::ask(flags, connect::kv(flags, connection).range(request.clone())).await)
        }
        Moment::Time(_) => None,
    };
    let response = match retained.filter(|answer| !answer.as_ref().is_err_and(past::is_compacted)) {
        Some(answer) => answer?,
        None => archived(&mut past, request).await?,
    };
    for kv in &response.kvs {
        if let Some(change) = past.last_change(kv.key.clone(), kv.mod_revision).await? {
            let by = past::by(past::writer(&change).as_ref());
            eprintln!(
                "{}: revision {}  {}{by}",
                past::one_line(&kv.key),
                kv.mod_revision,
                past::time_text(change.unix_ms)
            );
        }
    }
    Ok(response)
}

async fn archived(past: &mut Past<'_>, request: RangeRequest) -> Result<RangeResponse, Failure> {
    let RangeRequest { mut key, range_end, revision, limit, keys_only, count_only, .. } = request;
    if key.is_empty() {
        return Err(Failure::error(balsa_store::Error::EmptyKey.to_string()));
    }
    let mut response = RangeResponse {
        header: Some(ResponseHeader { revision, ..ResponseHeader::default() }),
        ..RangeResponse::default()
    };
    while !key.is_empty() {
        let page = past.range(key, range_end.clone(), revision).await?;
        for mut kv in page.kvs {
            response.count += 1;
            response.more = !count_only && limit > 0 && response.count > limit;
            if keys_only {
                kv.value.clear();
            }
            if !count_only && !response.more {
                response.kvs.push(kv);
            }
        }
        key = page.next_key;
    }
    Ok(response)
}
