//! Sends many writes side by side, and waits for their effect.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::connection::{Access, Connection};

pub const CLIENTS: usize = 32;
pub const PATIENCE: Duration = Duration::from_secs(900);
const POLL_PAUSE: Duration = Duration::from_millis(100);

pub struct Write {
    method: &'static str,
    content_type: &'static str,
    path: String,
    body: String,
}

impl Write {
    pub fn create(path: impl Into<String>, object: &Value) -> Self {
        Self { method: "POST", content_type: "application/json", path: path.into(), body: object.to_string() }
    }

    pub fn patch(path: String, patch: &Value) -> Self {
        Self { method: "PATCH", content_type: "application/merge-patch+json", path, body: patch.to_string() }
    }

    pub async fn send(&self, connection: &mut Connection) -> Result<()> {
        let answer = connection.ask(self.method, &self.path, self.content_type, &self.body).await?;
        ensure!(
            answer.code < 300,
            "{} {}: {}",
            self.method,
            self.path,
            String::from_utf8_lossy(&answer.body)
        );
        Ok(())
    }
}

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
    let (mut connection, started) = (Connection::open(access).await?, Instant::now());
    loop {
        let answer = connection.get(path).await?;
        if is_wanted(&serde_json::from_slice(&answer).with_context(|| format!("read {path}"))?) {
            return Ok(());
        }
        ensure!(started.elapsed() < PATIENCE, "{path} is not as wanted after {PATIENCE:?}");
        tokio::time::sleep(POLL_PAUSE).await;
    }
}
