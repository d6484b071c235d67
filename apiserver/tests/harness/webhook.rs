//! A server on loopback that the API server asks, with the certificate that the API server has itself.

use balsa_apiserver::authn::request_client_certificate;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::{Value, json};

use super::Cluster;
use super::https::{self, Body};

pub struct Webhook {
    pub port: u16,
    ca: String,
}

impl Webhook {
    /// `answer` gets the path and the review, and gives the `response`. The member `caller` of the review tells
    /// how the API server authenticated.
    pub async fn serve(cluster: &Cluster, answer: fn(&str, &Value) -> Value) -> Webhook {
        let tls = https::tls(cluster.pki.serving(), request_client_certificate());
        let (port, _) =
            https::serve(tls, move |request, peer| respond(request, peer.is_some(), answer)).await;
        Webhook { port, ca: STANDARD.encode(cluster.pki.ca_pem()) }
    }

    /// The `clientConfig` that leads to a path of it.
    pub fn at(&self, path: &str) -> Value {
        json!({ "url": format!("https://127.0.0.1:{}/{path}", self.port), "caBundle": self.ca })
    }
}

async fn respond(
    request: Request<Incoming>,
    has_certificate: bool,
    answer: fn(&str, &Value) -> Value,
) -> Response<Body> {
    let path = request.uri().path()[1..].to_owned();
    if let Some(location) = redirect(&path, request.headers()["host"].to_str().expect("a host")) {
        let mut response = https::response(String::new());
        *response.status_mut() = http::StatusCode::PERMANENT_REDIRECT;
        response.headers_mut().insert("location", location.parse().expect("a header"));
        return response;
    }
    let authorization = request.headers().get("authorization").and_then(|value| value.to_str().ok());
    let caller = json!({ "authorization": authorization, "certificate": has_certificate });
    let body = request.into_body().collect().await.expect("a body").to_bytes();
    let mut review: Value = serde_json::from_slice(&body).expect("JSON");
    review["request"]["caller"] = caller;
    let mut response = answer(&path, &review["request"]);
    response["uid"] = review["request"]["uid"].clone();
    let said = json!({ "apiVersion": review["apiVersion"], "kind": review["kind"], "response": response });
    https::response(said.to_string())
}

fn redirect(path: &str, host: &str) -> Option<String> {
    match path {
        "moved" => Some(format!("https://{host}/moved/")),
        "moved-away" => Some(format!("https://{}/", host.replace("127.0.0.1", "localhost"))),
        "moved-in-circles" => Some(format!("/{path}")),
        _ => None,
    }
}
