//! Waits for Ctrl-C or SIGTERM.

use tokio::signal::unix::{SignalKind, signal};

use super::failure::Failure;

/// Catches the signals from the call on, so one that comes before the first poll is not lost. They no longer end the process.
pub fn asked_to_stop() -> impl Future<Output = ()> + Send {
    let signals = (signal(SignalKind::interrupt()), signal(SignalKind::terminate()));
    async {
        let (Ok(mut interrupt), Ok(mut terminate)) = signals else {
            // Without a handler a signal ends the process anyway.
            return std::future::pending().await;
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

/// The failure of a command that was stopped while it waited for its turn; etcdctl's text.
pub(crate) fn canceled() -> Failure {
    Failure::error("context canceled")
}
