//! Calls the webhook that a `clientConfig` names, over TLS.
//!
//! In: a JSON value. Out: the JSON value of the answer, or a text that says which server failed and why. Connections are kept for a
//! while: a handshake costs more than most questions.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use balsa_base::http_client::{self, SendRequest};
use balsa_base::tls_client;
use balsa_kinds::walk::{int, text};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, LOCATION, USER_AGENT};
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio_rustls::TlsConnector;

use crate::backends::backend::ServicePort;
use crate::cache::Reader;
use crate::egress::{Egress, Network};
use crate::remote::{Login, Logins, clean_path};
use crate::{limits, serving, trust};

const HTTPS_PORT: u16 = 443;

pub struct Webhook {
    server: Server,
    path: String,
    routes_to_endpoints: bool,
    egress: Egress,
    /// The error says why the certificates in `caBundle` are none.
    tls: Result<Arc<ClientConfig>, String>,
    login: Option<Arc<Login>>,
    /// Connections on which nothing is asked now, and since when; the newest last.
    idle: Mutex<Vec<(Connection, Instant)>>,
}

struct Connection {
    sender: SendRequest<Full<Bytes>>,
    address: Address,
}

type Address = (String, u16);

enum Server {
    /// `authority` is the name with the port as it was written.
    Host {
        name: String,
        port: u16,
        authority: String,
    },
    Service {
        namespace: String,
        name: String,
        port: u16,
    },
}

impl Webhook {
    /// Of a `clientConfig` that has been validated.
    pub(crate) fn of(config: &Value, egress: &Egress) -> Webhook {
        let service = &config["service"];
        let port = |port: Option<i64>| port.and_then(|port| u16::try_from(port).ok()).unwrap_or(HTTPS_PORT);
        let (server, path) = if service.is_object() {
            let (namespace, name) = (text(service, "/namespace").into(), text(service, "/name").into());
            let path = text(service, "/path").to_owned();
            (Server::Service { namespace, name, port: port(int(service, "/port")) }, path)
        } else {
            let url: Uri = text(config, "/url").parse().unwrap_or_default();
            let name = url.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
            let authority = url.authority().map(ToString::to_string).unwrap_or_default();
            let port = url.port_u16().unwrap_or(HTTPS_PORT);
            (Server::Host { name, port, authority }, url.path().to_owned())
        };
        Webhook {
            server,
            path: clean_path(&path),
            routes_to_endpoints: false,
            egress: egress.clone(),
            tls: tls(text(config, "/caBundle")),
            login: None,
            idle: Mutex::default(),
        }
    }

    /// With `to_endpoints`, a Service is reached at one of its ready endpoints and not at its own address.
    pub fn routed(self, to_endpoints: bool) -> Webhook {
        Webhook { routes_to_endpoints: to_endpoints, ..self }
    }

    /// Authenticates to the server with the credentials that are meant for it, if there are any.
    pub fn authenticated(mut self, logins: &Logins) -> Webhook {
        self.login = match &self.server {
            Server::Host { name, port, .. } => logins.find(name, *port),
            Server::Service { namespace, name, port } => {
                logins.find(&format!("{name}.{namespace}.svc"), *port)
            }
        };
        let certificate = self.login.as_ref().and_then(|login| login.certificate.clone());
        if let (Ok(tls), Some(certificate)) = (&mut self.tls, certificate) {
            Arc::make_mut(tls).client_auth_cert_resolver = certificate;
        }
        self
    }

    /// Posts a value and reads the answer. `services` is where Services are found.
    pub async fn ask(&self, services: &dyn Reader, body: &Value, timeout: Duration) -> Result<Value, String> {
        let path = format!("{}?timeout={}s", self.path, timeout.as_secs());
        let failed = |why: String| format!("Post \"https://{}{path}\": {why}", self.authority());
        let asked = self.post(services, &path, body.to_string().into());
        let answer = tokio::time::timeout(timeout, asked).await;
        answer.map_err(|_| failed("context deadline exceeded".to_owned()))?.map_err(failed)
    }

    /// As errors and the header `Host` name the server.
    fn authority(&self) -> String {
        match &self.server {
            Server::Host { authority, .. } => authority.clone(),
            Server::Service { namespace, name, port } => format!("{name}.{namespace}.svc:{port}"),
        }
    }

    async fn post(&self, services: &dyn Reader, path: &str, body: Bytes) -> Result<Value, String> {
        let mut path = path.to_owned();
        for _ in 0..limits::WEBHOOK_REDIRECTS {
            let (answer, connection) = self.exchange(services, &path, body.clone()).await?;
            let next = self.redirect(&answer);
            let outcome = self.read(answer, connection).await;
            let Some(next) = next else { return outcome };
            path = next;
        }
        Err(format!("stopped after {} redirects", limits::WEBHOOK_REDIRECTS))
    }

    /// The path at which to repeat a POST. Reviews and credentials go to no other server than the configured one.
    fn redirect(&self, answer: &Response<Incoming>) -> Option<String> {
        let location =
            answer.headers().get(LOCATION).filter(|_| matches!(answer.status().as_u16(), 307 | 308))?;
        let location = Uri::try_from(location.as_bytes()).ok()?;
        let is_own =
            |other: &str| other.trim_end_matches(":443") == self.authority().trim_end_matches(":443");
        let path = location.path_and_query()?;
        location.authority().is_none_or(|other| is_own(other.as_str())).then(|| path.to_string())
    }

    async fn exchange(
        &self,
        services: &dyn Reader,
        path: &str,
        body: Bytes,
    ) -> Result<(Response<Incoming>, Connection), String> {
        // Each call draws its own endpoint, or one kept connection would get them all.
        let drawn = self.routes_to_endpoints.then(|| self.address(services)).transpose()?;
        // The server may have closed a connection that was kept: then the next one is tried, and in the end a new one.
        while let Some(kept) = self.kept(drawn.as_ref()) {
            if let Ok(answered) = self.send(kept, path, body.clone()).await {
                return Ok(answered);
            }
        }
        let address = drawn.map_or_else(|| self.address(services), Ok)?;
        self.send(self.connect(address).await?, path, body).await
    }

    fn kept(&self, address: Option<&Address>) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|(connection, since)| {
            since.elapsed() < limits::WEBHOOK_IDLE && !connection.sender.is_closed()
        });
        let newest =
            idle.iter().rposition(|(connection, _)| address.is_none_or(|it| *it == connection.address))?;
        Some(idle.remove(newest).0)
    }

    async fn send(
        &self,
        mut connection: Connection,
        path: &str,
        body: Bytes,
    ) -> Result<(Response<Incoming>, Connection), String> {
        let mut request = Request::post(path)
            .header(HOST, self.authority())
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "balsa-apiserver")
            .body(Full::new(body))
            .map_err(|error| error.to_string())?;
        if let Some(login) = &self.login
            && let Some(value) = login.credential.header().await?
        {
            request.headers_mut().insert(AUTHORIZATION, value);
        }
        serving::hand_on_trace(request.headers_mut());
        connection.sender.ready().await.map_err(|error| error.to_string())?;
        let answer = connection.sender.send_request(request).await.map_err(|error| error.to_string())?;
        Ok((answer, connection))
    }

    async fn read(&self, answer: Response<Incoming>, connection: Connection) -> Result<Value, String> {
        let status = answer.status();
        let body = Limited::new(answer.into_body(), limits::WEBHOOK_ANSWER_BYTES).collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        let mut idle = self.idle.lock();
        if idle.len() < limits::WEBHOOK_IDLE_CONNECTIONS {
            idle.push((connection, Instant::now()));
        }
        drop(idle);
        if !status.is_success() {
            return Err(refused(status, &body));
        }
        serde_json::from_slice(&body).map_err(|error| error.to_string())
    }

    fn address(&self, services: &dyn Reader) -> Result<Address, String> {
        match &self.server {
            Server::Host { name, port, .. } => Ok((name.clone(), *port)),
            Server::Service { namespace, name, port } => {
                let service = ServicePort { namespace: namespace.clone(), name: name.clone(), port: *port };
                service.address(services, self.routes_to_endpoints)
            }
        }
    }

    async fn connect(&self, (host, port): Address) -> Result<Connection, String> {
        let (network, name) = match &self.server {
            Server::Host { name, .. } => (Network::ControlPlane, name.clone()),
            Server::Service { namespace, name, .. } => (Network::Cluster, format!("{name}.{namespace}.svc")),
        };
        let tls = TlsConnector::from(self.tls.clone()?);
        let server_name = ServerName::try_from(name).map_err(|error| error.to_string())?;
        let stream = self.egress.dialer(network).dial(&host, port).await.map_err(|error| {
            let why = match error.kind() {
                ErrorKind::ConnectionRefused => "connect: connection refused".to_owned(),
                _ => error.to_string(),
            };
            format!("dial tcp {host}:{port}: {why}")
        })?;
        let stream = tls.connect(server_name, stream).await.map_err(|error| error.to_string())?;
        let sender = http_client::handshake(stream).await.map_err(|error| error.to_string())?;
        Ok(Connection { sender, address: (host, port) })
    }
}

/// What a client of the stock server would say about an answer that is none.
fn refused(status: http::StatusCode, body: &[u8]) -> String {
    let said: String =
        String::from_utf8_lossy(body).trim().chars().take(limits::WEBHOOK_TOLD_CHARACTERS).collect();
    match status.as_u16() {
        404 => "the server could not find the requested resource".to_owned(),
        500.. => format!("an error on the server ({said:?}) has prevented the request from succeeding"),
        code => format!("the server answered {code}: {said}"),
    }
}

/// Trusts the certificates of the bundle; without one, those that the machine trusts.
fn tls(bundle: &str) -> Result<Arc<ClientConfig>, String> {
    Ok(Arc::new(tls_client::anonymous(trust::verifier(bundle)?)))
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_server_is_named_by_url_or_service() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let service = json!({ "namespace": "a", "name": "b", "path": "/c", "port": 8443 });
        for (config, url) in [
            (json!({ "url": "https://example.com/convert" }), "example.com/convert"),
            (json!({ "url": "https://example.com:8443" }), "example.com:8443/"),
            (json!({ "url": "https://example.com//a/./b/../c/" }), "example.com/a/c"),
            (json!({ "service": service }), "b.a.svc:8443/c"),
            (json!({ "service": { "namespace": "a", "name": "b" } }), "b.a.svc:443/"),
        ] {
            let mut config = config;
            // Or else those of the machine are read.
            config["caBundle"] = json!(STANDARD.encode("\n"));
            let webhook = Webhook::new(&config);
            assert_eq!(format!("{}{}", webhook.authority(), webhook.path), url);
        }
    }
}
