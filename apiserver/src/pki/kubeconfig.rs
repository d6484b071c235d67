//! A kubeconfig file with CA, certificate and key embedded.

use std::path::Path;

use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair};
use balsa_client::SERVERS_EXTENSION;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{CertKey, PkiError, files};

pub struct Kubeconfig<'a> {
    /// `https://host:6443`
    pub server: &'a str,
    pub user: &'a str,
    pub ca_pem: &'a str,
    pub credential: &'a CertKey,
}

impl Kubeconfig<'_> {
    pub fn to_yaml(&self) -> String {
        self.render("")
    }

    /// Balsa's clients prefer `server` and move on to the others of `all_servers`; other programs use `server` alone.
    pub fn write(&self, path: &Path, all_servers: &[String]) -> Result<(), PkiError> {
        let others = all_servers.iter().map(String::as_str).filter(|other| *other != self.server);
        let servers: Vec<String> = std::iter::once(self.server).chain(others).map(quoted).collect();
        let extensions = match servers.len() {
            1 => String::new(),
            _ => format!(
                "    extensions:\n    - name: {SERVERS_EXTENSION}\n      extension:\n        servers: [{}]\n",
                servers.join(", ")
            ),
        };
        files::write_private(path, &self.render(&extensions))
    }

    fn render(&self, extensions: &str) -> String {
        let Self { server, user, ca_pem, credential } = self;
        // JSON strings are YAML strings: names with colons (`system:node:a`) stay intact.
        let server = quoted(server);
        let context = quoted(&format!("{user}@balsa"));
        let user = quoted(user);
        format!(
            "apiVersion: v1\n\
             kind: Config\n\
             clusters:\n\
             - name: balsa\n  cluster:\n    certificate-authority-data: {ca}\n    server: {server}\n\
             {extensions}\
             users:\n\
             - name: {user}\n  user:\n    client-certificate-data: {certificate}\n    client-key-data: {key}\n\
             contexts:\n\
             - name: {context}\n  context:\n    cluster: balsa\n    user: {user}\n\
             current-context: {context}\n\
             preferences: {{}}\n",
            ca = STANDARD.encode(ca_pem),
            certificate = STANDARD.encode(&credential.cert_pem),
            key = STANDARD.encode(as_sec1(&credential.key_pem).as_ref().unwrap_or(&credential.key_pem)),
        )
    }
}

/// fabric8 takes every key in PKCS#8 for an RSA key. None for other keys than the P-256 ones that Balsa makes.
fn as_sec1(key_pem: &str) -> Option<String> {
    let pkcs8 = pem::parse(key_pem).ok()?;
    let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, pkcs8.contents()).ok()?;
    let sec1 = pair.private_key().as_der().ok()?;
    let lines = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    Some(pem::encode_config(&pem::Pem::new("EC PRIVATE KEY", sec1.as_ref()), lines))
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
