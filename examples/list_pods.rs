//! Prints the pods of all namespaces, with Balsa's client (docs/reference/rust-api.md).

use anyhow::{Context, Result};
use balsa_client::{Client, ClientConfig, ListOptions, ObjectKey};
use k8s_openapi::api::core::v1::Pod;

#[tokio::main]
async fn main() -> Result<()> {
    let kubeconfig = std::env::args().nth(1).context("usage: list_pods KUBECONFIG")?;
    let client = Client::new(ClientConfig::from_kubeconfig(kubeconfig.as_ref(), "list-pods")?)?;
    for pod in client.list::<Pod>("", &ListOptions::default()).await?.items {
        println!("{}", ObjectKey::of(&pod));
    }
    Ok(())
}
