//! Asks each member of the store about itself, with etcd's own calls.

use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{Member, MemberListRequest, StatusRequest, StatusResponse};
use futures::future::join_all;

use super::{Store, StoreError};
use crate::limits::MEMBER_STATUS_TIMEOUT;

impl Store {
    /// A member has no status if it does not answer, or if it is not among this server's endpoints.
    pub(crate) async fn overview(&self) -> Result<Vec<(Member, Option<StatusResponse>)>, StoreError> {
        let list = |channel| async move {
            ClusterClient::new(channel).member_list(MemberListRequest::default()).await
        };
        let members = self.members.repeatable(list).await?.members;
        let ask = |channel| async move {
            let mut client = MaintenanceClient::new(channel);
            let response = tokio::time::timeout(MEMBER_STATUS_TIMEOUT, client.status(StatusRequest {})).await;
            Some(response.ok()?.ok()?.into_inner())
        };
        let statuses = join_all(self.members.channels().into_iter().map(ask)).await;
        let with_status = |member: Member| {
            let is_own =
                |status: &&StatusResponse| status.header.is_some_and(|header| header.member_id == member.id);
            let status = statuses.iter().flatten().find(is_own).cloned();
            (member, status)
        };
        Ok(members.into_iter().map(with_status).collect())
    }
}
