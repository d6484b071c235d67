//! Sends many writes side by side, and waits for their effect.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::connection::{Access, Connection, Write};

pub const CLIENTS: usize = 32;
/// The longest wait is for the deletion of 30,000 pods, which takes over ten minutes on two cores.
pub const PATIENCE: Duration = Duration::from_secs(1800);
const POLL_PAUSE: Duration = Duration::from_millis(100);

pub async fn send_all(access: &Access, writes: impl IntoIterator<Item = Write>) -> Result<()> {
    let writes = RefCell::new(writes.into_iter());
    let next = || writes.borrow_mut().next();
    let client = async |_| {
        let mut connection = Connection::open(access).await?;
        while let Some(write) = next() {
            write.send(&mut connection).await?;
        }
        Ok(())
    };
    futures::future::try_join_all((0..CLIENTS).map(client)).await.map(drop)
}

/// Reads `path` until its answer is as wanted.
pub async fn await_answer(access: &Access, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<()> {
    await_answer_every(POLL_PAUSE, access, path, is_wanted).await
}

pub async fn await_answer_every(
    pause: Duration,
    access: &Access,
    path: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<()> {
    let (mut connection, started) = (Connection::open(access).await?, Instant::now());
    while !is_wanted(&connection.get(path).await?) {
        ensure!(started.elapsed() < PATIENCE, "{path} is not as wanted after {PATIENCE:?}");
        tokio::time::sleep(pause).await;
    }
    Ok(())
}
