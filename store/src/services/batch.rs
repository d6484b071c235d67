//! `balsa.store.v1.Batch`: many independent transactions in one call.

use balsa_wire::MAX_BATCHED_TXNS;
use balsa_wire::store::batch_server::Batch;
use balsa_wire::store::{BatchedTxn, TxnResult, TxnsRequest, TxnsResponse};
use tonic::{Request, Response, Status};

use super::Answer;
use super::kv::KvService;
use crate::authorizer::Sender;
use crate::net::credentials::Credentials;

#[tonic::async_trait]
impl Batch for KvService {
    async fn txns(&self, request: Request<TxnsRequest>) -> Answer<TxnsResponse> {
        let (credentials, txns) = (&Credentials::of(&request), request.into_inner().txns);
        if txns.len() > MAX_BATCHED_TXNS {
            return Err(Status::invalid_argument(format!(
                "a batch takes at most {MAX_BATCHED_TXNS} transactions"
            )));
        }
        let run = |txn: BatchedTxn| async move {
            self.txn_of(&Sender::claiming(credentials.clone(), txn.origin)?, txn.request.unwrap_or_default())
                .await
        };
        let results =
            futures::future::join_all(txns.into_iter().map(run)).await.into_iter().map(
                |result| match result {
                    Ok(response) => TxnResult { response: Some(response), ..TxnResult::default() },
                    Err(status) => TxnResult {
                        response: None,
                        code: status.code().into(),
                        message: status.message().to_owned(),
                    },
                },
            );
        Ok(Response::new(TxnsResponse { results: results.collect() }))
    }
}
