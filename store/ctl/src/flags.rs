//! Defines the global flags and their `ETCDCTL_…` variables.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::failure::{BAD_FEATURE, Failure};
use super::tls_mistakes::PlainEndpoints;
use super::{duration, terminal};

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct Flags {
    /// Comma-separated addresses of store members
    #[arg(
        long,
        global = true,
        env = "ETCDCTL_ENDPOINTS",
        value_delimiter = ',',
        default_value = "127.0.0.1:2379"
    )]
    pub endpoints: Vec<String>,
    /// Not supported: use --endpoints instead of DNS discovery
    #[arg(short, long, global = true, env = "ETCDCTL_DISCOVERY_SRV", default_value = "")]
    pub discovery_srv: String,
    /// Not supported: use --endpoints instead of DNS discovery
    #[arg(long, global = true, env = "ETCDCTL_DISCOVERY_SRV_NAME", default_value = "")]
    pub discovery_srv_name: String,
    /// Has no effect, because DNS discovery is not supported
    #[arg(
        long,
        global = true,
        env = "ETCDCTL_INSECURE_DISCOVERY",
        action = clap::ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true"
    )]
    pub insecure_discovery: bool,
    /// CA bundle for verifying the server's certificate (PEM)
    #[arg(long, global = true, env = "ETCDCTL_CACERT")]
    pub cacert: Option<PathBuf>,
    /// Client certificate (PEM)
    #[arg(long, global = true, env = "ETCDCTL_CERT")]
    pub cert: Option<PathBuf>,
    /// Private key for --cert (PEM)
    #[arg(long, global = true, env = "ETCDCTL_KEY")]
    pub key: Option<PathBuf>,
    /// Use plain text for endpoints without a scheme, unless a TLS flag is given
    #[arg(
        long,
        global = true,
        env = "ETCDCTL_INSECURE_TRANSPORT",
        action = clap::ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true"
    )]
    pub insecure_transport: bool,
    /// Accept any server certificate. This is insecure; use it only for tests
    #[arg(long, global = true, env = "ETCDCTL_INSECURE_SKIP_TLS_VERIFY")]
    pub insecure_skip_tls_verify: bool,
    /// User to authenticate as, given as NAME or NAME:PASSWORD. A missing password is prompted for
    #[arg(long, global = true, env = "ETCDCTL_USER")]
    pub user: Option<String>,
    /// Password for --user, which must then be only a name
    #[arg(long, global = true, env = "ETCDCTL_PASSWORD", hide_env_values = true)]
    pub password: Option<String>,
    /// JWT to authenticate with, instead of --user and --password
    #[arg(long, global = true, env = "ETCDCTL_AUTH_JWT_TOKEN", hide_env_values = true)]
    pub auth_jwt_token: Option<String>,
    /// How long to wait for a connection
    #[arg(long, global = true, env = "ETCDCTL_DIAL_TIMEOUT", default_value = "2s", value_parser = duration::parse)]
    pub dial_timeout: Duration,
    /// How long to wait for a response once connected. Does not limit long-running commands such as watch. The default does not limit snapshot save or compaction --physical
    #[arg(long, global = true, env = "ETCDCTL_COMMAND_TIMEOUT", default_value = "5s", value_parser = duration::parse)]
    pub command_timeout: Duration,
    /// How often to ping the server
    #[arg(long, global = true, env = "ETCDCTL_KEEPALIVE_TIME", default_value = "2s", value_parser = duration::parse)]
    pub keepalive_time: Duration,
    /// How long to wait for the reply to a ping
    #[arg(long, global = true, env = "ETCDCTL_KEEPALIVE_TIMEOUT", default_value = "6s", value_parser = duration::parse)]
    pub keepalive_timeout: Duration,
    /// Largest request to send, in bytes; 0 means 2 MiB
    #[arg(long, global = true, env = "ETCDCTL_MAX_REQUEST_BYTES", default_value_t = 0)]
    pub max_request_bytes: usize,
    /// Largest response to accept, in bytes; 0 means no limit
    #[arg(long, global = true, env = "ETCDCTL_MAX_RECV_BYTES", default_value_t = 0)]
    pub max_recv_bytes: usize,
    /// Log connection attempts and their errors to stderr
    #[arg(long, global = true, env = "ETCDCTL_DEBUG")]
    pub debug: bool,
    /// Output format: simple, table, json, fields or protobuf; get also supports yaml
    #[arg(
        short = 'w',
        long = "write-out",
        global = true,
        env = "ETCDCTL_WRITE_OUT",
        default_value = "simple"
    )]
    pub write_out: String,
    /// Print keys and values in hexadecimal
    #[arg(long, global = true, env = "ETCDCTL_HEX")]
    pub hex: bool,
    /// Who asks; known once [`Flags::resolve`] has run.
    #[arg(skip)]
    pub identity: Option<Identity>,
    /// Set by [`super::main_with`].
    #[arg(skip)]
    pub decoder: Option<Decoder>,
    /// Shared by all copies of the flags.
    #[arg(skip)]
    pub plain_endpoints: PlainEndpoints,
}

/// The user to authenticate as.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    pub name: String,
    pub password: String,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Decodes a value that is not JSON. The program brings it, since this crate knows no Kubernetes kinds.
pub type Decoder = fn(&[u8]) -> Option<serde_json::Value>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Fields,
    Json,
    Protobuf,
    Simple,
    Table,
    Yaml,
}

impl Flags {
    /// Refuses what cannot be done, and asks for a password that is missing.
    pub fn resolve(&mut self) -> Result<(), Failure> {
        self.parse_format()?;
        if !self.discovery_srv.is_empty() || !self.discovery_srv_name.is_empty() {
            return Err(Failure::bad_args(
                "--discovery-srv is not offered: look the SRV records up and give the addresses as --endpoints",
            ));
        }
        let is_given = |flag: &Option<String>| flag.as_ref().is_some_and(|value| !value.is_empty());
        if is_given(&self.auth_jwt_token) && (is_given(&self.user) || is_given(&self.password)) {
            return Err(Failure::bad_args(
                "--auth-jwt-token cannot be set with --user or --password, choose one",
            ));
        }
        self.identity = identity(self.user.as_deref(), self.password.as_deref(), "Password: ")?;
        Ok(())
    }

    fn parse_format(&self) -> Result<Format, Failure> {
        match self.write_out.as_str() {
            "fields" => Ok(Format::Fields),
            "json" => Ok(Format::Json),
            "protobuf" => Ok(Format::Protobuf),
            "simple" => Ok(Format::Simple),
            "table" => Ok(Format::Table),
            "yaml" => Ok(Format::Yaml),
            _ => Err(Failure::new(BAD_FEATURE, "unsupported output format")),
        }
    }

    pub fn format(&self) -> Format {
        self.parse_format().expect("resolve refused any other word")
    }
}

/// The name and password of `--user` and `--password`, or of their `--dest-` twins.
pub fn identity(
    user: Option<&str>,
    password: Option<&str>,
    prompt: &str,
) -> Result<Option<Identity>, Failure> {
    let Some(user) = user.filter(|user| !user.is_empty()) else { return Ok(None) };
    let (name, password) = match (password.filter(|password| !password.is_empty()), user.split_once(':')) {
        (Some(password), _) => (user.to_owned(), password.to_owned()),
        (None, Some((name, password))) => (name.to_owned(), password.to_owned()),
        (None, None) => (user.to_owned(), terminal::ask_secret(prompt)?),
    };
    Ok(Some(Identity { name, password }))
}
