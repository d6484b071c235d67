//! Calls the archive of Balsa's store. etcd has none, and neither has a store whose upgrade is not finished.

use balsa_schema::error::{ApiError, GroupResource};
use balsa_wire::archive as pb;
use balsa_wire::archive::archive_client::ArchiveClient;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{Store, StoreError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error(
        "the store keeps no archive, so history ends at the last compaction and has no times or users ({0})"
    )]
    Absent(String),
    #[error("{0}")]
    OutOfReach(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<ArchiveError> for ApiError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Absent(_) => ApiError::bad_request(error.to_string()),
            ArchiveError::OutOfReach(why) => {
                ApiError::new(410, "Gone", format!("{why}; see `balsa history policy`"), None)
            }
            ArchiveError::Store(error) => error.into_api(&GroupResource::new("", "changes"), ""),
        }
    }
}

impl Store {
    pub(crate) async fn archive_status(
        &self,
        at_unix_ms: Option<i64>,
    ) -> Result<pb::StatusResponse, ArchiveError> {
        let request = pb::StatusRequest { at_unix_ms };
        self.call_archive(request, |mut client, request| async move { client.status(request).await }).await
    }

    pub(crate) async fn configure_archive(
        &self,
        request: pb::ConfigureRequest,
    ) -> Result<pb::StatusResponse, ArchiveError> {
        self.call_archive(request, |mut client, request| async move { client.configure(request).await }).await
    }

    pub(crate) async fn forget(&self, key: String) -> Result<pb::ForgetResponse, ArchiveError> {
        let request = pb::ForgetRequest { key: key.into() };
        self.call_archive(request, |mut client, request| async move { client.forget(request).await }).await
    }

    pub(crate) async fn changes(
        &self,
        request: pb::ChangesRequest,
    ) -> Result<pb::ChangesResponse, ArchiveError> {
        let mut page = self
            .call_archive(request, |mut client, request| async move { client.changes(request).await })
            .await?;
        for change in &mut page.changes {
            self.at_rest.open(change.before.as_mut_slice()).await?;
            self.at_rest.open(change.after.as_mut_slice()).await?;
        }
        Ok(page)
    }

    /// Without an archive, it reads the revisions that are not compacted yet.
    pub(crate) async fn range_at(
        &self,
        request: pb::RangeAtRequest,
    ) -> Result<pb::RangeAtResponse, ArchiveError> {
        let archived = self.call_archive(request.clone(), |mut client, request| async move {
            client.range_at(request).await
        });
        let absent = match archived.await {
            Ok(mut page) => return Ok(self.at_rest.open(&mut page.kvs).await.map(|_| page)?),
            Err(absent @ ArchiveError::Absent(_)) => absent,
            Err(error) => return Err(error),
        };
        let pb::RangeAtRequest { key, range_end, revision, limit } = request;
        let page =
            match self.range(key.into(), range_end.into(), limit.into(), revision.cast_unsigned()).await {
                Err(StoreError::Compacted) => return Err(absent),
                page => page?,
            };
        let next_key = page.kvs.last().filter(|_| page.more).map(|last| [&last.key[..], b"\0"].concat());
        Ok(pb::RangeAtResponse { kvs: page.kvs, next_key: next_key.unwrap_or_default().into() })
    }

    /// Every call of the archive can be repeated without harm.
    async fn call_archive<R: Clone, T, F>(
        &self,
        request: R,
        call: impl Fn(ArchiveClient<Channel>, R) -> F,
    ) -> Result<T, ArchiveError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let attempt = |channel| {
            let sent =
                call(ArchiveClient::new(channel).max_decoding_message_size(usize::MAX), request.clone());
            async {
                sent.await
                    .map(|response| response.map(Ok))
                    .or_else(|status| refusal(status).map(Err).map(Response::new))
            }
        };
        self.members.repeatable(attempt).await?
    }
}

/// Gives the status back if it is a failure of the store itself.
fn refusal(status: Status) -> Result<ArchiveError, Status> {
    match status.code() {
        Code::Unimplemented => Ok(ArchiveError::Absent("it is etcd, or an older Balsa".to_owned())),
        Code::FailedPrecondition | Code::PermissionDenied => {
            Ok(ArchiveError::Absent(status.message().to_owned()))
        }
        Code::OutOfRange => Ok(ArchiveError::OutOfReach(status.message().to_owned())),
        _ => Err(status),
    }
}
