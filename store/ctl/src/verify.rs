//! `verify` checks that the members agree on hashes, revisions and Raft positions.

use std::collections::BTreeSet;

mod scrub;

use balsa_wire::etcd::etcdserverpb as pb;

use super::endpoint::{each, hash_kv_of, status_of};
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::{connect, display, say};

/// Entries that a member may be behind the leader and still count as following: what etcd lets a server lag before it
/// refuses requests.
const MAX_LAG: u64 = 5_000;
/// A compaction between two questions makes hashes incomparable; asking again helps.
const ATTEMPTS: usize = 5;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Contact every member of the cluster instead of only --endpoints. The scrub always covers all members
    #[arg(long)]
    cluster: bool,
}

/// What one member says.
struct Member {
    endpoint: String,
    status: pb::StatusResponse,
    hash: Option<pb::HashKvResponse>,
}

/// A reason why `verify` fails, the gravest first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Differs(String),
    /// A member or a part of its data could not be compared, which proves no difference.
    Unknown(String),
    /// It stays raised until it is disarmed, also when the members agree again.
    Alarm(String),
}

impl Finding {
    fn text(&self) -> &str {
        let (Finding::Differs(text) | Finding::Unknown(text) | Finding::Alarm(text)) = self;
        text
    }

    fn line(&self) -> String {
        match self {
            Finding::Differs(text) => format!("DIFFER: {text}\n"),
            Finding::Unknown(text) => format!("UNKNOWN: {text}\n"),
            Finding::Alarm(text) => format!("ALARM: {text}\n"),
        }
    }
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let format = flags.format();
    if !matches!(format, Format::Simple | Format::Json | Format::Table) {
        return Err(Failure::new(BAD_FEATURE, "verify is printed as simple, table or json"));
    }
    let endpoints = if args.cluster { client_urls(flags).await? } else { flags.endpoints.clone() };
    let mut findings = Vec::new();
    let mut members = Vec::new();
    for (endpoint, answer) in each(&endpoints, |endpoint| status_of(flags, endpoint)).await {
        match answer {
            Ok(status) => members.push(Member { endpoint, status, hash: None }),
            Err(failure) if is_learner(&failure) => {
                eprintln!("{endpoint} is a learner, so only the scrub compares it")
            }
            Err(failure) => {
                findings.push(Finding::Unknown(format!("{endpoint} does not answer: {}", failure.text)))
            }
        }
    }
    let is_denial =
        |finding: &Finding| finding.text().ends_with(&balsa_store::Error::PermissionDenied.to_string());
    if members.is_empty() && !findings.iter().any(is_denial) {
        return Err(Failure::error(format!("nothing was compared: {}", texts(&findings).join("; "))));
    }
    hash(flags, &mut members, &mut findings).await;
    if findings.iter().any(is_denial) {
        return Err(Failure::error("verify needs the role root"));
    }
    let leaderless = members.iter().filter(|member| member.status.leader == 0);
    findings
        .extend(leaderless.map(|member| Finding::Unknown(format!("{} knows no leader", member.endpoint))));
    findings.extend(judge(&members).into_iter().map(Finding::Differs));
    findings.extend(alarms(&members));
    findings.extend(scrub_through_one_of(flags, &members).await);
    let text = match format {
        Format::Json => json(&members, &findings),
        _ => table(&members) + &findings.iter().map(Finding::line).collect::<String>(),
    };
    say(text)?;
    if let Some(gravest) = findings.iter().min() {
        return Err(Failure::error(match gravest {
            Finding::Differs(_) => "the members do not agree",
            Finding::Unknown(_) => "not all members could be compared",
            Finding::Alarm(_) => {
                "the members agree, but an alarm is raised: once its cause is gone, run `alarm disarm`"
            }
        }));
    }
    if format != Format::Json {
        let hashed = members.iter().filter(|member| member.hash.is_some());
        let ids = hashed.map(|member| member.status.header.map(|header| header.member_id));
        say(match BTreeSet::from_iter(ids).len() {
            0 | 1 => "no difference was found\n".to_owned(),
            count => format!("the {count} members agree\n"),
        })?;
    }
    Ok(())
}

/// Takes one member's own list, which it can give without a quorum.
async fn client_urls(flags: &Flags) -> Result<Vec<String>, Failure> {
    let listed = connect::members_from_quickest(flags)
        .await
        .map_err(|failure| failure.within(|text| format!("no endpoint lists the members: {text}")))?;
    Ok(listed.members.into_iter().flat_map(|member| member.client_ur_ls).collect())
}

async fn scrub_through_one_of(flags: &Flags, members: &[Member]) -> Vec<Finding> {
    let mut cause = "no member knows a leader: a majority must run and reach each other".to_owned();
    for member in members.iter().filter(|member| member.status.leader != 0) {
        match scrub::findings(flags, &member.endpoint).await {
            Ok(findings) => return findings,
            Err(failure) if is_learner(&failure) => {
                cause = "only learners answer: give the endpoint of a voting member".to_owned();
            }
            Err(failure) => return vec![Finding::Unknown(format!("the scrub failed: {}", failure.text))],
        }
    }
    vec![Finding::Unknown(format!("nothing was scrubbed, because {cause}"))]
}

/// A status lists the whole cluster's alarms as errors, beside a missing leader.
fn alarms(members: &[Member]) -> impl Iterator<Item = Finding> {
    let errors = BTreeSet::from_iter(members.iter().flat_map(|member| &member.status.errors));
    let alarms = errors.into_iter().filter(|error| *error != balsa_store::Error::NoLeader.text());
    alarms.cloned().map(Finding::Alarm)
}

/// Hashes of all members at the greatest revision that all of them have, if they can be compared.
async fn hash(flags: &Flags, members: &mut [Member], findings: &mut Vec<Finding>) {
    for attempt in 1..=ATTEMPTS {
        let Some(revision) = members.iter().map(|member| revision(&member.status)).min() else { return };
        let endpoints: Vec<String> = members.iter().map(|member| member.endpoint.clone()).collect();
        let answers = each(&endpoints, |endpoint| hash_kv_of(flags, endpoint, revision)).await;
        let mut failed = Vec::new();
        for (member, (endpoint, answer)) in members.iter_mut().zip(answers) {
            member.hash = None;
            match answer {
                Ok(hash) => member.hash = Some(hash),
                Err(failure) if is_learner(&failure) => {}
                Err(failure) => {
                    failed.push(format!("{endpoint} gives no hash at revision {revision}: {}", failure.text))
                }
            }
        }
        let compacted: Vec<i64> =
            members.iter().flat_map(|m| &m.hash).map(|hash| hash.compact_revision).collect();
        let comparable = compacted.windows(2).all(|pair| pair[0] == pair[1]);
        if (failed.is_empty() && comparable) || attempt == ATTEMPTS {
            if !comparable {
                failed.push(format!("the members are compacted at different revisions: {compacted:?}"));
            }
            findings.extend(failed.into_iter().map(Finding::Unknown));
            return;
        }
        // The next attempt needs a newer revision, because a compaction may have passed this one.
        for member in members.iter_mut() {
            if let Ok(status) = status_of(flags, &member.endpoint).await {
                member.status = status;
            }
        }
    }
}

fn texts(findings: &[Finding]) -> Vec<&str> {
    findings.iter().map(Finding::text).collect()
}

fn is_learner(failure: &Failure) -> bool {
    failure.text.ends_with(&balsa_store::Error::NotSupportedForLearner.to_string())
}

fn revision(status: &pb::StatusResponse) -> i64 {
    status.header.as_ref().map_or(0, |header| header.revision)
}

/// What does not fit together; empty if all does.
fn judge(members: &[Member]) -> Vec<String> {
    let mut findings = Vec::new();
    let mut same = |what: &str, of: &dyn Fn(&Member) -> Option<String>| {
        let values = BTreeSet::from_iter(members.iter().filter_map(of));
        if values.len() > 1 {
            findings.push(format!("{what}: {}", Vec::from_iter(values).join(" and ")));
        }
    };
    same("cluster ids", &|member| Some(format!("{:x}", member.status.header?.cluster_id)));
    same("leaders", &|Member { status, .. }| (status.leader != 0).then(|| format!("{:x}", status.leader)));
    same("raft terms", &|Member { status, .. }| (status.leader != 0).then(|| status.raft_term.to_string()));
    // A hash covers the versions since the member's last compaction.
    for compacted in
        BTreeSet::from_iter(members.iter().filter_map(|member| Some(member.hash?.compact_revision)))
    {
        same("hashes at one revision", &|member| {
            member.hash.filter(|hash| hash.compact_revision == compacted).map(|hash| hash.hash.to_string())
        });
    }
    let newest = members.iter().map(|member| member.status.raft_applied_index).max().unwrap_or(0);
    for Member { endpoint, status, .. } in members {
        let lag = newest - status.raft_applied_index;
        if lag > MAX_LAG {
            findings.push(format!("{endpoint} is {lag} entries behind"));
        }
    }
    findings
}

fn table(members: &[Member]) -> String {
    let head = [
        "ENDPOINT",
        "ID",
        "REVISION",
        "HASH",
        "AT REVISION",
        "COMPACTED",
        "RAFT TERM",
        "RAFT APPLIED",
        "LEADER",
    ];
    let row = |Member { endpoint, status, hash }: &Member| {
        let of = |value: Option<String>| value.unwrap_or_else(|| "-".into());
        vec![
            endpoint.clone(),
            format!("{:x}", status.header.map_or(0, |header| header.member_id)),
            revision(status).to_string(),
            of(hash.map(|hash| hash.hash.to_string())),
            of(hash.map(|hash| hash.hash_revision.to_string())),
            of(hash.map(|hash| hash.compact_revision.to_string())),
            status.raft_term.to_string(),
            status.raft_applied_index.to_string(),
            format!("{:x}", status.leader),
        ]
    };
    display::table::draw(&head, members.iter().map(row).collect())
}

fn json(members: &[Member], findings: &[Finding]) -> String {
    let row = |Member { endpoint, status, hash }: &Member| {
        serde_json::json!({
            "endpoint": endpoint,
            "member_id": status.header.map_or(0, |header| header.member_id),
            "revision": revision(status),
            "hash": hash.map(|hash| hash.hash),
            "hash_revision": hash.map(|hash| hash.hash_revision),
            "compact_revision": hash.map(|hash| hash.compact_revision),
            "raft_term": status.raft_term,
            "raft_applied_index": status.raft_applied_index,
            "leader": status.leader,
        })
    };
    let rows: Vec<_> = members.iter().map(row).collect();
    let agree = findings.iter().all(|finding| matches!(finding, Finding::Alarm(_)));
    serde_json::json!({ "agree": agree, "findings": texts(findings), "members": rows }).to_string() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(endpoint: &str, term: u64, applied: u64, hash: u32) -> Member {
        let header = Some(pb::ResponseHeader { cluster_id: 1, ..Default::default() });
        Member {
            endpoint: endpoint.into(),
            status: pb::StatusResponse {
                header,
                leader: 7,
                raft_term: term,
                raft_applied_index: applied,
                ..Default::default()
            },
            hash: Some(pb::HashKvResponse { hash, ..Default::default() }),
        }
    }

    #[test]
    fn neither_an_alarm_nor_a_missed_compaction_is_a_difference() {
        let mut members = [member("a", 2, 10, 5), member("b", 2, 10, 6)];
        members[0].hash.as_mut().unwrap().compact_revision = 4;
        members.iter_mut().for_each(|member| member.status.errors = vec!["alarm:NOSPACE".into()]);
        assert_eq!(judge(&members), [""; 0]);
        assert_eq!(Vec::from_iter(alarms(&members)), [Finding::Alarm("alarm:NOSPACE".into())]);
    }

    #[test]
    fn only_what_differs_is_found() {
        assert!(judge(&[member("a", 2, 10, 5), member("b", 2, 12, 5)]).is_empty());
        let found = judge(&[member("a", 2, 10, 5), member("b", 3, 9_000, 6)]);
        assert_eq!(
            found,
            ["raft terms: 2 and 3", "hashes at one revision: 5 and 6", "a is 8990 entries behind"]
        );
    }
}
