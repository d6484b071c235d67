//! Returns to the control plane endpoint once it answers with the epoch of the restored cluster.
//!
//! Until then, kubeconfigs, join commands and `cluster-info` name the machines themselves. The question changes nothing
//! on the server that answers it.

use std::time::Duration;

use anyhow::Result;
use balsa_base::backoff::Backoff;

use super::fence::ask;
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::{State, certificates};
use crate::host::layout::Layout;

const PAUSE: Backoff = Backoff { first: Duration::from_millis(500), longest: Duration::from_secs(5) };
/// A balancer may have old and new servers behind it, so this many connections in a row must reach new ones.
const ANSWERS: usize = 8;

pub async fn run(mut context: DutyContext) -> Result<()> {
    loop {
        let mut pause = PAUSE.first;
        while !confirm(&context.settings.layout).await.unwrap_or(false) {
            tokio::time::sleep(pause).await;
            pause = PAUSE.after(pause);
        }
        // A worker can learn of a restore from its view.
        if context.view.changed().await.is_err() {
            return Ok(());
        }
    }
}

/// Returns whether nothing is left to confirm.
async fn confirm(layout: &Layout) -> Result<bool> {
    let state = State::load(layout)?;
    let (Some(url), epoch) = (state.unconfirmed_endpoint(), state.cluster.epoch) else { return Ok(true) };
    for _ in 0..ANSWERS {
        let answer = ask(layout, &url).await?;
        if answer.id != state.cluster.id || answer.epoch != epoch {
            return Ok(false);
        }
    }
    State::change(layout, |state| state.confirmed_endpoint = Some((url.clone(), epoch)))?;
    certificates::write_kubeconfigs(layout)?;
    println!("the endpoint {url} leads to the restored cluster, and is used again");
    Ok(true)
}
