//! Bootstrap tokens (`--enable-bootstrap-token-auth`): what a node has before it has a certificate.
//!
//! `<id>.<secret>` is the Secret `bootstrap-token-<id>` in `kube-system`, and counts for as long as that does.
//! Source: k8s.io/kubernetes `plugin/pkg/auth/authenticator/token/bootstrap` (behaviour).

use balsa_kinds::kinds;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::add_authenticated;
use crate::cache::Reader;
use crate::request::User;

const TYPE: &str = "bootstrap.kubernetes.io/token";
const GROUP: &str = "system:bootstrappers";

pub fn user_of(reader: &dyn Reader, token: &str, now: Timestamp) -> Option<User> {
    let (id, secret) = token.split_once('.').filter(|(id, secret)| is_word(id, 6) && is_word(secret, 16))?;
    let name = format!("bootstrap-token-{id}");
    let kind = kinds::lookup("", "v1", "secrets").expect("secrets are in the table");
    let stored = reader.object(kind, "kube-system", &name)?.value();
    match checked(&stored, id, secret, now) {
        Ok(groups) => Some(User { name: format!("system:bootstrap:{id}"), groups, ..User::default() }),
        Err(why) => {
            tracing::debug!(secret = name, why, "a bootstrap token is refused");
            None
        }
    }
}

fn is_word(text: &str, length: usize) -> bool {
    text.len() == length && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
}

/// The groups of its user, or why the Secret does not stand for the token.
fn checked(stored: &Value, id: &str, secret: &str, now: Timestamp) -> Result<Vec<String>, &'static str> {
    let data = |key: &str| {
        let value = STANDARD.decode(stored["data"][key].as_str().unwrap_or_default()).unwrap_or_default();
        String::from_utf8(value).unwrap_or_default()
    };
    if !stored["metadata"]["deletionTimestamp"].is_null() {
        return Err("it is deleted and awaits removal");
    }
    if stored["type"] != TYPE {
        return Err("it has another type");
    }
    // Hashes, so that the time it takes tells nothing about the secret.
    if Sha256::digest(data("token-secret")) != Sha256::digest(secret) || data("token-id") != id {
        return Err("it has another token");
    }
    let expiration = data("expiration");
    if !expiration.is_empty() && expiration.parse::<Timestamp>().map_or(true, |end| end <= now) {
        return Err("it has expired");
    }
    if data("usage-bootstrap-authentication") != "true" {
        return Err("it is not marked usage-bootstrap-authentication=true");
    }
    let mut groups = vec![GROUP.to_owned()];
    let extra = data("auth-extra-groups");
    for group in extra.split(',').filter(|_| !extra.is_empty()) {
        if !is_bootstrap_group(group) {
            return Err("auth-extra-groups names a group that is not below system:bootstrappers");
        }
        groups.push(group.to_owned());
    }
    groups.sort();
    groups.dedup();
    add_authenticated(&mut groups);
    Ok(groups)
}

fn is_bootstrap_group(name: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    name.strip_prefix("system:bootstrappers:").is_some_and(|rest| {
        rest.len() <= 256
            && rest.bytes().all(|byte| is_letter(byte) || matches!(byte, b':' | b'-'))
            && rest.bytes().last().is_some_and(is_letter)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::authz::fake::FakeReader;

    fn user(changes: &[(&str, &str)], token: &str) -> Option<User> {
        let mut data = json!({
            "token-id": STANDARD.encode("abcdef"), "token-secret": STANDARD.encode("0123456789abcdef"),
            "usage-bootstrap-authentication": STANDARD.encode("true"),
        });
        for (key, value) in changes {
            data[*key] = STANDARD.encode(value).into();
        }
        let reader = FakeReader::default();
        let metadata = json!({"name": "bootstrap-token-abcdef", "namespace": "kube-system", "uid": "u"});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": TYPE, "data": data});
        reader.put("secrets", &secret);
        user_of(&reader, token, "2026-01-01T00:00:00Z".parse().expect("a time"))
    }

    #[test]
    fn a_token_counts_as_its_secret_says() {
        let token = "abcdef.0123456789abcdef";
        let plain = user(&[], token).expect("a user");
        assert_eq!(plain.name, "system:bootstrap:abcdef");
        assert_eq!(plain.groups, [GROUP, "system:authenticated"]);
        let more = user(&[("auth-extra-groups", "system:bootstrappers:kubeadm:x")], token).expect("a user");
        assert_eq!(more.groups[1], "system:bootstrappers:kubeadm:x");
        for changes in [
            ("expiration", "2025-12-31T23:59:59Z"),
            ("expiration", "soon"),
            ("usage-bootstrap-authentication", "false"),
            ("auth-extra-groups", "system:masters"),
            ("token-id", "fedcba"),
        ] {
            assert_eq!(user(&[changes], token), None, "{changes:?}");
        }
        assert_eq!(user(&[], "abcdef.0123456789abcdee"), None);
        assert_eq!(user(&[], "ABCDEF.0123456789abcdef"), None);
    }
}
