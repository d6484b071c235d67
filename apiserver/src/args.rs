//! Defines the command-line flags, under kube-apiserver's names.

use std::net::IpAddr;
use std::path::PathBuf;

use balsa_base::flags::kubernetes::{LogFlags, ServingFlags, gates};
use balsa_base::flags::value;

use crate::admission::TolerationSeconds;
use crate::aggregation::AggregationArgs;
use crate::audit::AuditArgs;
use crate::authn::AuthnArgs;
use crate::authz::AuthzArgs;
use crate::encryption::EncryptionArgs;
use crate::flags::{Refused, runtime_config};
use crate::flowcontrol::FlowControlArgs;
use crate::timing::Timing;
use crate::trace::TracingArgs;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    // Must come first: it inspects all given flags, and clap removes each one as it reads it.
    #[command(flatten)]
    pub refused: Refused,
    #[command(flatten)]
    pub log: LogFlags,
    /// Kubernetes feature gates, as comma-separated NAME=true|false pairs
    #[arg(long, default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,
    /// Alpha and beta APIs to serve: GROUP/VERSION[/RESOURCE]=true|false, api/alpha, api/beta or api/all, comma separated
    #[arg(long, value_delimiter = ',', value_parser = runtime_config::parse)]
    pub runtime_config: Vec<runtime_config::Setting>,
    /// Comma-separated URLs of the etcd or Balsa store members
    #[arg(long, value_delimiter = ',', default_value = "http://127.0.0.1:2379")]
    pub etcd_servers: Vec<String>,
    /// CA file used to verify etcd's serving certificates
    #[arg(long)]
    pub etcd_cafile: Option<PathBuf>,
    /// Client certificate file for connections to etcd
    #[arg(long, requires = "etcd_keyfile")]
    pub etcd_certfile: Option<PathBuf>,
    /// Private key file for --etcd-certfile
    #[arg(long, requires = "etcd_certfile")]
    pub etcd_keyfile: Option<PathBuf>,
    /// Prefix of all keys in etcd
    #[arg(long, default_value = "/registry")]
    pub etcd_prefix: String,
    /// IP address to listen on
    #[arg(long, default_value = "0.0.0.0")]
    pub bind_address: IpAddr,
    /// IP address at which the rest of the cluster reaches this server. Detected if unset
    #[arg(long)]
    pub advertise_address: Option<IpAddr>,
    /// HOST[:PORT] in the published URL of the service account keys (JWKS). Defaults to --advertise-address
    #[arg(long)]
    pub external_hostname: Option<http::uri::Authority>,
    /// "lease" lists the running API servers as endpoints of the kubernetes Service; "none" leaves its endpoints unmanaged
    #[arg(long, default_value = "lease", value_parser = ["lease", "none"])]
    pub endpoint_reconciler_type: String,
    /// Port to serve HTTPS on
    #[arg(long, default_value_t = 6443)]
    pub secure_port: u16,
    /// Directory for the certificates and keys that are generated when no files are given
    #[arg(long, default_value = "/var/run/kubernetes")]
    pub cert_dir: PathBuf,
    /// Serving certificate file. Generated in --cert-dir if unset
    #[arg(long, requires = "tls_private_key_file")]
    pub tls_cert_file: Option<PathBuf>,
    /// Private key file for --tls-cert-file
    #[arg(long, requires = "tls_cert_file")]
    pub tls_private_key_file: Option<PathBuf>,
    #[command(flatten)]
    pub port: ServingFlags,
    #[command(flatten)]
    pub timing: Timing,
    #[command(flatten)]
    pub authentication: AuthnArgs,
    #[command(flatten)]
    pub authorization: AuthzArgs,
    /// Admission plugins to turn on besides the default ones, comma separated
    #[arg(long, value_delimiter = ',')]
    pub enable_admission_plugins: Vec<String>,
    /// Default admission plugins to turn off, comma separated
    #[arg(long, value_delimiter = ',')]
    pub disable_admission_plugins: Vec<String>,
    /// AdmissionConfiguration file with PodSecurity and ResourceQuota settings and webhook credentials
    #[arg(long)]
    pub admission_control_config_file: Option<PathBuf>,
    /// Seconds before a pod is evicted from a NotReady node, unless the pod has its own toleration
    #[arg(long, default_value_t = TolerationSeconds::default().not_ready)]
    pub default_not_ready_toleration_seconds: i64,
    /// Seconds before a pod is evicted from an unreachable node, unless the pod has its own toleration
    #[arg(long, default_value_t = TolerationSeconds::default().unreachable)]
    pub default_unreachable_toleration_seconds: i64,
    /// Accept pods with privileged containers
    #[arg(long, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub allow_privileged: bool,
    #[command(flatten)]
    pub flow_control: FlowControlArgs,
    #[command(flatten)]
    pub tracing: TracingArgs,
    /// CIDR for Service cluster IPs. For dual-stack, give two separated by a comma; the first sets the default IP family
    #[arg(long, default_value = "10.96.0.0/16")]
    pub service_cluster_ip_range: String,
    /// Ports available to NodePort Services, as FIRST-LAST (inclusive)
    #[arg(long, default_value = "30000-32767")]
    pub service_node_port_range: String,
    /// CA file used to verify kubelet serving certificates. Defaults to --client-ca-file
    #[arg(long)]
    pub kubelet_certificate_authority: Option<PathBuf>,
    /// Client certificate file for connections to kubelets. Issued by the CA in --cert-dir if unset
    #[arg(long, requires = "kubelet_client_key")]
    pub kubelet_client_certificate: Option<PathBuf>,
    /// Private key file for --kubelet-client-certificate
    #[arg(long, requires = "kubelet_client_certificate")]
    pub kubelet_client_key: Option<PathBuf>,
    /// Node address types used to reach a kubelet, most preferred first
    #[arg(long, value_delimiter = ',', default_value = "InternalIP,ExternalIP,Hostname")]
    pub kubelet_preferred_address_types: Vec<String>,
    /// Extra host names and IP addresses for the generated serving certificate
    #[arg(long, value_delimiter = ',')]
    pub tls_san: Vec<String>,
    #[command(flatten)]
    pub aggregation: AggregationArgs,
    #[command(flatten)]
    pub audit: AuditArgs,
    #[command(flatten)]
    pub encryption: EncryptionArgs,
}
