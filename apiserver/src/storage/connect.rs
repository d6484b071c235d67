//! The addresses of the etcd members, with TLS where it is asked for.

use std::time::Duration;

use balsa_base::grpc_target::{Target, Tls};
use balsa_base::server_cert;
use tonic::transport::Endpoint;

type Cause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, Clone)]
pub struct EtcdConfig {
    /// `http://127.0.0.1:2379`; several are used side by side, those that answer.
    pub servers: Vec<String>,
    /// Stock `--etcd-prefix`: `/registry`.
    pub prefix: String,
    pub tls: Option<EtcdTls>,
}

#[derive(Debug, Clone)]
pub struct EtcdTls {
    pub ca_pem: Option<Vec<u8>>,
    /// Certificate chain and key.
    pub identity_pem: Option<(Vec<u8>, Vec<u8>)>,
}

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("etcd server address {server:?} is not a URL like http://127.0.0.1:2379")]
    Address {
        server: String,
        #[source]
        source: tonic::transport::Error,
    },
    #[error("--etcd-cafile, --etcd-certfile or --etcd-keyfile cannot be used")]
    Tls {
        server: String,
        #[source]
        source: tonic::transport::Error,
    },
    #[error("no etcd server is given")]
    NoServer,
}

/// At least one.
pub(super) fn endpoints(config: &EtcdConfig) -> Result<Vec<Target>, ConnectError> {
    if config.servers.is_empty() {
        return Err(ConnectError::NoServer);
    }
    let tls = config.tls.clone().unwrap_or(EtcdTls { ca_pem: None, identity_pem: None });
    config.servers.iter().map(|server| Ok(tls.target(server)?.tune(tune))).collect()
}

impl EtcdTls {
    /// The certificates are used if `server` begins with `https://`.
    pub fn target(&self, server: &str) -> Result<Target, ConnectError> {
        let tls = server.starts_with("https://").then(|| self.settings()).transpose();
        let unusable =
            |cause| ConnectError::Tls { server: server.to_owned(), source: transport_error(cause) };
        Target::new(server, tls.map_err(unusable)?)
            .map_err(|source| ConnectError::Address { server: server.to_owned(), source })
    }

    fn settings(&self) -> Result<Tls, Cause> {
        let roots = server_cert::roots(self.ca_pem.as_deref().unwrap_or_default())?;
        Ok(Tls::new(server_cert::verifier(roots), self.identity_pem.as_ref())?)
    }
}

/// tonic's error has no public constructor, but `Endpoint::new` wraps the error of a conversion that fails.
fn transport_error(cause: Cause) -> tonic::transport::Error {
    struct Unusable(Cause);

    impl TryFrom<Unusable> for Endpoint {
        type Error = Cause;

        fn try_from(unusable: Unusable) -> Result<Endpoint, Cause> {
            Err(unusable.0)
        }
    }

    Endpoint::new(Unusable(cause)).expect_err("the conversion always fails")
}

fn tune(endpoint: Endpoint) -> Endpoint {
    endpoint
        .connect_timeout(Duration::from_secs(2))
        .tcp_nodelay(true)
        // Stock values; `members` notices sooner where there is another member to go to.
        .http2_keep_alive_interval(Duration::from_secs(30))
        .keep_alive_timeout(Duration::from_secs(10))
        .keep_alive_while_idle(true)
        // Large ranges and watch bursts must not wait for window updates.
        .initial_stream_window_size(4 * 1024 * 1024)
        .initial_connection_window_size(16 * 1024 * 1024)
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::{ConnectError, EtcdTls};

    #[test]
    fn unusable_certificates_are_reported_with_their_cause() {
        let tls = EtcdTls { ca_pem: None, identity_pem: Some((b"no chain".into(), b"no key".into())) };
        let Err(ConnectError::Tls { source, .. }) = tls.target("https://etcd.invalid") else {
            panic!("expected a TLS error");
        };
        assert!(source.source().is_some_and(|cause| cause.is::<rustls::Error>()));
    }
}
