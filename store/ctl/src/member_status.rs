//! `member status` shows the role, lag and version of each member, including witnesses.

use balsa_store::overview::{self, MemberOverview, Overview};
use serde::Serialize;

use super::endpoint::{each, maintenance};
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::{connect, display, say};

const HEAD: [&str; 8] = ["ID", "NAME", "ROLE", "HEARD", "LAG", "LEVEL", "HOLDS LEVEL", "ARCHIVE ON DISK"];

/// The answer of one member.
struct Answered {
    id: u64,
    leader: u64,
    overview: Overview,
    archive_bytes: Option<u64>,
}

#[derive(Serialize)]
struct Row<'a> {
    #[serde(flatten)]
    member: &'a MemberOverview,
    is_leader: bool,
    /// Known only of members that answered.
    holds_level: Option<bool>,
    archive_disk_bytes: Option<u64>,
}

pub async fn run(flags: &Flags) -> Result<(), Failure> {
    if !matches!(flags.format(), Format::Simple | Format::Json | Format::Table) {
        return Err(Failure::new(BAD_FEATURE, "member status is printed as simple, table or json"));
    }
    let members = connect::members_from_quickest(flags).await?.members;
    let mut endpoints = flags.endpoints.clone();
    endpoints.extend(members.into_iter().filter_map(|member| member.client_ur_ls.into_iter().next()));
    let answers = each(&endpoints, |endpoint| ask(flags, endpoint)).await;
    let failure = answers.iter().find_map(|(_, answer)| answer.as_ref().err());
    let answers: Vec<&Answered> = answers.iter().flat_map(|(_, answer)| answer).collect();
    let Some(best) = answers.iter().max_by_key(|answer| (answer.id == answer.leader, answer.leader != 0))
    else {
        return Err(Failure::error(failure.map_or("no endpoint is given", |failure| &failure.text)));
    };
    let answer_of = |id| answers.iter().find(|answer| answer.id == id);
    let Overview { cluster_level, members, .. } = &best.overview;
    let rows: Vec<Row<'_>> = members
        .iter()
        .map(|member| Row {
            member,
            is_leader: member.id == best.leader,
            holds_level: answer_of(member.id).map(|answer| answer.overview.holds_level),
            archive_disk_bytes: answer_of(member.id).and_then(|answer| answer.archive_bytes),
        })
        .collect();
    if flags.format() == Format::Json {
        return say(format!("{}\n", serde_json::json!({"cluster_level": cluster_level, "members": rows})));
    }
    let table = display::table::draw(&HEAD, rows.iter().map(|row| cells(row, *cluster_level)).collect());
    let leader = if best.leader == 0 { ", and has no leader" } else { "" };
    say(format!("{table}the cluster is at level {cluster_level}{leader}\n"))
}

/// Gives up after the dial timeout, so that a dead member does not keep the others' answers waiting.
async fn ask(flags: &Flags, endpoint: &str) -> Result<Answered, Failure> {
    let asked = async { Ok::<_, Failure>(overview::report(&mut maintenance(flags, endpoint).await?).await?) };
    let overview::Report { status, overview, archive_bytes, .. } =
        tokio::time::timeout(flags.dial_timeout, asked).await.map_err(|_| Failure::deadline())??;
    let overview = overview.ok_or_else(|| {
        Failure::error("an etcd or an older Balsa reports no levels: use `endpoint status --cluster`")
    })?;
    Ok(Answered {
        id: status.header.map_or(0, |header| header.member_id),
        leader: status.leader,
        overview,
        archive_bytes,
    })
}

fn cells(row: &Row<'_>, cluster_level: u32) -> Vec<String> {
    let Row { member, is_leader, holds_level, archive_disk_bytes } = *row;
    // A member publishes its name and its level together, once it has started.
    let has_started = !member.name.is_empty();
    let roles = [
        (member.is_witness, "witness"),
        (member.is_learner, "learner"),
        (is_leader, "leader"),
        (!has_started, "unstarted"),
    ];
    let roles: Vec<&str> = roles.into_iter().filter_map(|(has, role)| has.then_some(role)).collect();
    vec![
        format!("{:x}", member.id),
        member.name.clone(),
        if roles.is_empty() { "follower".to_owned() } else { roles.join(", ") },
        or_dash(member.is_heard),
        // A new leader does not know how far a silent member is.
        or_dash(member.lag_entries.filter(|_| member.is_heard == Some(true))),
        // One that joins with a hold publishes 0, before it has learnt the cluster's.
        or_dash(has_started.then_some(member.level.max(cluster_level))),
        or_dash(holds_level),
        or_dash(archive_disk_bytes.map(display::simple::human_size)),
    ]
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
