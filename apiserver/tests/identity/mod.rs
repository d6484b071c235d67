//! Tokens and rights that others decide on: issuers of OpenID Connect and webhooks, over TLS, beside the server's own.

mod legacy_tokens;
mod remote;

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use balsa_apiserver::limits::WEBHOOK_CALLS;
use balsa_apiserver::pki::Pki;
use http::Method;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::SELF_REVIEWS;
use crate::harness::{Client, Cluster, NEEDS_KUBECTL, until};
use remote::{Remote, Signer};

fn write(directory: &Path, name: &str, text: &str) -> String {
    let path = directory.join(name);
    std::fs::write(&path, text).expect("written");
    path.display().to_string()
}

/// `code`, or the name and groups of whoever has the token.
async fn whoami(client: &Client, token: &str) -> String {
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
    let authorization = format!("Bearer {token}");
    let headers = [("content-type", "application/json"), ("authorization", authorization.as_str())];
    let reply = client.send(Method::POST, SELF_REVIEWS, &headers, review.to_string()).await;
    if reply.code != 201 {
        return reply.code.to_string();
    }
    let info = &reply.json()["status"]["userInfo"];
    let groups = info["groups"].as_array().into_iter().flatten().filter_map(Value::as_str);
    format!("{} {}", info["username"].as_str().unwrap_or_default(), groups.collect::<Vec<_>>().join(","))
}

fn authentication(issuer: &Remote, pki: &Pki, prefix: &str) -> String {
    json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration",
        "jwt": [{
            "issuer": {"url": issuer.url, "audiences": ["kube"], "certificateAuthority": pki.ca_pem()},
            "claimMappings": {
                "username": {"expression": format!("'{prefix}' + claims.sub")},
                "groups": {"claim": "groups", "prefix": ""},
            },
        }],
    })
    .to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_of_every_sort_name_their_users() {
    let mut remote = None;
    let mut signer = None;
    let cluster = Cluster::start_with(async |pki, directory| {
        let own = Signer::new(pki);
        let jwks = own.jwks.clone();
        let url = std::sync::Arc::new(std::sync::OnceLock::<String>::new());
        let known = url.clone();
        let server = Remote::start(pki, move |path, body| {
            let url = known.get().cloned().unwrap_or_default();
            Some(match path {
                "/.well-known/openid-configuration" => {
                    json!({"issuer": url, "jwks_uri": format!("{url}/keys")})
                }
                "/keys" => jwks.clone(),
                _ if body["spec"]["token"] == "elsewhere" => json!({
                    "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
                    "status": {"authenticated": true, "user": {"username": "wendy", "groups": ["hooked"]}},
                }),
                _ => json!({"kind": "TokenReview", "apiVersion": "authentication.k8s.io/v1", "status": {}}),
            })
        })
        .await;
        url.set(server.url.clone()).expect("set once");
        let webhook = server.kubeconfig(directory, "/tokens").display().to_string();
        let flags = vec![
            format!("--token-auth-file={}", write(directory, "tokens.csv", "static,stan,7,\"a,b\"\n")),
            "--enable-bootstrap-token-auth".into(),
            format!(
                "--authentication-config={}",
                write(directory, "authn.json", &authentication(&server, pki, "o:"))
            ),
            format!("--authentication-token-webhook-config-file={webhook}"),
            "--authentication-token-webhook-version=v1".into(),
        ];
        (remote, signer) = (Some(server), Some(own));
        flags
    });
    let cluster = cluster.await;
    let (remote, signer) = (remote.expect("started"), signer.expect("made"));
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "bootstrap.kubernetes.io/token",
        "metadata": {"name": "bootstrap-token-abcdef"},
        "stringData": {
            "token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true",
        },
    });
    cluster.admin().post("/api/v1/namespaces/kube-system/secrets", &secret).await.ok();
    let now = Timestamp::now().as_second();
    let claims =
        json!({"iss": remote.url, "sub": "olga", "aud": "kube", "exp": now + 600, "groups": ["dev"]});
    let token = signer.sign(&claims);
    let client = cluster.nobody();
    until("the issuer has told its keys", async || (whoami(&client, &token).await != "401").then_some(()))
        .await;
    let metrics = cluster.admin().get("/metrics").await.text();
    for (name, label) in [("timestamp_seconds", "result=\"success"), ("key_set_info", ",hash=\"sha256:")] {
        assert!(
            metrics.lines().any(|it| it.contains(&format!("jwks_fetch_last_{name}")) && it.contains(label)),
            "{name}"
        );
    }
    for (token, user) in [
        (token.as_str(), "o:olga dev,system:authenticated"),
        ("static", "stan a,b,system:authenticated"),
        ("abcdef.0123456789abcdef", "system:bootstrap:abcdef system:bootstrappers,system:authenticated"),
        ("elsewhere", "wendy hooked,system:authenticated"),
        ("unknown", "401"),
        (&signer.sign(&json!({"iss": remote.url, "sub": "olga", "aud": "other", "exp": now + 600})), "401"),
        (&signer.sign(&json!({"iss": remote.url, "sub": "olga", "aud": "kube", "exp": now - 1})), "401"),
    ] {
        assert_eq!(whoami(&client, token).await, user);
    }
    // Its answer counts for a while.
    remote.take_asked();
    whoami(&client, "elsewhere").await;
    assert_eq!(remote.take_asked(), [] as [Value; 0]);
    kubectl_knows(&cluster, &token, "o:olga");

    let file = cluster.path("authn.json");
    std::fs::write(file, authentication(&remote, &cluster.pki, "new:")).expect("written");
    std::fs::write(cluster.path("tokens.csv"), "other,stan,7\n").expect("written");
    until("the new files count", async || {
        let is_new = whoami(&client, &token).await.starts_with("new:olga");
        (is_new && whoami(&client, "static").await == "401").then_some(())
    })
    .await;
    assert_eq!(whoami(&client, "other").await, "stan system:authenticated");
}

#[tokio::test(flavor = "multi_thread")]
async fn junk_tokens_from_one_address_leave_the_webhook_to_others() {
    let mut remote = None;
    let cluster = Cluster::start_with(async |pki, directory| {
        let known =
            json!({"kind": "TokenReview", "status": {"authenticated": true, "user": {"username": "wendy"}}});
        let server =
            Remote::start(pki, move |_, body| (body["spec"]["token"] == "good").then(|| known.clone())).await;
        let webhook = server.kubeconfig(directory, "/tokens");
        remote = Some(server);
        vec![format!("--authentication-token-webhook-config-file={}", webhook.display())]
    });
    let cluster = cluster.await;
    let (remote, share) = (remote.expect("started"), WEBHOOK_CALLS / 2);
    let mut junk = JoinSet::new();
    for number in 0..=share {
        let client = cluster.nobody();
        junk.spawn(async move { whoami(&client, &format!("junk-{number}")).await });
    }
    let asked = || remote.asked.lock().expect("no panic").len();
    until("the junk fills its share", async || (asked() >= share).then_some(())).await;
    let other = cluster.nobody().at(Ipv4Addr::new(127, 0, 0, 2));
    assert_eq!(whoami(&other, "good").await, "wendy system:authenticated");
    assert!(junk.try_join_next().is_none(), "the good token waited until junk had timed out");
}

fn kubectl_knows(cluster: &Cluster, token: &str, name: &str) {
    let ca = cluster.path("pki").join("ca.crt").display().to_string();
    let server = format!("https://localhost:{}", cluster.port);
    let words =
        ["--kubeconfig=/dev/null", "--server", &server, "--certificate-authority", &ca, "--token", token];
    let question = ["auth", "whoami", "-o", "jsonpath={.status.userInfo.username}"];
    let said = Command::new("kubectl").args(words).args(question).output().expect(NEEDS_KUBECTL);
    assert_eq!(String::from_utf8_lossy(&said.stdout), name, "{}", String::from_utf8_lossy(&said.stderr));
}

fn authorization(remote: &Remote, directory: &Path, conditions: &[&str]) -> String {
    let conditions: Vec<Value> = conditions.iter().map(|text| json!({"expression": text})).collect();
    json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration",
        "authorizers": [
            {"type": "Node", "name": "node"},
            {"type": "Webhook", "name": "guard", "webhook": {
                "timeout": "1s", "subjectAccessReviewVersion": "v1", "matchConditionSubjectAccessReviewVersion": "v1",
                "failurePolicy": "Deny", "matchConditions": conditions,
                "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": remote.kubeconfig(directory, "/rights")},
            }},
            {"type": "RBAC", "name": "rbac"},
        ],
    })
    .to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_decides_only_on_what_it_is_asked_about() {
    let mut remote = None;
    let only_secrets = "has(request.resourceAttributes) && request.resourceAttributes.resource == 'secrets'";
    let cluster = Cluster::start_with(async |pki, directory| {
        let server = Remote::start(pki, |_, review| {
            let attributes = &review["spec"]["resourceAttributes"];
            let status = match attributes["namespace"].as_str() {
                Some("open") => json!({"allowed": true, "reason": "open to all"}),
                Some("shut") => json!({"allowed": false, "denied": true, "reason": "shut"}),
                Some("odd") => return Some(json!(["nonsense"])),
                Some("hangs") => return None,
                _ => json!({"allowed": false}),
            };
            Some(json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "status": status}))
        })
        .await;
        let config = authorization(&server, directory, &[only_secrets]);
        let flags = vec![format!("--authorization-config={}", write(directory, "authz.json", &config))];
        remote = Some(server);
        flags
    });
    let cluster = cluster.await;
    let remote = remote.expect("started");
    let jane = cluster.user("jane", &[]);
    let secrets = |namespace: &str| format!("/api/v1/namespaces/{namespace}/secrets");
    assert_eq!(
        jane.get(&format!("{}?labelSelector=a%3Db&fieldSelector=type%3Dx", secrets("open"))).await.code,
        200
    );
    let asked = remote.take_asked().remove(0);
    let attributes = &asked["spec"]["resourceAttributes"];
    assert_eq!(asked["spec"]["user"], "jane");
    let requirement =
        |key: &str, value: &str| json!({"requirements": [{"key": key, "operator": "In", "values": [value]}]});
    assert_eq!(attributes["labelSelector"], requirement("a", "b"));
    assert_eq!(attributes["fieldSelector"], requirement("type", "x"));

    let forbidden = |namespace: &str, why: &str| {
        format!(
            "403 Forbidden: secrets is forbidden: User \"jane\" cannot list resource \"secrets\" in API group \"\" in the namespace \"{namespace}\"{why}"
        )
    };
    assert_eq!(jane.get(&secrets("shut")).await.failure(), forbidden("shut", ": shut"));
    assert_eq!(jane.get(&secrets("else")).await.failure(), forbidden("else", ""));
    assert_eq!(jane.get(&secrets("odd")).await.code, 500);
    let hanging = tokio::spawn({
        let (jane, path) = (jane.clone(), secrets("hangs"));
        async move { jane.get(&path).await.code }
    });
    // Others are answered meanwhile, and the hanging one within its time.
    assert_eq!(jane.get("/version").await.code, 200);
    assert_eq!(cluster.admin().get(&secrets("hangs")).await.code, 200);
    assert!(!hanging.is_finished());
    assert_eq!(hanging.await.expect("an answer"), 500);

    let review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
        "spec": {"user": "jane", "resourceAttributes": {
            "verb": "get", "resource": "secrets", "namespace": "shut",
            "labelSelector": {"requirements": [{"key": "a", "operator": "Gt", "values": ["1"]}]},
        }},
    });
    let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
    assert_eq!(
        cluster.admin().post(path, &review).await.ok()["status"],
        json!({
            "allowed": false, "denied": true, "reason": "shut",
            "evaluationError": "spec.resourceAttributes.labelSelector ignored due to parse error",
        })
    );

    // Read again when it changes: now it is asked about everything but these.
    let directory = cluster.path("");
    let config = authorization(&remote, &directory, &["request.resourceAttributes.resource != 'secrets'"]);
    std::fs::write(directory.join("authz.json"), config).expect("written");
    let maps = "/api/v1/namespaces/open/configmaps";
    jane.until_code(maps, 200).await;
    assert_eq!(jane.get(&secrets("open")).await.code, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_credentials_roles_decide() {
    let cluster = Cluster::start().await;
    let nobody = cluster.nobody();
    for (path, code) in [("/livez", 200), ("/version", 200), ("/api/v1/namespaces", 403), ("/metrics", 403)] {
        assert_eq!(nobody.get(path).await.code, code, "{path}");
    }
    assert_eq!(
        nobody.get("/api/v1/namespaces").await.failure(),
        "403 Forbidden: namespaces is forbidden: User \"system:anonymous\" cannot list resource \"namespaces\" in API group \
         \"\" at the cluster scope"
    );
    cluster.admin().bind_role("open", "view", "system:anonymous", None).await;
    nobody.until_code("/api/v1/namespaces", 200).await;
}
