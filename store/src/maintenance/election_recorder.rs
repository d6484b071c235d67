//! Adds each election that this member wins to the archive. A store without an archive proposes nothing.

use balsa_wire::archive::Election;
use tokio_util::sync::CancellationToken;

use crate::auth::Caller;
use crate::consensus::Leadership;
use crate::consensus::leader_stamp::unix_ms_now;
use crate::context::MemberContext;
use crate::protocol::command::Action;

pub async fn run(context: MemberContext, shutdown: CancellationToken) {
    let (mut leadership, mut policy) =
        (context.consensus.watch_leadership(), context.mvcc.watch_archive_policy());
    let work = async {
        let mut last = None;
        while leadership.wait_for(|now| now.is_leader && Some(now.term) != last).await.is_ok() {
            let Leadership { term, leader, is_leader: true } = *leadership.borrow() else { continue };
            let election = Election { term, leader: leader.unwrap_or(0), unix_ms: unix_ms_now() };
            last = Some(term);
            tokio::select! {
                biased;
                _ = leadership.wait_for(|now| now.term != term) => continue,
                _ = policy.wait_for(|policy| !policy.rules.is_empty()) => {}
            }
            // A leader that cannot commit this leaves a gap in the terms.
            if let Err(error) =
                context.consensus.propose_action(Caller::Server, Action::Elected(election)).await
            {
                tracing::debug!(%error, term, "the election was not archived");
            }
        }
    };
    shutdown.run_until_cancelled(work).await;
}
