//! Calls token issuers and the webhooks that kubeconfig files name.
//!
//! Promised: every call ends within its time limit, reads at most as much as it is told to, and keeps its connection for the next.

mod answers;
mod https;
mod kubeconfig;
mod logins;
mod webhook;

pub use answers::Answers;
pub use balsa_base::causes::with_causes;
pub use https::{HttpsClient, Schemes, TlsError, roots};
pub use kubeconfig::KubeconfigError;
pub use logins::{Login, Logins};
pub use webhook::{CallError, RemoteWebhook};

/// The path of a server's URL as client-go sends it: without empty segments and dots. envtest's URLs have `//`.
pub(crate) fn clean_path(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    format!("/{}", segments.join("/"))
}
