//! Discovers and registers CSI, DRA and device plugins through their sockets.

mod authority;
pub mod registry;
pub mod socket;
pub mod stock_path;
#[cfg(test)]
pub(crate) mod test_calls;

pub mod wire {
    tonic::include_proto!("pluginregistration");
}

use std::time::Duration;

use tonic::{Response, Status};

/// Waits for a plugin's answer to `call`. The error is a sentence for an event.
pub async fn answer<T>(
    call: &str,
    patience: Duration,
    sent: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, String> {
    let answered = tokio::time::timeout(patience, sent).await;
    answered
        .unwrap_or_else(|_| Err(Status::deadline_exceeded("the plugin did not answer")))
        .map(Response::into_inner)
        .map_err(|status| {
            format!("{call}: rpc error: code = {:?} desc = {}", status.code(), status.message())
        })
}
