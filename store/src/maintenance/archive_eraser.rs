//! Erases the archived values of a prefix after its rule has changed.

use std::sync::{Arc, Weak};

use balsa_wire::archive::Rule;
use tokio_util::sync::CancellationToken;

use super::archive_trimmer::Failure;
use crate::archive::{dropped, policy};
use crate::backend::Backend;
use crate::host;
use crate::limits::{ARCHIVE_TRIM_INTERVAL, COMPACTION_PAUSE};
use crate::mvcc::Mvcc;

/// The rules that were handled, each with its state. A snapshot brings another state.
type Done = Vec<(Weak<dyn Backend>, Rule)>;

pub(crate) async fn run(mvcc: Mvcc, shutdown: CancellationToken) {
    let mut policy = mvcc.watch_archive_policy();
    let mut done = Done::new();
    let work = async {
        while policy.wait_for(|policy| !policy.rules.is_empty()).await.is_ok() {
            let announced = policy.borrow_and_update().rules.clone();
            let pause = match erase(&mvcc, &mut done).await {
                // Apply announces a policy before it writes it.
                Ok(stored) if stored != announced => COMPACTION_PAUSE,
                Ok(_) => ARCHIVE_TRIM_INTERVAL,
                Err(error) => {
                    tracing::warn!(error, "dropped history was not erased; trying again later");
                    ARCHIVE_TRIM_INTERVAL
                }
            };
            // The sender lives as long as the state.
            let _ = policy.changed_within(pause).await;
        }
    };
    shutdown.run_until_cancelled(work).await;
}

/// Returns the rules that it found in the state.
async fn erase(mvcc: &Mvcc, done: &mut Done) -> Result<Vec<Rule>, Failure> {
    let backend = mvcc.version().backend.clone();
    let state = Arc::downgrade(&backend);
    let stored = host::spawn_blocking(move || backend.read(policy::load)).await??;
    done.retain(|(of, rule)| of.ptr_eq(&state) && stored.rules.contains(rule));
    for rule in &stored.rules {
        let has_past = rule.since.is_some_and(|since| since.revision > policy::horizon(&stored).revision);
        if has_past && !done.iter().any(|(_, handled)| handled == rule) {
            erase_prefix(&state, rule).await?;
            done.push((state.clone(), rule.clone()));
        }
    }
    Ok(stored.rules)
}

async fn erase_prefix(state: &Weak<dyn Backend>, rule: &Rule) -> Result<(), Failure> {
    let mut from = None;
    while let Some(backend) = state.upgrade() {
        let prefix = rule.prefix.clone();
        from = host::spawn_blocking(move || dropped::erase_page(&*backend, &prefix, from)).await??;
        if from.is_none() {
            break;
        }
        tokio::time::sleep(COMPACTION_PAUSE).await;
    }
    Ok(())
}
