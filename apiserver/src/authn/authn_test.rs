//! Certificates, tokens and impersonation: who comes out, and what is a 401.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::{HeaderMap, HeaderName, HeaderValue};
use jiff::Timestamp;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

use super::{Authenticator, AuthnConfig, TokenKeys, impersonate};
use crate::admission::admission_test::Damaged;
use crate::authz::fake::{FakeReader, now};
use crate::authz::{Authorizer, bootstrap};
use crate::pki::{Pki, pki_test::pki};
use crate::request::User;

const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

struct World {
    _directory: tempfile::TempDir,
    pki: Pki,
    reader: Arc<FakeReader>,
    authenticator: Authenticator,
}

fn config(client_ca: &str, signing_key: &str) -> AuthnConfig {
    let keys = TokenKeys::from_pem(signing_key, &[]).expect("keys");
    AuthnConfig::new(client_ca.to_owned(), keys, vec![ISSUER.to_owned()])
}

fn world() -> World {
    let directory = tempfile::tempdir().expect("temporary directory");
    let pki = pki(directory.path(), &[]);
    let reader = Arc::new(FakeReader::default());
    let config = config(pki.ca_pem(), &pki.token_key().private_pem);
    let authenticator = Authenticator::new(config, reader.clone()).expect("authenticator");
    reader.put("serviceaccounts", &object("ServiceAccount", "a", "bot", "uid-sa", json!({})));
    reader.put("nodes", &object("Node", "", "n1", "uid-node", json!({})));
    reader.put(
        "pods",
        &object("Pod", "a", "p", "uid-pod", json!({"serviceAccountName": "bot", "nodeName": "n1"})),
    );
    World { _directory: directory, pki, reader, authenticator }
}

fn object(kind: &str, namespace: &str, name: &str, uid: &str, spec: Value) -> Value {
    let mut object =
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "uid": uid}, "spec": spec});
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = namespace.into();
    }
    object
}

fn chain(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().expect("PEM")
}

fn headers(pairs: &[(&str, &str)]) -> HeaderMap {
    let mut map = HeaderMap::new();
    for (name, value) in pairs {
        map.append(
            HeaderName::from_bytes(name.as_bytes()).expect("name"),
            HeaderValue::from_str(value).expect("value"),
        );
    }
    map
}

fn token(world: &World, spec: Value) -> Result<String, String> {
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec});
    let answer = world.authenticator.create_token("a", "bot", request, Timestamp::now());
    answer
        .map(|answer| answer["status"]["token"].as_str().expect("token").to_owned())
        .map_err(|e| e.to_string())
}

fn with_token(world: &World, token: &str) -> Option<User> {
    let headers = headers(&[("authorization", &format!("Bearer {token}"))]);
    now(world.authenticator.authenticate(&[], &headers, "/api/v1/pods")).ok()
}

#[test]
fn certificates_name_user_and_groups() {
    let world = world();
    let node = world.pki.issue_client("system:node:n1", &["system:nodes"]).expect("certificate");
    let user = now(world.authenticator.authenticate(&chain(&node.cert_pem), &HeaderMap::new(), "/api"))
        .expect("user");
    assert_eq!(user.name, "system:node:n1");
    assert_eq!(user.groups, ["system:nodes", "system:authenticated"]);
}

#[test]
fn certificates_of_version_1_name_users_too() {
    let key = world().pki.token_key().private_pem.clone();
    let config = config(include_str!("../../../proto/base/tests/version_1/ca.crt"), &key);
    let authenticator = Authenticator::new(config, Arc::new(FakeReader::default())).expect("authenticator");
    let user_of =
        |pem| now(authenticator.authenticate(&chain(pem), &HeaderMap::new(), "/api")).map(|user| user.name);
    let client = include_str!("../../../proto/base/tests/version_1/client.crt");
    assert_eq!(user_of(client).expect("a user"), "jane");
    let forged = include_str!("../../../proto/base/tests/version_1/forged.crt");
    assert_eq!(user_of(forged).expect_err("another authority").code(), 401);
}

#[test]
fn foreign_and_serving_certificates_are_unauthorized_everywhere() {
    let world = world();
    let foreign =
        self::world().pki.issue_client("kubernetes-admin", &["system:masters"]).expect("certificate");
    let serving = world.pki.serving().clone();
    for pem in [&foreign.cert_pem, &serving.cert_pem] {
        for path in ["/api/v1/pods", "/livez"] {
            let error =
                now(world.authenticator.authenticate(&chain(pem), &HeaderMap::new(), path)).expect_err("401");
            assert_eq!((error.code(), error.to_string().as_str()), (401, "Unauthorized"), "{path}");
        }
    }
}

#[test]
fn without_credentials_one_is_anonymous_where_that_is_allowed() {
    let pki = world().pki;
    let admitted = |anonymous: serde_json::Value, path: &str, token: &[(&str, &str)]| {
        let mut config = config(pki.ca_pem(), &pki.token_key().private_pem);
        config.anonymous = serde_json::from_value(anonymous).expect("a configuration");
        let authenticator =
            Authenticator::new(config, Arc::new(FakeReader::default())).expect("authenticator");
        now(authenticator.authenticate(&[], &headers(token), path))
            .is_ok_and(|user| user == User::anonymous())
    };
    assert!(admitted(json!({"enabled": true}), "/api/v1/pods", &[]));
    assert!(!admitted(json!({"enabled": false}), "/livez", &[]));
    let health = json!({"enabled": true, "conditions": [{"path": "/livez"}]});
    assert!(admitted(health.clone(), "/livez", &[]) && !admitted(health, "/livez/ping", &[]));
    let garbage = [("authorization", "Bearer x.y.z")];
    assert!(!admitted(json!({"enabled": true}), "/livez", &garbage), "a bad token is no anonymous");
}

#[test]
fn tokens_live_as_long_as_what_they_are_bound_to() {
    let world = world();
    let bound = token(
        &world,
        json!({"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "uid-pod"}}),
    );
    let bound = bound.expect("token");
    let user = with_token(&world, &bound).expect("user");
    assert_eq!(user.name, "system:serviceaccount:a:bot");
    assert_eq!(user.uid, "uid-sa");
    assert_eq!(user.groups, ["system:serviceaccounts", "system:serviceaccounts:a", "system:authenticated"]);
    assert_eq!(user.extra["authentication.kubernetes.io/pod-name"], ["p"]);
    assert_eq!(user.extra["authentication.kubernetes.io/node-uid"], ["uid-node"]);
    world.reader.remove("pods", "a", "p");
    assert_eq!(with_token(&world, &bound), None, "pod deleted");

    let plain = token(&world, json!({})).expect("token");
    assert!(with_token(&world, &plain).is_some());
    world.reader.put("serviceaccounts", &object("ServiceAccount", "a", "bot", "uid-other", json!({})));
    assert_eq!(with_token(&world, &plain), None, "account recreated");
}

#[test]
fn a_finalizer_keeps_a_token_valid_for_a_minute_only() {
    let pod_spec = json!({"serviceAccountName": "bot", "nodeName": "n1"});
    let rows = [
        ("serviceaccounts", object("ServiceAccount", "a", "bot", "uid-sa", json!({}))),
        ("pods", object("Pod", "a", "p", "uid-pod", pod_spec)),
        ("secrets", object("Secret", "a", "s", "uid-secret", json!({}))),
        ("nodes", object("Node", "", "n1", "uid-node", json!({}))),
    ];
    for (plural, mut held) in rows {
        let world = world();
        world.reader.put(plural, &held);
        let bound = json!({"apiVersion": "v1", "kind": held["kind"], "name": held["metadata"]["name"]});
        let spec = if plural == "serviceaccounts" { json!({}) } else { json!({"boundObjectRef": bound}) };
        let token = token(&world, spec).expect("token");
        for (age_seconds, is_valid) in [(-3600, true), (0, true), (62, false)] {
            let deleted = Timestamp::from_second(Timestamp::now().as_second() - age_seconds).expect("a time");
            held["metadata"]["deletionTimestamp"] = deleted.to_string().into();
            world.reader.put(plural, &held);
            assert_eq!(with_token(&world, &token).is_some(), is_valid, "{plural} {age_seconds}");
        }
    }
}

#[test]
fn a_bearer_token_that_is_not_ascii_is_not_anonymous() {
    let world = world();
    for token in ["Bearer schlüssel".as_bytes(), b"Bearer schl\xfcssel"] {
        let mut headers = HeaderMap::new();
        headers.insert("authorization", HeaderValue::from_bytes(token).expect("a value"));
        assert_eq!(
            now(world.authenticator.authenticate(&[], &headers, "/livez")).expect_err("401").code(),
            401
        );
    }
}

#[test]
fn a_token_request_names_no_other_account() {
    let world = world();
    let ask = |metadata: Value| {
        let request = json!({"metadata": metadata, "spec": {}});
        world.authenticator.create_token("a", "bot", request, Timestamp::now()).map_err(|error| error.code())
    };
    assert_eq!(ask(json!({"name": "other"})), Err(422));
    assert_eq!(ask(json!({"uid": "of-an-earlier-account"})), Err(409));
    assert_eq!(ask(json!({"labels": {"a": "b"}})).expect("a token")["metadata"]["labels"]["a"], "b");
}

#[test]
fn tokens_for_others_expired_or_forged_are_refused() {
    let world = world();
    let vault = token(&world, json!({"audiences": ["vault"]})).expect("token");
    assert_eq!(with_token(&world, &vault), None, "audience");
    let review = json!({"spec": {"token": vault, "audiences": ["vault", "other"]}});
    let review = now(world.authenticator.token_review(review)).expect("an answer");
    assert_eq!(review["status"]["authenticated"], true);
    assert_eq!(review["status"]["audiences"], json!(["vault"]));

    let long_ago = Timestamp::now() - jiff::SignedDuration::from_hours(3);
    let expired = world.authenticator.create_token("a", "bot", json!({"spec": {}}), long_ago).expect("token");
    assert_eq!(with_token(&world, expired["status"]["token"].as_str().expect("token")), None, "expired");

    let forger = self::world().authenticator;
    let forged = forger.create_token("a", "bot", json!({"spec": {}}), Timestamp::now()).expect("token");
    assert_eq!(with_token(&world, forged["status"]["token"].as_str().expect("token")), None, "forged");
}

#[test]
fn token_requests_are_checked() {
    let world = world();
    let table = [
        (
            json!({"expirationSeconds": 60}),
            "TokenRequest.authentication.k8s.io \"\" is invalid: spec.expirationSeconds: Invalid value: 60: may not specify a duration less than 10 minutes",
        ),
        (
            json!({"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "old"}}),
            "Operation cannot be fulfilled on pods \"p\": the UID in the bound object reference (old) does not match the UID in record. The object might have been deleted and then recreated",
        ),
        (json!({"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "q"}}), "pods \"q\" not found"),
    ];
    for (spec, expected) in table {
        assert_eq!(token(&world, spec).expect_err("refused"), expected);
    }
}

#[test]
fn an_account_that_cannot_be_read_is_not_reported_as_absent() {
    let pki = world().pki;
    let reader = Arc::new(Damaged("serviceaccounts"));
    let authenticator = Authenticator::new(config(pki.ca_pem(), &pki.token_key().private_pem), reader);
    let answer =
        authenticator.expect("authenticator").create_token("a", "bot", json!({"spec": {}}), Timestamp::now());
    assert_eq!(answer.expect_err("no token").code(), 500);
}

#[test]
fn issuer_documents_name_the_key_of_the_tokens() {
    let world = world();
    let issued = token(&world, json!({})).expect("token");
    let key_id = jsonwebtoken::decode_header(&issued).expect("header").kid.expect("kid");
    let jwks = world.authenticator.jwks();
    assert_eq!(jwks["keys"][0]["kid"], key_id);
    assert_eq!(jwks["keys"][0]["use"], "sig");
    assert_eq!(jwks["keys"][0]["alg"], "ES256");
    let configuration = world.authenticator.openid_configuration("10.0.0.1:6443");
    assert_eq!(configuration["jwks_uri"], "https://10.0.0.1:6443/openid/v1/jwks");
    assert_eq!(configuration["id_token_signing_alg_values_supported"], json!(["ES256"]));
}

#[test]
fn impersonation_needs_the_right_for_every_part() {
    let world = world();
    for item in bootstrap::objects() {
        world.reader.put(item.plural, &item.object);
    }
    let authorizer = Authorizer::new(world.reader.clone());
    let root = User { name: "root".into(), groups: vec!["system:masters".into()], ..User::default() };
    let asked = headers(&[
        ("impersonate-user", "jane"),
        ("impersonate-group", "dev"),
        ("impersonate-extra-example.com%2Fscopes", "view"),
    ]);
    let jane = now(impersonate(&authorizer, root.clone(), &asked)).expect("allowed");
    assert_eq!(jane.groups, ["dev", "system:authenticated"]);
    assert_eq!(jane.extra["example.com/scopes"], ["view"]);
    let account = headers(&[("impersonate-user", "system:serviceaccount:a:bot")]);
    let bot = now(impersonate(&authorizer, root, &account)).expect("allowed");
    assert_eq!(bot.groups, ["system:serviceaccounts", "system:serviceaccounts:a", "system:authenticated"]);
    let refused =
        now(impersonate(&authorizer, jane, &headers(&[("impersonate-user", "root")]))).expect_err("no right");
    assert_eq!(
        refused.to_string(),
        r#"users "root" is forbidden: User "jane" cannot impersonate resource "users" in API group "" at the cluster scope"#
    );
}

#[test]
fn a_token_of_a_secret_counts_while_the_secret_holds_it() {
    let (world, stranger) = (world(), world());
    let sign = |signer: &World, uid: &str| {
        let key = TokenKeys::from_pem(&signer.pki.token_key().private_pem, &[]).expect("keys").signing;
        let claims = json!({
            "iss": "kubernetes/serviceaccount", "sub": "system:serviceaccount:a:bot",
            "kubernetes.io/serviceaccount/namespace": "a", "kubernetes.io/serviceaccount/secret.name": "s",
            "kubernetes.io/serviceaccount/service-account.name": "bot",
            "kubernetes.io/serviceaccount/service-account.uid": uid,
        });
        jsonwebtoken::encode(&jsonwebtoken::Header::new(key.algorithm), &claims, &key.key).expect("a token")
    };
    let (good, foreign, former) =
        (sign(&world, "uid-sa"), sign(&stranger, "uid-sa"), sign(&world, "uid-old"));
    assert_eq!(with_token(&world, &good), None, "without its Secret");
    let invalid = json!({ "labels": { "kubernetes.io/legacy-token-invalid-since": "2026-01-01" } });
    let rows = [
        ("held", &good, &good, json!({}), true),
        ("replaced", &good, &former, json!({}), false),
        ("of another key", &foreign, &foreign, json!({}), false),
        ("of a former account", &former, &former, json!({}), false),
        ("being deleted", &good, &good, json!({ "deletionTimestamp": "2026-01-01T00:00:00Z" }), false),
        ("marked invalid", &good, &good, invalid, false),
    ];
    for (case, shown, held, mut metadata, counts) in rows {
        (metadata["namespace"], metadata["name"]) = (json!("a"), json!("s"));
        let data = json!({ "token": BASE64_STANDARD.encode(held) });
        world.reader.put(
            "secrets",
            &json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data }),
        );
        let name = with_token(&world, shown).map(|user| user.name);
        assert_eq!(name.as_deref(), counts.then_some("system:serviceaccount:a:bot"), "{case}");
    }
}

#[test]
fn a_remembered_token_still_needs_its_audience_its_account_and_its_key() {
    let (world, other) = (world(), world());
    let token = token(&world, json!({})).unwrap();
    let keys =
        |world: &World| Arc::new(TokenKeys::from_pem(&world.pki.token_key().private_pem, &[]).unwrap());
    let verifier = super::token::TokenVerifier {
        keys: keys(&world).into(),
        issuers: vec![ISSUER.into()],
        api_audiences: Vec::new(),
        reader: world.reader.clone(),
    };
    let counts_for = |audience: &str| verifier.authenticate_for(&token, &[audience.into()]).is_some();
    assert!(counts_for(ISSUER));
    assert_eq!(verifier.keys.load().verified.lock().len(), 1);
    assert!(!counts_for("vault"));
    for (uid, counts) in [("of a new account", false), ("uid-sa", true)] {
        world.reader.put("serviceaccounts", &object("ServiceAccount", "a", "bot", uid, json!({})));
        assert_eq!(counts_for(ISSUER), counts);
    }
    verifier.keys.store(keys(&other));
    assert!(!counts_for(ISSUER));
}
