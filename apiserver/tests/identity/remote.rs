//! A small HTTPS server that stands for issuers of tokens and for webhooks, and notes what it is asked.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use balsa_apiserver::pki::Pki;
use http_body_util::BodyExt;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rustls::server::WebPkiClientVerifier;
use serde_json::{Value, json};

use crate::harness::https;

pub struct Remote {
    pub url: String,
    pub asked: Arc<Mutex<Vec<Value>>>,
    ca_pem: String,
}

impl Remote {
    /// Shows the serving certificate of the cluster, which is good for localhost.
    /// `answer` gets the path and body of a request; None never answers.
    pub async fn start(
        pki: &Pki,
        answer: impl Fn(&str, &Value) -> Option<Value> + Clone + Send + 'static,
    ) -> Remote {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = asked.clone();
        let tls = https::tls(pki.serving(), WebPkiClientVerifier::no_client_auth());
        let (port, _) = https::serve(tls, move |request, _| {
            let (noted, answer) = (noted.clone(), answer.clone());
            async move {
                let path = request.uri().path().to_owned();
                let body = request.into_body().collect().await.expect("a body").to_bytes();
                let body: Value = serde_json::from_slice(&body).unwrap_or_default();
                let answer = answer(&path, &body);
                if !body.is_null() {
                    noted.lock().expect("no panic").push(body);
                }
                match answer {
                    Some(answer) => https::response(answer.to_string()),
                    None => std::future::pending().await,
                }
            }
        })
        .await;
        Remote { url: format!("https://localhost:{port}"), asked, ca_pem: pki.ca_pem().to_owned() }
    }

    /// Of a webhook behind `path`.
    pub fn kubeconfig(&self, directory: &Path, path: &str) -> PathBuf {
        let file = directory.join(format!("{}.kubeconfig", path.trim_matches('/')));
        let ca = directory.join("remote-ca.crt");
        std::fs::write(&ca, &self.ca_pem).expect("written");
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "remote", "user": "server"}}],
            "clusters": [{"name": "remote", "cluster": {
                "server": format!("{}{path}", self.url), "certificate-authority": "remote-ca.crt",
            }}],
            "users": [{"name": "server", "user": {"token": "t"}}],
        });
        std::fs::write(&file, config.to_string()).expect("written");
        file
    }

    pub fn take_asked(&self) -> Vec<Value> {
        std::mem::take(&mut self.asked.lock().expect("no panic"))
    }
}

/// Signs tokens, as an issuer of OpenID Connect does.
pub struct Signer {
    key: EncodingKey,
    pub jwks: Value,
}

impl Signer {
    pub fn new(pki: &Pki) -> Signer {
        let pem = &pki.issue_client("signer", &[]).expect("a key").key_pem;
        let key = EncodingKey::from_ec_pem(pem.as_bytes()).expect("a key");
        let mut jwk = Jwk::from_encoding_key(&key, Algorithm::ES256).expect("a public key");
        jwk.common.key_id = Some("one".into());
        Signer { key, jwks: json!({"keys": [{"kty": "unknown"}, jwk]}) }
    }

    pub fn sign(&self, claims: &Value) -> String {
        let header = Header { kid: Some("one".into()), ..Header::new(Algorithm::ES256) };
        jsonwebtoken::encode(&header, claims, &self.key).expect("a token")
    }
}
