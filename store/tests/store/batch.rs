//! Each transaction of a batch has its own permission, origin, revision and result.

use balsa_wire::MAX_BATCHED_TXNS;
use balsa_wire::etcd::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op};
use balsa_wire::store::batch_client::BatchClient;
use balsa_wire::store::{BatchedTxn, TxnsRequest};
use tonic::Code;

use crate::auth::{login, set_up};
use crate::harness::{Cluster, connect, with_token};

fn put(key: &'static str) -> BatchedTxn {
    let request = Some(request_op::Request::RequestPut(PutRequest { key: key.into(), ..Default::default() }));
    BatchedTxn {
        request: Some(TxnRequest { success: vec![RequestOp { request }], ..Default::default() }),
        origin: None,
    }
}

#[test]
fn a_refused_transaction_spares_the_others() {
    Cluster::run(1, async |cluster| {
        set_up(cluster.auth(0)).await;
        let (mut client, alice) =
            (BatchClient::new(connect(&cluster.endpoint(0))), login(cluster, 0, "alice").await);
        let txns = vec![
            put("a1"),
            put("forbidden"),
            put(""),
            BatchedTxn { origin: Some("?".into()), ..put("a") },
            put("a2"),
        ];
        let results =
            client.txns(with_token(&alice, TxnsRequest { txns })).await.unwrap().into_inner().results;
        let results = results.into_iter().map(|result| {
            result.response.map(|done| done.header.unwrap().revision).ok_or(Code::from(result.code))
        });
        let invalid = Err(Code::InvalidArgument);
        assert_eq!(Vec::from_iter(results), [Ok(2), Err(Code::PermissionDenied), invalid, invalid, Ok(3)]);

        let anonymous = client.txns(TxnsRequest { txns: vec![put("a")] }).await.unwrap().into_inner();
        assert_eq!(anonymous.results[0].message, "etcdserver: user name is empty");
        let too_many = TxnsRequest { txns: vec![put("a"); MAX_BATCHED_TXNS + 1] };
        assert_eq!(
            client.txns(with_token(&alice, too_many)).await.unwrap_err().code(),
            Code::InvalidArgument
        );
    });
}
