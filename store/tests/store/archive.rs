//! The archive over whole members: whose name a write gets, who may read it, and that all members trim alike.

use balsa_wire::ORIGIN_METADATA;
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{ChangesRequest, ConfigureRequest, Keep, Origin, Rule};
use balsa_wire::etcd::etcdserverpb::{PutRequest, RangeRequest};
use prost::Message;
use tonic::Code;
use tonic::metadata::MetadataValue;

use crate::auth::{login, set_up};
use crate::harness::{Cluster, PATIENCE, connect, eventually, with_token};

#[test]
fn only_a_writer_of_all_keys_names_another_user_and_members_agree() {
    Cluster::run(3, async |cluster| {
        let archive = |member| ArchiveClient::new(connect(&cluster.endpoint(member)));
        let rules = vec![Rule { keep: Keep::Versions.into(), ..Rule::default() }];
        let keep_all = ConfigureRequest { rules, ..Default::default() };
        eventually("the cluster version rises", PATIENCE, async || {
            archive(0).configure(keep_all.clone()).await.is_ok()
        })
        .await;
        set_up(cluster.auth(0)).await;
        let (root, alice) = (login(cluster, 0, "root").await, login(cluster, 0, "alice").await);
        let claim = Origin { user: "bob".into(), ..Origin::default() }.encode_to_vec();
        for (member, token) in [(0, &root), (1, &alice), (2, &root)] {
            // The read makes the member catch up with the policy and the users.
            cluster
                .kv(member)
                .range(with_token(token, RangeRequest { key: "a".into(), ..Default::default() }))
                .await
                .unwrap();
            let mut put = with_token(token, PutRequest { key: "a".into(), ..Default::default() });
            put.metadata_mut().insert_bin(ORIGIN_METADATA, MetadataValue::from_bytes(&claim));
            cluster.kv(member).put(put).await.unwrap();
        }
        let users = async |member, token: &str| {
            let page = archive(member)
                .changes(with_token(token, ChangesRequest::default()))
                .await
                .map_err(|status| status.code())?;
            Ok(page
                .into_inner()
                .changes
                .into_iter()
                .map(|change| change.origin.unwrap().user)
                .collect::<Vec<_>>()
                .join(" "))
        };
        for member in 0..3 {
            assert_eq!(users(member, &root).await, Ok("bob alice bob".to_owned()));
            assert_eq!(users(member, &alice).await, Err(Code::PermissionDenied));
        }

        archive(1)
            .configure(with_token(&root, ConfigureRequest { max_bytes: 1, ..Default::default() }))
            .await
            .unwrap();
        for member in 0..3 {
            eventually("the archive is trimmed", PATIENCE, async || {
                users(member, &root).await == Ok(String::new())
            })
            .await;
        }
    });
}
