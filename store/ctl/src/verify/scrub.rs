//! Has all members of a Balsa store scrub their data, and compares the results. Unlike HashKV, that covers leases, users and the archive.

use std::time::Duration;

use balsa_store::protocol::admin_client::AdminClient;
use balsa_store::protocol::scrub_result::Outcome;
use balsa_store::protocol::scrub_results::Member;
use balsa_store::protocol::{Digest, StartScrubRequest};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use super::Finding;
use crate::connect;
use crate::failure::Failure;
use crate::flags::Flags;

const POLL: Duration = Duration::from_millis(100);
/// A member may take this many times as long as the quickest, plus `--command-timeout`.
const SLOWEST_FACTOR: u32 = 10;
const TOO_OLD: &str = "a scrub needs cluster version";

/// Returns what is wrong. It says on stderr if the cluster cannot scrub.
pub(super) async fn findings(flags: &Flags, endpoint: &str) -> Result<Vec<Finding>, Failure> {
    let mut client = AdminClient::new(connect::one(flags, endpoint).await?);
    let began = Instant::now();
    let started = timeout(flags.command_timeout, client.start_scrub(StartScrubRequest {})).await;
    let position = match started.map_err(|_| Failure::deadline())? {
        Ok(position) => position.into_inner(),
        Err(status) if status.code() == Code::Unimplemented || status.message().starts_with(TOO_OLD) => {
            eprintln!(
                "only keys are compared: leases, users and the archive need a Balsa store of cluster version 3"
            );
            return Ok(Vec::new());
        }
        Err(status) => return Err(status.into()),
    };
    let mut members = connect::ask(flags, client.get_scrubs(position)).await?.members;
    let mut deadline = None;
    while members.iter().any(is_pending) && deadline.is_none_or(|deadline| Instant::now() < deadline) {
        sleep(POLL).await;
        // A damaged member leaves soon after its result, so the first one is kept.
        let news = connect::ask(flags, client.get_scrubs(position)).await?.members;
        for member in members.iter_mut().filter(|member| is_pending(member)) {
            member.result = news.iter().find(|new| new.id == member.id).and_then(|new| new.result.clone());
        }
        if members.iter().any(|member| outcome(member).is_some() && !is_pending(member)) {
            deadline.get_or_insert(Instant::now() + began.elapsed() * SLOWEST_FACTOR + flags.command_timeout);
        }
    }
    Ok(judge(&members))
}

fn outcome(member: &Member) -> Option<&Outcome> {
    member.result.as_ref()?.outcome.as_ref()
}

fn is_pending(member: &Member) -> bool {
    matches!(outcome(member), Some(Outcome::Pending(_)))
}

fn digest(member: &Member) -> Option<&Digest> {
    if let Outcome::Digest(digest) = outcome(member)? { Some(digest) } else { None }
}

fn judge(members: &[Member]) -> Vec<Finding> {
    let name = |member: &Member| {
        if member.name.is_empty() { format!("{:x}", member.id) } else { member.name.clone() }
    };
    let sharing = |shared| members.iter().filter(move |member| digest(member) == Some(shared));
    let common = members.iter().filter_map(digest).max_by_key(|digest| sharing(*digest).count());
    let finding = |member: &Member| {
        let differs = |text: &str| Finding::Differs(format!("member {} {text}", name(member)));
        let unknown = |text: &str| Finding::Unknown(format!("member {} {text}", name(member)));
        Some(match outcome(member) {
            Some(Outcome::Digest(own)) => {
                let common = common.filter(|common| *common != own)?;
                let others: Vec<_> = sharing(common).map(name).collect();
                differs(&format!("has other {} than {}", own.differences(common), others.join(" and ")))
            }
            Some(Outcome::ReadError(error)) => differs(&format!("cannot read its data: {error}")),
            Some(Outcome::Pending(_)) => unknown("did not finish its scrub: try a longer --command-timeout"),
            None if member.result.is_none() => unknown("does not answer, so it was not scrubbed"),
            None => unknown("missed the scrub: try again"),
        })
    };
    members.iter().filter_map(finding).collect()
}
