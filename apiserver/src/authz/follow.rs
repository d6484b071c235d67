//! Reads `--authorization-config` again when it changes; what is wrong with a new one leaves the old in force.

use std::path::Path;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::chain::Step;
use super::flags::ConfigFile;
use super::{Authorizer, config};
use crate::egress::Egress;

impl Authorizer {
    /// Ends with the server.
    pub(crate) async fn follow_file(self, file: ConfigFile, egress: Egress, shutdown: CancellationToken) {
        let ConfigFile { path, mut changes } = file;
        while changes.changed(&shutdown).await.is_some() {
            match self.reload(&path, &egress) {
                Ok(()) => {
                    tracing::info!(path = %path.display(), "a changed authorization configuration is in force");
                }
                Err(errors) => {
                    let errors = errors.join("; ");
                    tracing::error!(path = %path.display(), errors, "a changed authorization configuration is not used");
                }
            }
        }
    }

    fn reload(&self, path: &Path, egress: &Egress) -> Result<(), Vec<String>> {
        let new = config::read(path, egress)?;
        let missing = missing_types(&self.chain.load(), &new);
        if !missing.is_empty() {
            // A typing error must not open or close the whole cluster.
            return Err(vec![format!("missing required types: [{}]", missing.join(" "))]);
        }
        self.chain.store(Arc::new(new));
        Ok(())
    }
}

/// Only webhooks may go while the server runs.
fn missing_types(old: &[Step], new: &[Step]) -> Vec<&'static str> {
    let types = |chain: &[Step]| chain.iter().filter_map(Step::type_in_process).collect::<Vec<_>>();
    let kept = types(new);
    types(old).into_iter().filter(|name| !kept.contains(name)).collect()
}
