//! What claims make of a user, and which configurations are refused.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::claims::Claims;
use super::{AuthenticationFile, JwtConfig, Surroundings};

const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt:\n\
                    - issuer: {url: https://issuer.test, audiences: [me]}\n";

fn read(text: &str) -> Result<Vec<JwtConfig>, Vec<String>> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let around = Surroundings { own_issuers: vec!["https://cluster".into()], ..Default::default() };
    let issuers = AuthenticationFile::parse(text)?.issuers(&around);
    issuers.map_err(|errors| errors.iter().map(ToString::to_string).collect())
}

/// `name uid groups extra`, or why there is no user.
fn user(entry: &str, claims: Value) -> String {
    let config = read(&format!("{HEAD}  {}", entry.replace('\n', "\n  "))).expect("valid").remove(0);
    let Value::Object(claims) = claims else { panic!("claims are an object") };
    match config.mapping.user_of(claims) {
        Ok(user) => format!("{} {} {:?} {:?}", user.name, user.uid, user.groups, user.extra),
        Err(why) => why,
    }
}

#[test]
fn claims_become_users() {
    let by_claim = "claimMappings: {username: {claim: email, prefix: 'o:'}, groups: {claim: roles, prefix: 'r:'}}\n\
                    claimValidationRules: [{claim: hd, requiredValue: x}]";
    let jane = json!({"email": "jane", "roles": ["a", "b"], "hd": "x", "jti": "7"});
    let with = |field: &str, value: Value| {
        let mut claims = jane.clone();
        claims[field] = value;
        claims
    };
    let id = r#"{"authentication.kubernetes.io/credential-id": ["JTI=7"]}"#;
    assert_eq!(user(by_claim, jane.clone()), format!(r#"o:jane  ["r:a", "r:b"] {id}"#));
    assert_eq!(user(by_claim, with("roles", json!("a"))), format!(r#"o:jane  ["r:a"] {id}"#));
    assert_eq!(user(by_claim, with("email_verified", json!(false))), "email not verified");
    let wrong = "required claim hd value does not match. Got = y, want = x";
    assert_eq!(user(by_claim, with("hd", json!("y"))), wrong);

    let by_expression = "claimMappings:\n  username: {expression: 'claims.sub + \"@\" + claims.tenant.name'}\n  \
                         groups: {expression: 'claims.?roles.orValue([])'}\n  uid: {claim: oid}\n  \
                         extra: [{key: example.org/level, valueExpression: 'claims.level >= 2 ? \"high\" : \"\"'}]\n\
                         claimValidationRules: [{expression: 'claims.exp - claims.nbf <= 3600', message: too long}]\n\
                         userValidationRules: [{expression: \"!user.username.startsWith('system:')\", message: reserved}]";
    let claims = |sub: &str, exp: i64| json!({"sub": sub, "tenant": {"name": "t"}, "oid": "u1", "level": 2, "nbf": 0, "exp": exp, "roles": ["a", ""]});
    assert_eq!(user(by_expression, claims("joe", 60)), r#"joe@t u1 ["a"] {"example.org/level": ["high"]}"#);
    let rule = "error evaluating claim validation expression: validation expression 'claims.exp - claims.nbf <= 3600' \
                failed: too long";
    assert_eq!(user(by_expression, claims("joe", 7200)), rule);
    let rule = "error evaluating user info validation rule: validation expression \
                '!user.username.startsWith('system:')' failed: reserved";
    assert_eq!(user(by_expression, claims("system:admin", 60)), rule);
}

#[test]
fn wrong_configurations_are_told_with_their_place() {
    let refused = |entry: &str| read(&format!("{HEAD}  {entry}")).err().expect("refused");
    assert_eq!(
        refused("claimMappings: {username: {claim: sub}}"),
        [
            "jwt[0].claimMappings.username.prefix: Required value: prefix is required when claim is set. It can be set to an empty string to disable prefixing"
        ]
    );
    assert_eq!(
        refused("claimMappings: {username: {expression: claims.email}}").len(),
        1,
        "an email must have been verified"
    );
    let issuer = "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: AuthenticationConfiguration\njwt: [{issuer: {url: \
                  'https://cluster', audiences: [a, b]}, claimMappings: {username: {claim: sub, prefix: ''}}}]";
    assert_eq!(
        read(issuer).err().expect("refused"),
        [
            "jwt[0].issuer.url: Invalid value: \"https://cluster\": URL must not overlap with disallowed issuers: [https://cluster]",
            "jwt[0].issuer.audienceMatchPolicy: Invalid value: \"\": audienceMatchPolicy must be MatchAny for multiple audiences",
        ]
    );
}

#[test]
fn tokens_count_for_their_audience_and_time() {
    use base64::Engine as _;
    let now = Timestamp::from_second(1_000_000).expect("a time");
    let check = |claims: Value| {
        let payload = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims.to_string());
        Claims::untrusted(&format!("h.{payload}.s")).expect("a token").check(&["me".into()], now)
    };
    assert_eq!(check(json!({"aud": ["you", "me"], "exp": 1_000_001, "nbf": 1_000_060})), Ok(()));
    assert!(
        check(json!({"aud": "you", "exp": 1_000_001})).is_err_and(|why| why.starts_with("expected audience"))
    );
    assert!(
        check(json!({"aud": "me", "exp": 999_999})).is_err_and(|why| why.starts_with("token is expired"))
    );
    assert_eq!(check(json!({"aud": "me", "exp": "2000000", "nbf": "999999.5", "iat": null})), Ok(()));
    for start in [json!(1_000_061), json!("1000061"), json!(1e30), json!("soon"), json!(true), json!([1])] {
        assert!(check(json!({"aud": "me", "exp": 2_000_000, "nbf": start})).is_err(), "{start}");
    }
    assert!(check(json!({"aud": ["me", 7], "exp": 2_000_000})).is_err());
}
