//! How often the runtime is listed, with and without events, on a paused clock.

use std::sync::Arc;
use std::time::Duration;

use balsa_wire::cri::PodSandboxConfig;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::relist::Relist;
use crate::pod::label;
use crate::runtime::Runtime;
use crate::runtime::fake::Fake;

const SECOND: Duration = Duration::from_secs(1);

async fn settled() -> (Fake, watch::Receiver<u64>) {
    let runtime = Fake::default();
    runtime.offer_events(true);
    let (relist, changes) = Relist::new(Arc::new(runtime.clone()), mpsc::channel(1).0);
    tokio::spawn(relist.run(CancellationToken::new()));
    sleep(120 * SECOND).await;
    (runtime, changes)
}

async fn looks_in_two_minutes(runtime: &Fake) -> usize {
    let before = runtime.looks();
    sleep(120 * SECOND).await;
    runtime.looks() - before
}

#[tokio::test(start_paused = true)]
async fn a_runtime_is_polled_only_while_it_sends_no_events() {
    let (runtime, _) = settled().await;
    assert_eq!(looks_in_two_minutes(&runtime).await, 2);
    runtime.offer_events(false);
    assert!((100..150).contains(&looks_in_two_minutes(&runtime).await));
    runtime.offer_events(true);
    sleep(120 * SECOND).await;
    assert_eq!(looks_in_two_minutes(&runtime).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_the_lists_show_later_than_its_event_is_seen() {
    let (runtime, mut changes) = settled().await;
    runtime.send_event();
    sleep(SECOND).await;
    let labels = [(label::POD_UID.to_owned(), "u1".to_owned())].into();
    runtime.run_sandbox(PodSandboxConfig { labels, ..Default::default() }, "").await.unwrap();
    timeout(SECOND, changes.changed()).await.unwrap().unwrap();
}
