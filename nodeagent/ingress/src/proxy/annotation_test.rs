//! Real requests from 127.0.0.1 to Ingresses with annotations.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;

use super::traffic_test::{Site, read_until};

const NGINX: &str = "nginx.ingress.kubernetes.io";
pub(super) const ELSEWHERE: &str = "whitelist-source-range=10.0.0.0/8";
pub(super) const BASIC: &str = "auth-type=basic auth-secret=users";

/// `annotations` are `NAME=VALUE` words. A name without a prefix is one of ingress-nginx.
pub(super) fn ingress(name: &str, path_type: &str, path: &str, annotations: &str) -> String {
    let annotation = |word: &str| {
        let (name, value) = word.split_once('=').unwrap();
        (if name.contains('/') { name.to_owned() } else { format!("{NGINX}/{name}") }, json!(value))
    };
    let annotations: Value = annotations.split_whitespace().map(annotation).collect();
    let backend = json!({ "service": { "name": "web", "port": { "number": 1 } } });
    let paths = json!([{ "path": path, "pathType": path_type, "backend": backend }]);
    let spec = json!({ "rules": [{ "host": "a.test", "http": { "paths": paths } }] });
    format!("Ingress a/{name}: {}\n", json!({ "metadata": { "annotations": annotations }, "spec": spec }))
}

/// Adds the default class, an open Ingress for `/`, and Secrets in which the password of ann is `x`. Returns the events.
pub(super) fn install(site: &Site, objects: &str) -> String {
    let hash = "$apr1$ab$eIePjsejfBGR8ITtu2z0U1";
    let [file, hash, plain] =
        [&format!("# staff\r\nann:{hash}:Ann\r\n"), hash, "ann:hidden"].map(|it| BASE64_STANDARD.encode(it));
    let common = format!(
        "IngressClass balsa:
  metadata: {{annotations: {{ingressclass.kubernetes.io/is-default-class: 'true'}}}}
  spec: {{controller: balsa.local/ingress}}
Secret a/users: {{data: {{auth: '{file}'}}}}
Secret b/users: {{data: {{auth: '{file}'}}}}
Secret a/map: {{data: {{ann: '{hash}'}}}}
Secret a/plain: {{data: {{auth: '{plain}'}}}}\n"
    );
    Vec::from_iter(site.install(&[&common, &ingress("open", "Prefix", "/", ""), objects].concat())).join("\n")
}

pub(super) async fn status(site: &Site, path: &str, login: &str) -> u16 {
    let header = format!("Authorization: Basic {}\n", BASE64_STANDARD.encode(login));
    site.get(path, if login.is_empty() { "" } else { &header }).await[9..12].parse().unwrap()
}

#[tokio::test]
async fn addresses_and_passwords_are_checked() {
    let site = Site::start("").await;
    for (annotations, without_password, with_password) in [
        (ELSEWHERE, 403, 403),
        ("whitelist-source-range=::/0,127.0.0.0/8,127.0.0.0/32", 200, 200),
        ("allowlist-source-range=127.0.0.1", 200, 200),
        ("allowlist-source-range=127.0.0.2,::/0", 403, 403),
        ("denylist-source-range=127.0.0.9/24 allowlist-source-range=0.0.0.0/0", 403, 403),
        ("denylist-source-range=10.0.0.0/8", 200, 200),
        (BASIC, 401, 200),
        ("auth-type=basic auth-secret=a/map auth-secret-type=auth-map", 401, 200),
        (&format!("{BASIC} {ELSEWHERE}"), 403, 403),
        (&format!("{BASIC} {ELSEWHERE} satisfy=any"), 401, 200),
        (&format!("{BASIC} denylist-source-range=10.0.0.0/8 satisfy=any"), 401, 200),
        (&format!("{BASIC} whitelist-source-range=127.0.0.1 satisfy=any"), 200, 200),
    ] {
        assert_eq!(install(&site, &ingress("admin", "Prefix", "/admin", annotations)), "");
        assert_eq!(status(&site, "/admin", "ann:x").await, with_password, "{annotations}");
        for login in ["", "ann:y", "ann:", "bob:x", "ann"] {
            assert_eq!(status(&site, "/admin", login).await, without_password, "{annotations} {login}");
        }
    }
    install(&site, &ingress("admin", "Prefix", "/admin", &format!("{BASIC} auth-realm=\"staff\"")));
    assert!(site.get("/admin", "").await.contains(r#"www-authenticate: Basic realm="\"staff\"""#));
    assert!(!site.get("/admin", "Authorization: Basic YW5uOng=\n").await.contains("authorization="));
    assert!(site.get("/", "Authorization: Basic YW5uOng=\n").await.contains("authorization="));
}

#[tokio::test]
async fn a_route_whose_restriction_cannot_be_enforced_is_not_served() {
    let site = Site::start("").await;
    for (annotations, reason) in [
        ("traefik.ingress.kubernetes.io/router.middlewares=auth", "router.middlewares can restrict access"),
        ("traefik.ingress.kubernetes.io/router.tls.options=mtls", "tls.options can restrict access"),
        ("auth-signin=http://login.test", "auth-signin can restrict access"),
        ("configuration-snippet=x permanent-redirect=https://b.test", "snippet can restrict access"),
        ("permanent-redirect=b.test", "give a path, or a URL"),
        ("backend-protocol=HTTPS proxy-ssl-verify=on", "authenticate the backend"),
        ("backend-protocol=GRPCS proxy-ssl-secret=a/ca", "authenticate the backend"),
        ("whitelist-source-range=", "is no address"),
        ("whitelist-source-range=127.0.0.1,10.0.0.0/33", "is no address"),
        ("auth-type=basic", "need each other"),
        ("auth-secret=users", "need each other"),
        ("auth-type=digest auth-secret=users", "give basic"),
        ("auth-type=basic auth-secret=gone", "is missing"),
        ("auth-type=basic auth-secret=b/users", "in the namespace of the Ingress"),
        ("auth-type=basic auth-secret=map", "no key auth"),
        ("auth-type=basic auth-secret=plain", "line 1 is no bcrypt"),
        ("ssl-redirect=yes", "true or false"),
        ("proxy-body-size=99999999999g", "give a size"),
        ("rewrite-target=/$host", "only variables"),
    ] {
        let events = install(&site, &ingress("admin", "Prefix", "/admin", annotations));
        assert!(events.contains(reason) && !events.contains("hidden"), "{annotations}: {events}");
        for (path, expected) in [("/admin/x", 503), ("/admin%2Fx", 503), ("/other", 200)] {
            assert_eq!(status(&site, path, "ann:x").await, expected, "{annotations} {path}");
        }
    }
    let events = install(&site, &ingress("admin", "Prefix", "/admin", "auth-tls-secret=ca"));
    assert!(events.contains("the Ingress admin restrict all of it"), "{events}");
    assert_eq!(status(&site, "/other", "").await, 503);
    let canary = ingress("canary", "Prefix", "/admin", "canary=true");
    install(&site, &(canary + &ingress("main", "Prefix", "/admin", BASIC)));
    assert_eq!(status(&site, "/admin", "").await, 401);
}

#[tokio::test]
async fn no_spelling_of_a_path_avoids_its_restriction() {
    let site = Site::start("").await;
    let regex = format!("{ELSEWHERE} use-regex=true");
    let spellings = r"/a/admin/x //a///admin/x /a/%61dmin/x /a/%2561dmin/x /a%2fadmin/x /a/admin%2Fx /%2Fa/admin/x /A/Admin/x
        /a/admin;v=1/x /;/a/admin/x /a;%2Fb/admin/x /a\admin\x /a%5cadmin/x /a/admin./x /a/admin%20/x /a/admin/x/ /a/admin/x#y
        http://a.test/a/admin/x /a/admin%2Fpublic%2Fx/../../x /a/admin/public/..;/x";
    for (path_type, path, annotations) in [
        ("Prefix", "/a/admin", ELSEWHERE),
        ("Exact", "/a/admin/x", ELSEWHERE),
        ("ImplementationSpecific", "/a/adm", ELSEWHERE),
        ("ImplementationSpecific", "/a/admin/*", ELSEWHERE),
        ("ImplementationSpecific", "/a/(admin|root)/.+", &regex),
        ("ImplementationSpecific", "/a/(?!public)", &regex),
    ] {
        install(&site, &ingress("admin", path_type, path, annotations));
        for spelling in spellings.split_whitespace() {
            let expected = if spelling.contains("..") { 400 } else { 403 };
            assert_eq!(status(&site, spelling, "").await, expected, "{path} {spelling}");
        }
        assert_eq!(status(&site, "/b//%2F;X", "").await, 200, "{path}");
    }
    let all = ingress("all", "ImplementationSpecific", "/()(.*)", "use-regex=true");
    install(&site, &(all + &ingress("admin", "Prefix", "/admin", ELSEWHERE)));
    assert_eq!([status(&site, "/admin", "").await, status(&site, "/other", "").await], [403, 200]);
    let public = ingress("public", "Prefix", "/admin/public", "");
    install(&site, &(public + &ingress("admin", "Prefix", "/admin", ELSEWHERE)));
    for (path, expected) in [
        ("/admin/public//%2F", 200),
        ("/administrator", 200),
        ("/admin/PUBLIC", 403),
        ("/admin//public", 403),
    ] {
        assert_eq!(status(&site, path, "").await, expected, "{path}");
    }
}

#[tokio::test]
async fn rewrites_and_redirects_follow_ingress_nginx() {
    let site = Site::start("").await;
    let tls = "Ingress a/tls: {spec: {tls: [{hosts: ['*.test']}]}}\n";
    let long = format!("/app/{}", "a".repeat(9000));
    for (path, annotations, other, request, expected) in [
        ("/app(/|$)(.*)", "rewrite-target=/$2", "", "/app/a%20b/c?q=1", "\n/a%20b/c?q=1 HTTP"),
        ("/app(/|$)(.*)", "rewrite-target=/$2", "", "/APP", "\n/ HTTP"),
        ("/app(/|$)(.*)", "rewrite-target=/$2", "", "/apple", "\n/apple HTTP"),
        ("/app/(.*)", "rewrite-target=/x?p=$1", "", "/app/a&b?q", "\n/x?p=a%26b&q HTTP"),
        ("/app/(.*)", "rewrite-target=$1?", "", "/app/a?q", "\n/a HTTP"),
        ("/app/(.*)", "rewrite-target=https://b.test/$1", "", "/app/a", "location: https://b.test/a"),
        ("/app/(.*)", "use-regex=true", "", &long, "414 URI Too Long"),
        ("/app(.*)", "rewrite-target=/files/$1", "", "/app../secret", "400 Bad Request"),
        ("/app", "rewrite-target=/", "", "/app/a", "\n/ HTTP"),
        ("/app", "rewrite-target=/app", "", "/app/a", "\n/app/a HTTP"),
        ("/app", "ssl-redirect=true", "", "/app", "200 OK"),
        ("/app", "ssl-redirect=false", tls, "/app", "200 OK"),
        ("/app", "ssl-redirect=true rewrite-target=/", tls, "/app//a?q", "location: https://a.test/app//a?q"),
        ("/app", &format!("force-ssl-redirect=true {BASIC}"), "", "/app", "308 Permanent Redirect"),
        ("/app", "traefik.ingress.kubernetes.io/router.entrypoints=websecure", tls, "/app", "308 Permanent"),
    ] {
        install(&site, &(ingress("app", "ImplementationSpecific", path, annotations) + other));
        let answer = site.get(request, "").await;
        assert!(answer.contains(expected), "{path} {annotations} {request}: {answer}");
    }
}

#[tokio::test]
async fn bodies_above_the_size_are_refused() {
    let site = Site::start("").await;
    for (size, header, body, expected) in [
        ("3", "Content-Length: 3", "abc", "200"),
        ("0", "Content-Length: 3", "abc", "200"),
        ("1k", "Content-Length: 1025", "", "413"),
        ("3", "Transfer-Encoding: chunked", "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", "200"),
        ("3", "Transfer-Encoding: chunked", "2\r\nab\r\n2\r\ncd\r\n", "413"),
    ] {
        install(&site, &ingress("app", "Prefix", "/app", &format!("proxy-body-size={size}")));
        let mut stream = site.send("PUT /app", &format!("{header}\n")).await;
        stream.write_all(body.as_bytes()).await.unwrap();
        assert_eq!(&read_until(&mut stream, "\r\n").await[9..12], expected, "{size} {header}");
    }
    install(&site, &ingress("app", "Prefix", "/app", &format!("proxy-body-size=3 {BASIC}")));
    let mut stream = site.send("PUT /app", "Content-Length: 4\n").await;
    assert_eq!(
        &read_until(&mut stream, "\r\n").await[9..12],
        "413",
        "the size is checked before the password"
    );
}
