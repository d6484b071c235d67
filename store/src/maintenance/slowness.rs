//! Names this member's disk and its peers when they stay slow: in the log, in a metric, and to `balsa status`.

use std::fmt;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::context::MemberContext;
use crate::limits::{PEER_PROBE_INTERVAL, SLOW, SLOW_WARNING_INTERVAL};

pub struct Slow {
    /// A member's name, or `None` for this member's disk.
    pub peer: Option<String>,
    pub takes: Duration,
}

impl fmt::Display for Slow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.peer {
            Some(peer) => write!(f, "a round trip to {peer} takes {} ms", self.takes.as_millis()),
            None => write!(f, "a sync of its disk takes {} ms", self.takes.as_millis()),
        }
    }
}

pub fn find(context: &MemberContext) -> Vec<Slow> {
    let MemberContext { consensus, mvcc, .. } = context;
    let mut all = vec![Slow { peer: None, takes: consensus.sync_time() }];
    all.extend(mvcc.members().iter().filter_map(|member| {
        let takes = consensus.metrics().peers.known(member.member_id)?.recent_round_trips().shortest();
        let name =
            if member.name.is_empty() { format!("{:x}", member.member_id) } else { member.name.clone() };
        Some(Slow { peer: Some(name), takes })
    }));
    all.retain(|slow| slow.takes >= SLOW);
    all
}

pub async fn warn(context: MemberContext, shutdown: CancellationToken) {
    let mut warned: Vec<(Option<String>, Instant)> = Vec::new();
    while shutdown.run_until_cancelled(sleep(PEER_PROBE_INTERVAL)).await.is_some() {
        warned.retain(|(_, at)| at.elapsed() < SLOW_WARNING_INTERVAL);
        for slow in find(&context) {
            if !warned.iter().any(|(peer, _)| *peer == slow.peer) {
                tracing::warn!("a link or disk of this member is slow: {slow}");
                warned.push((slow.peer, Instant::now()));
            }
        }
    }
}
