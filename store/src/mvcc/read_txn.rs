//! A transaction that only reads needs no log entry: any published version answers it.

use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::response_op::Response;
use balsa_wire::etcd::etcdserverpb::{ResponseOp, TxnRequest, TxnResponse};

use super::compare::{Path, branch};
use super::range::header;
use super::read::{ReadError, Reader};

/// Both branches of `request` must hold only ranges.
pub fn read_only(reader: &Reader<'_>, request: &TxnRequest) -> Result<TxnResponse, ReadError> {
    let path = Path::choose(reader, request)?;
    let mut responses = Vec::new();
    for op in branch(request, path.succeeded) {
        let Some(Request::RequestRange(range)) = &op.request else {
            unreachable!("a read-only transaction holds only ranges");
        };
        reader.resolve_in_txn(range.revision)?;
        responses.push(ResponseOp { response: Some(Response::ResponseRange(reader.range(range)?)) });
    }
    Ok(TxnResponse { header: Some(header(reader.revision)), succeeded: path.succeeded, responses })
}
