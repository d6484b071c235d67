//! Providers as shell scripts, which append each request to a file.

use k8s_openapi::api::authentication::v1::TokenRequest;
use k8s_openapi::api::core::v1::ServiceAccount;
use serde_json::{Value, from_value};

use super::*;

const VERSION: &str = "credentialprovider.kubelet.k8s.io/v1";

struct Accounts;

type Reply<T> = Result<T, balsa_client::Error>;

#[async_trait::async_trait]
impl ApiLink for Accounts {
    async fn service_account(&self, key: &ObjectKey) -> Reply<ServiceAccount> {
        let annotations = (key.name != "bare").then(|| json!({ "role": "puller", "private": "x" }));
        Ok(from_value(json!({ "metadata": { "annotations": annotations } })).unwrap())
    }

    async fn service_account_token(&self, _: &ObjectKey, request: &TokenRequest) -> Reply<TokenRequest> {
        Ok(from_value(json!({ "status": { "token": json!(request)["spec"]["audiences"][0] } })).unwrap())
    }
}

/// Pulls are written `pod account image`. Returns their passwords, and the requests that the program got.
async fn run(changes: Value, scope: &str, pulls: &[&str]) -> Result<(String, Vec<Value>), String> {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("requests");
    let response = json!({ "kind": "CredentialProviderResponse", "apiVersion": VERSION, "cacheKeyType": scope,
                           "auth": { "*.test": { "username": "u", "password": "p" } } });
    let mut provider = json!({
        "name": "sh", "matchImages": ["*.test"], "defaultCacheDuration": "1h", "apiVersion": VERSION,
        "args": ["-c", "cat >> $0; echo \"$ANSWER\"", log], "env": [{ "name": "ANSWER", "value": response.to_string() }],
    });
    provider.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    let file = json!({ "kind": "CredentialProviderConfig", "providers": [provider] });
    std::fs::write(folder.path().join("a.json"), file.to_string()).unwrap();
    let provider = config::load(folder.path(), "/bin".as_ref()).map_err(|it| it.to_string())?.remove(0);
    let (plugin, mut passwords) = (Plugin::new(provider, Arc::new(Accounts)), String::new());
    for pull in pulls {
        let words: Vec<_> = pull.split(' ').collect();
        let pod = from_value(
            json!({ "metadata": { "uid": words[0] }, "spec": { "serviceAccountName": words[1] } }),
        )
        .unwrap();
        let credentials = plugin.credentials(&pod, words[2]).await?;
        let is_shared = |it: &Credential| it.grants == [crate::worker::image_access::Grant::AllPods];
        assert!(credentials.iter().all(|it| is_shared(it) == changes["tokenAttributes"].is_null()));
        passwords += credentials.first().map_or("-", |it| &it.auth.password);
    }
    Ok((passwords, std::fs::read_to_string(log).unwrap().lines().map(|it| it.parse().unwrap()).collect()))
}

fn with_token(audience: &str, cache: &str) -> Value {
    json!({ "tokenAttributes": { "serviceAccountTokenAudience": audience, "cacheType": cache,
                                 "requireServiceAccount": true, "requiredServiceAccountAnnotationKeys": ["role"] } })
}

#[tokio::test]
async fn answers_are_cached_by_their_scope() {
    let pulls = ["1 a a.test/x:1", "2 b a.test/x:2", "1 a a.test/y", "1 a b.test/x", "1 a busybox"];
    for (scope, life, calls) in
        [("Global", "1h", 1), ("Registry", "1h", 2), ("Image", "1h", 3), ("Global", "0s", 4)]
    {
        let (passwords, requests) =
            run(json!({ "defaultCacheDuration": life }), scope, &pulls).await.unwrap();
        assert_eq!((passwords.as_str(), requests.len()), ("pppp-", calls), "{scope} {life}");
    }
}

#[tokio::test]
async fn answers_for_a_token_are_not_shared_with_other_accounts() {
    let pulls = ["1 a a.test/x", "1 a a.test/x", "2 a a.test/x", "3 b a.test/x", "4 bare a.test/x"];
    for (cache, calls) in [("ServiceAccount", 2), ("Token", 3)] {
        let (passwords, requests) = run(with_token("registry", cache), "Global", &pulls).await.unwrap();
        assert_eq!((passwords.as_str(), requests.len()), ("pppp-", calls), "{cache}");
        let expected = json!({ "kind": "CredentialProviderRequest", "apiVersion": VERSION, "image": "a.test/x",
                               "serviceAccountToken": "registry", "serviceAccountAnnotations": { "role": "puller" } });
        assert_eq!(requests[0], expected);
    }
}

#[tokio::test]
async fn mistakes_are_named() {
    for (changes, words) in [
        (json!({ "name": "absent" }), "no executable file"),
        (json!({ "matchImage": [] }), "unknown field"),
        (json!({ "args": ["-c", "echo denied >&2; exit 3"] }), "denied"),
        (json!({ "args": ["-c", "echo {}"] }), "no valid CredentialProviderResponse"),
        (json!({ "args": ["-c", "yes"] }), "more than"),
        (with_token("p", "ServiceAccount"), "needs cacheType Token"),
    ] {
        let error = run(changes, "Image", &["1 a a.test/x"]).await.unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}
