//! Runs work that can block, such as file calls, off the async threads.

use tokio::task::JoinHandle;

/// The work runs to its end, also if the caller is dropped. Its panic becomes the caller's.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let span = tracing::Span::current();
    joined(balsa_base::task::spawn_blocking(move || span.in_scope(work))).await
}

pub async fn joined<T>(task: JoinHandle<T>) -> T {
    match task.await {
        Ok(value) => value,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and drops the caller too.
        Err(_) => std::future::pending().await,
    }
}
