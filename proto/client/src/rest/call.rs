//! One REST request: its URL, its bounds, and the `Status` of a refusal.

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use tonic::body::Body;
use tower::ServiceExt;

use crate::connection::{Connection, REQUEST_TIMEOUT};
use crate::error::Error;
use balsa_wire::resources::Target;

pub const JSON: &str = "application/json";
/// A page has 500 objects, and etcd stores at most 1.5 MiB of each.
const RESPONSE_LIMIT_BYTES: usize = 1 << 30;
/// This much of a body that is no `Status` goes into the error message.
const QUOTED_BYTES: usize = 512;

pub struct Call {
    method: Method,
    url: String,
    accept: &'static str,
    body: Option<(&'static str, Bytes)>,
}

impl Call {
    /// A GET. Segments are escaped, and empty ones are left out.
    pub fn path(segments: &[&str]) -> Self {
        let segments = segments.iter().filter(|segment| !segment.is_empty());
        let url = segments.flat_map(|segment| ["/".to_owned(), escaped(segment)]).collect();
        Self { method: Method::GET, url, accept: JSON, body: None }
    }

    pub fn target(target: Option<Target>) -> Self {
        let Target { group, version, resource, namespace, name, subresource } = target.unwrap_or_default();
        let root = if group.is_empty() { "api" } else { "apis" };
        let scope = if namespace.is_empty() { "" } else { "namespaces" };
        Self::path(&[root, &group, &version, scope, &namespace, &resource, &name, &subresource])
    }

    /// Adds a parameter unless its value is empty.
    pub fn query(mut self, name: &str, value: &str) -> Self {
        if !value.is_empty() {
            let separator = if self.url.contains('?') { '&' } else { '?' };
            self.url += &format!("{separator}{name}={}", escaped(value));
        }
        self
    }

    pub fn accept(self, accept: &'static str) -> Self {
        Self { accept, ..self }
    }

    pub fn body(self, method: Method, content_type: &'static str, body: Bytes) -> Self {
        Self { method, body: Some((content_type, body)), ..self }
    }

    pub async fn read(self, connection: &Connection) -> Result<Bytes, Error> {
        whole(self.open(connection).await?).await
    }

    /// Returns the body of a successful response as a stream.
    pub async fn open(self, connection: &Connection) -> Result<Body, Error> {
        let request = Request::builder().method(self.method).uri(self.url).header(ACCEPT, self.accept);
        let request = match self.body {
            Some((content_type, body)) => {
                request.header(CONTENT_TYPE, content_type).body(Body::new(Full::new(body)))
            }
            None => request.body(Body::empty()),
        };
        let request =
            request.map_err(|error| Error::Encode { what: "request", message: error.to_string() })?;
        let response = connection.clone().oneshot(request).await.map_err(Error::from_grpc)?;
        match response.status() {
            code if code.is_success() => Ok(response.into_body()),
            code => Err(refusal(code, &whole(response.into_body()).await?)),
        }
    }
}

async fn whole(body: Body) -> Result<Bytes, Error> {
    let body = Body::new(Limited::new(body, RESPONSE_LIMIT_BYTES));
    let body = tokio::time::timeout(REQUEST_TIMEOUT, body.collect()).await.map_err(Error::unreachable)?;
    Ok(body.map_err(Error::from_grpc)?.to_bytes())
}

/// A response without a `Status` gets no reason: a proxy's 404 must not count as proof that an object is gone.
fn refusal(code: StatusCode, body: &[u8]) -> Error {
    let status = serde_json::from_slice::<Status>(body).ok().filter(|status| status.code.is_some());
    Error::Api(Box::new(status.unwrap_or_else(|| {
        let text = String::from_utf8_lossy(&body[..body.len().min(QUOTED_BYTES)]);
        let message = Some(format!("{code}: {}", text.trim()));
        Status { code: Some(code.as_u16().into()), message, ..Status::default() }
    })))
}

fn escaped(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::apps::v1::Deployment;
    use k8s_openapi::api::core::v1::Node;

    use super::*;
    use crate::object::target_of;

    #[test]
    fn names_and_selectors_are_escaped() {
        let scale = Call::target(Some(target_of::<Deployment>("team", "a/b?c", "scale")));
        assert_eq!(scale.url, "/apis/apps/v1/namespaces/team/deployments/a%2Fb%3Fc/scale");
        let nodes = Call::target(Some(target_of::<Node>("", "", "")));
        let nodes = nodes.query("continue", "").query("labelSelector", "a in (b)").query("limit", "1");
        assert_eq!(nodes.url, "/api/v1/nodes?labelSelector=a%20in%20%28b%29&limit=1");
    }

    #[test]
    fn only_a_status_says_that_an_object_is_gone() {
        let gone =
            refusal(StatusCode::NOT_FOUND, br#"{"code":404,"reason":"NotFound","details":{"name":"a"}}"#);
        assert!(gone.is_not_found() && !gone.is_unknown_resource());
        let page = refusal(StatusCode::NOT_FOUND, b"404 page not found\n");
        assert!(!page.is_not_found() && page.is_unknown_resource());
    }
}
