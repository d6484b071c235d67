//! kube-apiserver's flags, by their names; what is accepted here acts.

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
    /// First, since it looks at all that was given, and reading takes that away
    #[command(flatten)]
    pub refused: Refused,
    #[command(flatten)]
    pub log: LogFlags,
    /// Gates of stock: NAME=true|false,…
    #[arg(long, default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,
    /// Alpha and beta APIs to serve: GROUP/VERSION[/RESOURCE]=true|false, api/alpha, api/beta or api/all, comma separated
    #[arg(long, value_delimiter = ',', value_parser = runtime_config::parse)]
    pub runtime_config: Vec<runtime_config::Setting>,
    /// etcd servers to connect to (http://host:2379), comma separated
    #[arg(long, value_delimiter = ',', default_value = "http://127.0.0.1:2379")]
    pub etcd_servers: Vec<String>,
    /// CA file that etcd's certificates are checked against
    #[arg(long)]
    pub etcd_cafile: Option<PathBuf>,
    /// Client certificate for etcd
    #[arg(long, requires = "etcd_keyfile")]
    pub etcd_certfile: Option<PathBuf>,
    /// Key of the client certificate for etcd
    #[arg(long, requires = "etcd_certfile")]
    pub etcd_keyfile: Option<PathBuf>,
    /// Prefix of all keys in etcd
    #[arg(long, default_value = "/registry")]
    pub etcd_prefix: String,
    /// Address to listen on
    #[arg(long, default_value = "0.0.0.0")]
    pub bind_address: IpAddr,
    /// Address that members of the cluster reach this server at; found out if unset
    #[arg(long)]
    pub advertise_address: Option<IpAddr>,
    /// Name of this server in the address of its token keys: HOST[:PORT]; --advertise-address if unset
    #[arg(long)]
    pub external_hostname: Option<http::uri::Authority>,
    /// With "lease" the servers that live are the endpoints of the Service kubernetes; "none" leaves these to you
    #[arg(long, default_value = "lease", value_parser = ["lease", "none"])]
    pub endpoint_reconciler_type: String,
    /// Port to serve HTTPS on
    #[arg(long, default_value_t = 6443)]
    pub secure_port: u16,
    /// Directory of certificates that are made when no files are given
    #[arg(long, default_value = "/var/run/kubernetes")]
    pub cert_dir: PathBuf,
    /// Serving certificate
    #[arg(long, requires = "tls_private_key_file")]
    pub tls_cert_file: Option<PathBuf>,
    /// Key of the serving certificate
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
    /// Admission plugins that run besides the default ones
    #[arg(long, value_delimiter = ',')]
    pub enable_admission_plugins: Vec<String>,
    /// Default admission plugins that do not run
    #[arg(long, value_delimiter = ',')]
    pub disable_admission_plugins: Vec<String>,
    /// AdmissionConfiguration: the settings of PodSecurity and ResourceQuota, and credentials for webhooks
    #[arg(long)]
    pub admission_control_config_file: Option<PathBuf>,
    /// How long a pod stays on a node that is not ready, unless it has a toleration of its own
    #[arg(long, default_value_t = TolerationSeconds::default().not_ready)]
    pub default_not_ready_toleration_seconds: i64,
    /// How long a pod stays on a node that is unreachable, unless it has a toleration of its own
    #[arg(long, default_value_t = TolerationSeconds::default().unreachable)]
    pub default_unreachable_toleration_seconds: i64,
    /// Whether containers may be privileged
    #[arg(long, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub allow_privileged: bool,
    #[command(flatten)]
    pub flow_control: FlowControlArgs,
    #[command(flatten)]
    pub tracing: TracingArgs,
    /// Range of ClusterIPs, or one per family with a comma between; the first is the default family
    #[arg(long, default_value = "10.96.0.0/16")]
    pub service_cluster_ip_range: String,
    /// Range of node ports, both ends included
    #[arg(long, default_value = "30000-32767")]
    pub service_node_port_range: String,
    /// CA of kubelets' serving certificates; that of --client-ca-file if unset
    #[arg(long)]
    pub kubelet_certificate_authority: Option<PathBuf>,
    /// Client certificate for kubelets; one of --cert-dir's CA if unset
    #[arg(long, requires = "kubelet_client_key")]
    pub kubelet_client_certificate: Option<PathBuf>,
    /// Key of the client certificate for kubelets
    #[arg(long, requires = "kubelet_client_certificate")]
    pub kubelet_client_key: Option<PathBuf>,
    /// Which of a node's addresses to use, in order
    #[arg(long, value_delimiter = ',', default_value = "InternalIP,ExternalIP,Hostname")]
    pub kubelet_preferred_address_types: Vec<String>,
    /// Further names and addresses of the serving certificate that is made
    #[arg(long, value_delimiter = ',')]
    pub tls_san: Vec<String>,
    #[command(flatten)]
    pub aggregation: AggregationArgs,
    #[command(flatten)]
    pub audit: AuditArgs,
    #[command(flatten)]
    pub encryption: EncryptionArgs,
}
