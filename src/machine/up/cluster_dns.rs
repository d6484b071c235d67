//! The Service `kube-dns`: what shows the cluster DNS address to people, and keeps it from everybody else.
//!
//! Every node's agent answers on the address itself, so the Service selects no pods.

use std::net::IpAddr;

use anyhow::{Context, Result};
use balsa_client::shared_codecs::from_value;
use balsa_client::{Client, Error};
use k8s_openapi::api::core::v1::Service;
use serde_json::json;

/// Creates it where it is missing; one that is there already is left as it is.
pub async fn ensure(client: &Client, address: IpAddr) -> Result<()> {
    // A create would also pass the webhooks, whose pods may have yet to start.
    match client.get::<Service>("kube-system", "kube-dns").await {
        Err(error) if error.is_not_found() => {}
        found => return found.map(drop).context("read the Service kube-system/kube-dns"),
    }
    let outcome = client.create(&service(address)).await;
    match outcome {
        Ok(_) => Ok(()),
        Err(error) if error.is_already_exists() => Ok(()),
        // A cluster from before this Service may have given the address away: DNS on the nodes is not affected.
        Err(error) if error.is_invalid() => {
            tracing::warn!(%error, %address, "another Service has the cluster DNS address");
            Ok(())
        }
        Err(error) => Err::<(), Error>(error).context("create the Service kube-system/kube-dns"),
    }
}

fn service(address: IpAddr) -> Service {
    let object = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {
            "name": "kube-dns", "namespace": "kube-system",
            "labels": {
                "k8s-app": "kube-dns", "kubernetes.io/cluster-service": "true", "kubernetes.io/name": "CoreDNS",
            },
        },
        "spec": {
            "type": "ClusterIP", "clusterIP": address.to_string(),
            "ports": [
                { "name": "dns", "protocol": "UDP", "port": 53, "targetPort": 53 },
                { "name": "dns-tcp", "protocol": "TCP", "port": 53, "targetPort": 53 },
            ],
        },
    });
    from_value(object).expect("a Service written by hand has the fields of one")
}

#[cfg(test)]
mod tests {
    use balsa_client::{Client, ClientConfig, Credential};

    #[tokio::test]
    async fn a_service_that_cannot_be_read_is_not_taken_for_a_missing_one() {
        // A port that is bound and does not listen refuses connections.
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let server = format!("https://{}", closed.local_addr().unwrap());
        let ca = include_bytes!("../../../proto/base/tests/version_1/ca.crt").to_vec();
        let config = ClientConfig::new(&server, ca, Credential::Token("unused".into()), "test");
        let error = super::ensure(&Client::new(config).unwrap(), [10, 96, 0, 10].into()).await.unwrap_err();
        assert_eq!(error.to_string(), "read the Service kube-system/kube-dns");
    }

    #[test]
    fn the_service_is_one() {
        assert_eq!(
            super::service([10, 96, 0, 10].into()).spec.and_then(|spec| spec.cluster_ip).as_deref(),
            Some("10.96.0.10")
        );
    }
}
