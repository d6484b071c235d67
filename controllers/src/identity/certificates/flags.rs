//! `--cluster-signing-…`: one authority for all four signers, or one for each. An empty file name means no file.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::flags::period;
use balsa_controller_runtime::reconcile::world::settings::{Files, Signing};

use super::authority::Authority;
use super::{APISERVER_CLIENT, KUBELET_CLIENT, KUBELET_SERVING, LEGACY_UNKNOWN};

#[derive(clap::Args, Clone, Debug)]
pub struct SigningFlags {
    /// Maximum lifetime of a certificate issued for a CertificateSigningRequest
    #[arg(long, default_value = "8760h", value_parser = period)]
    cluster_signing_duration: Duration,
    /// CA certificate (PEM) for all four built-in signers; cannot be combined with the per-signer flags
    #[arg(long, default_value = "")]
    cluster_signing_cert_file: String,
    /// Private key for --cluster-signing-cert-file
    #[arg(long, default_value = "")]
    cluster_signing_key_file: String,
    /// CA certificate (PEM) for the signer kubernetes.io/kubelet-serving
    #[arg(long, default_value = "")]
    cluster_signing_kubelet_serving_cert_file: String,
    /// Private key for --cluster-signing-kubelet-serving-cert-file
    #[arg(long, default_value = "")]
    cluster_signing_kubelet_serving_key_file: String,
    /// CA certificate (PEM) for the signer kubernetes.io/kube-apiserver-client-kubelet
    #[arg(long, default_value = "")]
    cluster_signing_kubelet_client_cert_file: String,
    /// Private key for --cluster-signing-kubelet-client-cert-file
    #[arg(long, default_value = "")]
    cluster_signing_kubelet_client_key_file: String,
    /// CA certificate (PEM) for the signer kubernetes.io/kube-apiserver-client
    #[arg(long, default_value = "")]
    cluster_signing_kube_apiserver_client_cert_file: String,
    /// Private key for --cluster-signing-kube-apiserver-client-cert-file
    #[arg(long, default_value = "")]
    cluster_signing_kube_apiserver_client_key_file: String,
    /// CA certificate (PEM) for the signer kubernetes.io/legacy-unknown
    #[arg(long, default_value = "")]
    cluster_signing_legacy_unknown_cert_file: String,
    /// Private key for --cluster-signing-legacy-unknown-cert-file
    #[arg(long, default_value = "")]
    cluster_signing_legacy_unknown_key_file: String,
}

impl SigningFlags {
    pub fn settings(&self) -> Result<Signing, Error> {
        let wrong = |problem: &str| Error::flag("cluster-signing-*", problem);
        let shared = files(&self.cluster_signing_cert_file, &self.cluster_signing_key_file);
        let mut authorities = BTreeMap::new();
        for (signer, cert, key) in [
            (
                KUBELET_SERVING,
                &self.cluster_signing_kubelet_serving_cert_file,
                &self.cluster_signing_kubelet_serving_key_file,
            ),
            (
                KUBELET_CLIENT,
                &self.cluster_signing_kubelet_client_cert_file,
                &self.cluster_signing_kubelet_client_key_file,
            ),
            (
                APISERVER_CLIENT,
                &self.cluster_signing_kube_apiserver_client_cert_file,
                &self.cluster_signing_kube_apiserver_client_key_file,
            ),
            (
                LEGACY_UNKNOWN,
                &self.cluster_signing_legacy_unknown_cert_file,
                &self.cluster_signing_legacy_unknown_key_file,
            ),
        ] {
            let files = match (files(cert, key), shared.clone()) {
                (None, None) => continue,
                (Some(_), Some(_)) => {
                    return Err(wrong("give the files for all signers or those for single ones, not both"));
                }
                (Some(files), None) | (None, Some(files)) => files,
            };
            if files.cert.is_empty() || files.key.is_empty() {
                return Err(wrong(&format!("{signer} needs a certificate file and a key file")));
            }
            Authority::load(&files).map_err(|problem| wrong(&problem))?;
            authorities.insert(signer, files);
        }
        Ok(Signing { authorities, longest: self.cluster_signing_duration })
    }
}

fn files(cert: &str, key: &str) -> Option<Files> {
    (!cert.is_empty() || !key.is_empty()).then(|| Files { cert: cert.to_owned(), key: key.to_owned() })
}
