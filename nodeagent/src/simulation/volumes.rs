//! Makes the requests with which a node prepares a pod's volumes and environment, and discards their content.

use std::sync::Arc;

use anyhow::Result;
use k8s_openapi::api::core::v1::{Pod, ServiceAccountTokenProjection};

use crate::api_link::{ApiLink, References};
use crate::pod::{facts, references};
use crate::volume::token::Tokens;

/// ConfigMaps and Secrets stay watched afterwards. A missing one does not hold the pod up.
pub async fn fetch(link: Arc<dyn ApiLink>, pod: &Pod) -> Result<()> {
    let mut named = References::default();
    references::collect(pod, &mut named);
    for key in &named.config_maps {
        link.try_config_map(key).await?;
    }
    for key in &named.secrets {
        link.try_secret(key).await?;
    }
    let tokens = Tokens::new(link);
    for (volume, token) in projected_tokens(pod) {
        tokens.get(pod, volume, token).await?;
    }
    Ok(())
}

fn projected_tokens(pod: &Pod) -> Vec<(&String, &ServiceAccountTokenProjection)> {
    let volumes = facts::spec(pod)
        .volumes
        .iter()
        .flatten()
        .filter_map(|volume| Some((&volume.name, volume.projected.as_ref()?.sources.as_ref()?)));
    volumes
        .flat_map(|(name, sources)| {
            sources.iter().filter_map(move |source| Some((name, source.service_account_token.as_ref()?)))
        })
        .collect()
}
