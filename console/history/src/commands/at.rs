//! Makes the kubeconfigs of `balsa at`, whose server URL ends in `/at/MOMENT`.

use std::path::Path;

use anyhow::{Context, Result};
use balsa_machinery::history::{ChangeList, Keep, PolicyStatus};
use futures::future::LocalBoxFuture;
use http::Method;
use serde_json::Value;

use crate::cluster::{Cluster, ClusterFlags, changes_path, policy_path, unless};
use crate::moment::{Moment, span};
use crate::resources::text;

/// Fails if the cluster does not have that moment. The text may hold credentials.
pub fn past_kubeconfig(flags: &ClusterFlags, moment: Moment) -> LocalBoxFuture<'_, Result<String>> {
    Box::pin(async move {
        let cluster = flags.connect().await?;
        let probe = changes_path(&cluster.namespace, &span(Some(moment), Some(moment)));
        // The command may ask about another namespace. Without an archive the probe gets 400, but recent revisions are served.
        let tolerated: &[u16] = if matches!(moment, Moment::Revision(_)) { &[400, 403] } else { &[403] };
        unless(tolerated, cluster.get::<ChangeList>(&probe).await)?;
        rewritten(cluster, moment)
    })
}

/// Shows a sandbox as it is now, read-only. It makes the sandbox keep all resources, Secrets too.
pub fn frozen_kubeconfig(sandbox: &Path) -> LocalBoxFuture<'_, Result<String>> {
    Box::pin(async move {
        let cluster = ClusterFlags { kubeconfig: Some(sandbox.to_owned()), ..ClusterFlags::default() }
            .connect()
            .await?;
        let mut policy = cluster.get::<PolicyStatus>(&policy_path()).await?.policy;
        policy.keep.values_mut().for_each(|keep| *keep = Keep::Versions);
        cluster.send::<Value>(Method::PATCH, &policy_path(), Some(&serde_json::to_value(policy)?)).await?;
        let list: Value = cluster.get("/api/v1/namespaces?limit=1").await?;
        rewritten(cluster, Moment::Revision(text(&list["metadata"]["resourceVersion"]).parse()?))
    })
}

fn rewritten(Cluster { mut kubeconfig, .. }: Cluster, moment: Moment) -> Result<String> {
    let cluster = kubeconfig
        .clusters
        .first_mut()
        .and_then(|named| named.cluster.as_mut())
        .context("the context has no cluster")?;
    let server = cluster.server.take().unwrap_or_default();
    cluster.server = Some(format!("{}/at/{moment}", server.trim_end_matches('/')));
    // The new file is in another directory.
    let users = kubeconfig.auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut());
    let files =
        users.flat_map(|user| [&mut user.client_certificate, &mut user.client_key, &mut user.token_file]);
    for file in files.chain([&mut cluster.certificate_authority]).flatten() {
        *file = std::path::absolute(&*file)?.display().to_string();
    }
    Ok(serde_json::to_string(&kubeconfig)?)
}
