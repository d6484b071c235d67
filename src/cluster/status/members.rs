//! Asks all members of the store at once. It needs no majority, and works with a stock etcd.

use std::time::Duration;

use anyhow::Result;
use balsa_store::cluster::witness;
use balsa_store::overview::{self, Overview};
use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{self as etcd, MemberListRequest, StatusResponse};
use futures::future::join_all;

use super::facts::{Health, Kind, Member, Store};
use super::survey::within;
use crate::cluster::machines::StoreClient;
use crate::cluster::machines::store_client::plain;

struct Answer {
    id: u64,
    status: StatusResponse,
    overview: Option<Overview>,
    slow: Vec<String>,
    damage: Option<String>,
    free_bytes: Option<u64>,
    wanted_free_bytes: Option<u64>,
    members: Vec<etcd::Member>,
    /// It served a linearizable read, so it has a majority and has applied all that was committed.
    is_current: bool,
}

/// Each URL that was asked, with its outcome.
struct Answers(Vec<(String, Result<Answer>)>);

/// Takes `patience`, or twice that if a member is silent that this machine did not know of.
pub async fn collect(client: &StoreClient, patience: Duration) -> Store {
    let ask = |url: String| async move { (url.clone(), ask(client, &url, patience).await) };
    let mut answers = Answers(join_all(client.endpoints.iter().cloned().map(ask)).await);
    let newest =
        answers.all().max_by_key(|answer| (!answer.members.is_empty(), answer.status.raft_applied_index));
    let listed = newest.map(|answer| answer.members.clone()).unwrap_or_default();
    let unheard = listed.iter().filter(|member| answers.of(member.id).is_none());
    let urls = unheard.filter_map(|member| member.client_ur_ls.first());
    let unasked: Vec<String> = urls.filter(|url| !client.endpoints.contains(url)).cloned().collect();
    answers.0.extend(join_all(unasked.into_iter().map(ask)).await);

    let mut members: Vec<Member> = listed.iter().map(|member| answers.describe(member)).collect();
    if members.is_empty() {
        let nameless =
            |url: &String| Member { name: url.clone(), error: answers.error(url), ..Member::default() };
        members.extend(client.endpoints.iter().map(nameless));
    }
    members.sort_by(|a, b| a.name.cmp(&b.name));
    let errors = answers.all().flat_map(|answer| &answer.status.errors);
    let mut alarms: Vec<_> =
        errors.filter_map(|text| Some(text.split_once("alarm:")?.1.trim().to_owned())).collect();
    alarms.sort();
    alarms.dedup();
    Store {
        is_foreign: false,
        has_majority: answers.all().any(|answer| answer.is_current),
        level: answers.all().filter_map(|answer| Some(answer.overview.as_ref()?.cluster_level)).max(),
        alarms,
        members,
    }
}

/// A witness publishes no client URL, but its machine's client port answers with its status.
pub async fn complete_witness(client: &StoreClient, url: &str, patience: Duration, member: &mut Member) {
    let answer =
        ask(client, url, patience).await.ok().filter(|answer| format!("{:x}", answer.id) == member.id);
    if let Some(Answer { slow, damage, free_bytes, wanted_free_bytes, .. }) = answer {
        *member = Member { slow, damage, free_bytes, wanted_free_bytes, ..std::mem::take(member) };
    }
}

async fn ask(client: &StoreClient, url: &str, patience: Duration) -> Result<Answer> {
    let channel = &client.channel(url)?;
    let list = |linearizable| async move {
        ClusterClient::new(channel.clone()).member_list(MemberListRequest { linearizable }).await
    };
    let status =
        async { overview::report(&mut MaintenanceClient::new(channel.clone())).await.map_err(plain) };
    let (status, known, confirmed) =
        tokio::join!(within(patience, status), within(patience, list(false)), within(patience, list(true)));
    let overview::Report { status, overview, slow, damage, free_bytes, wanted_free_bytes, .. } = status?;
    let id = status.header.as_ref().map_or(0, |header| header.member_id);
    let is_current = confirmed.is_ok();
    let members = confirmed.or(known).map(|list| list.into_inner().members).unwrap_or_default();
    Ok(Answer { id, status, overview, slow, damage, free_bytes, wanted_free_bytes, members, is_current })
}

impl Answers {
    fn all(&self) -> impl Iterator<Item = &Answer> {
        self.0.iter().flat_map(|(_, answer)| answer)
    }

    fn of(&self, id: u64) -> Option<&Answer> {
        self.all().find(|answer| answer.id == id)
    }

    fn error(&self, url: &String) -> Option<String> {
        let (_, outcome) = self.0.iter().find(|(asked, _)| asked == url)?;
        outcome.as_ref().err().map(|error| format!("{error:#}"))
    }

    fn describe(&self, listed: &etcd::Member) -> Member {
        let current = self.all().filter(|answer| answer.is_current);
        let leader_id =
            current.max_by_key(|answer| answer.status.raft_term).map(|answer| answer.status.leader);
        let (own, leader) = (self.of(listed.id), leader_id.and_then(|id| self.of(id)));
        let seen = leader
            .and_then(|leader| leader.overview.as_ref()?.members.iter().find(|seen| seen.id == listed.id));
        let url = listed.client_ur_ls.first();
        let health = match (own, url, seen.and_then(|seen| seen.is_heard)) {
            // A learner refuses linearizable reads.
            (Some(own), ..) if own.is_current || listed.is_learner => Health::Up,
            (Some(_), ..) => Health::CutOff,
            (None, None, Some(true)) => Health::Up,
            (None, None, None) => Health::Unknown,
            (None, ..) => Health::Down,
        };
        let kinds = [
            (listed.is_learner, Kind::Learner),
            (witness::is_witness(&listed.name, &listed.client_ur_ls), Kind::Witness),
            (leader_id == Some(listed.id), Kind::Leader),
        ];
        let unapplied = leader
            .zip(own)
            .map(|(leader, own)| leader.status.raft_index.saturating_sub(own.status.raft_applied_index));
        let id = format!("{:x}", listed.id);
        Member {
            name: if listed.name.is_empty() { &id } else { listed.name.trim_end_matches("/witness") }
                .to_owned(),
            id,
            url: url.cloned(),
            peer_urls: listed.peer_ur_ls.clone(),
            kind: kinds.into_iter().find_map(|(fits, kind)| fits.then_some(kind)).unwrap_or_default(),
            health,
            error: url.and_then(|url| self.error(url)),
            lag_entries: seen.and_then(|seen| seen.lag_entries).max(unapplied),
            slow: own.map(|own| own.slow.clone()).unwrap_or_default(),
            damage: own.and_then(|own| own.damage.clone()),
            free_bytes: own.and_then(|own| own.free_bytes),
            wanted_free_bytes: own.and_then(|own| own.wanted_free_bytes),
            size_bytes: own.map_or(0, |own| own.status.db_size),
            quota_bytes: own.map_or(0, |own| own.status.db_size_quota),
        }
    }
}
