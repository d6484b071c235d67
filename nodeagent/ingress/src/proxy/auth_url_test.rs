//! Real requests to Ingresses with an `auth-url`. The test's backend is the authentication server below `/verify`.

use super::annotation_test::{BASIC, ELSEWHERE, ingress, install};
use super::traffic_test::Site;

const SERVICE: &str = "auth-url=http://web.a.svc.cluster.local:1/verify";

fn admin(annotations: &str) -> String {
    ingress("admin", "Prefix", "/admin", annotations)
}

async fn status(site: &Site, path: &str, headers: &str) -> u16 {
    site.get(path, headers).await[9..12].parse().unwrap()
}

#[tokio::test]
async fn the_status_of_the_server_decides() {
    let site = Site::start("").await;
    for url in [SERVICE, "auth-url=https://web.a.svc:7/verify$request_uri"] {
        assert_eq!(install(&site, &admin(url)), "");
        for (verdict, expected) in [(200, 200), (202, 200), (401, 401), (403, 403), (302, 500), (404, 500)] {
            for path in ["/admin", "/Admin%2Fx?a=\""] {
                let answer = site.get(path, &format!("Verdict: {verdict}\n")).await;
                assert!(answer.starts_with(&format!("HTTP/1.1 {expected}")), "{url} {verdict}: {answer}");
                assert_eq!(answer.contains("www-authenticate: Bearer"), expected == 401);
                assert!(!answer.contains("private"), "{answer}");
            }
        }
    }
    for port in [4, 5] {
        install(&site, &admin(&format!("auth-url=http://web.a.svc:{port}/verify")));
        assert_eq!(status(&site, "/admin", "Verdict: 200\n").await, 500);
    }
}

#[tokio::test]
async fn the_server_sees_the_request_and_the_backend_sees_its_answer() {
    let site = Site::start("").await;
    install(&site, &admin(&format!("{SERVICE} auth-method=POST auth-response-headers=X-User,X-Seen,X-Role")));
    let forged = "Verdict: 200\nX-User: forged\nX_Role: forged\nX_Original_URL: lie\nX-Original-URI: lie\n";
    let answer = site.get("/admin?a=b", forged).await;
    let (seen, others): (Vec<&str>, Vec<&str>) = answer.lines().partition(|line| line.starts_with("x-seen="));
    for expected in [
        "=POST /verify ",
        " host:web.a.svc.cluster.local",
        " x-original-url:http://a.test/admin?a=b",
        " x-original-method:GET",
        " x-auth-request-redirect:/admin?a=b",
        " x-forwarded-host:a.test",
        " x-real-ip:127.0.0.1",
    ] {
        assert!(seen[0].contains(expected) && !seen[0].contains("lie"), "{expected}: {answer}");
    }
    assert!(others.contains(&"x-user=ann") && others.contains(&"set-cookie: login=1"), "{answer}");
    assert!(!others.concat().contains("forged"), "{answer}");
    // This spelling is routed to the open Ingress, for which the server of `/admin` cannot vouch.
    let answer = site.get("/ADMIN", forged).await;
    assert!(
        answer.contains("200 OK") && !answer.contains("x-user") && !answer.contains("forged"),
        "{answer}"
    );
}

#[tokio::test]
async fn a_client_is_sent_to_sign_in() {
    let site = Site::start("").await;
    for (annotations, expected) in [
        ("auth-signin=https://b.test/in", "location: https://b.test/in?rd=http://a.test%2Fadmin%3Fa%3Db\n"),
        (
            "auth-signin=/in?x auth-signin-redirect-param=to",
            "http://a.test/in?x&to=http://a.test%2Fadmin%3Fa%3Db\n",
        ),
        ("auth-signin=https://$host/in?rd=$escaped_request_uri", "https://a.test/in?rd=%2Fadmin%3Fa%3Db\n"),
        ("auth-signin=/in", "set-cookie: login=1"),
        ("auth-always-set-cookie=true", "set-cookie: login=1"),
    ] {
        assert_eq!(install(&site, &admin(&format!("{SERVICE} {annotations}"))), "");
        let answer = site.get("/admin?a=b", "").await;
        assert!(answer.contains(expected), "{annotations}: {answer}");
    }
    install(&site, &admin(SERVICE));
    assert!(!site.get("/admin", "").await.contains("set-cookie"));
}

#[tokio::test]
async fn all_checks_must_pass_unless_any_suffices() {
    let site = Site::start("").await;
    let password = "Authorization: Basic YW5uOng=\n";
    let logins = ["", password, "Verdict: 200\n", &format!("{password}Verdict: 200\n")];
    for (annotations, expected) in [
        (BASIC, [401, 401, 401, 200]),
        (ELSEWHERE, [403; 4]),
        (&format!("{BASIC} satisfy=any"), [401, 200, 200, 200]),
        (&format!("{ELSEWHERE} satisfy=any"), [401, 401, 200, 200]),
        ("satisfy=any", [401, 401, 200, 200]),
        ("whitelist-source-range=127.0.0.1 satisfy=any", [200; 4]),
    ] {
        install(&site, &admin(&format!("{SERVICE} auth-response-headers=X-User {annotations}")));
        for (login, expected) in logins.into_iter().zip(expected) {
            let answer = site.get("/admin", &format!("{login}X-User: forged\n")).await;
            let is_right = answer.starts_with(&format!("HTTP/1.1 {expected}")) && !answer.contains("forged");
            assert!(is_right, "{annotations} {login}: {answer}");
        }
    }
}

#[tokio::test]
async fn a_service_of_another_namespace_must_be_offered() {
    let site = Site::start("").await;
    for (offered_to, expected) in [("", 503), ("c", 503), ("c, a", 200), ("*", 200)] {
        let service = format!(
            "Service b/web:
  metadata: {{annotations: {{ingress.balsa.local/auth-url-namespaces: '{offered_to}'}}}}
  spec: {{ports: [{{port: 80}}]}}
EndpointSlice b/web: {{ports: [{{port: LIVE}}]}}\n"
        );
        let events = install(&site, &(service + &admin("auth-url=http://web.b.svc/verify")));
        assert_eq!(events.contains("b/web is in another namespace"), expected == 503, "{events}");
        assert_eq!(status(&site, "/admin", "Verdict: 200\n").await, expected);
    }
}

#[tokio::test]
async fn a_host_is_answered_by_an_open_path_of_the_same_namespace() {
    let site = Site::start("").await;
    let verify = |annotations| ingress("verify", "Prefix", "/verify", annotations);
    let of_login_host = ingress("verify", "Prefix", "/", "").replace("a.test", "login.test");
    let of_other_tenant = |yaml: &str| yaml.replace("Ingress a/", "Ingress b/");
    for (host, other, is_served) in [
        ("$host", verify(""), true),
        ("a.test", verify("force-ssl-redirect=false"), true),
        ("login.test", of_login_host.clone(), true),
        ("$host", String::new(), false),
        ("a.test", String::new(), false),
        ("$host", verify(BASIC), false),
        ("$host", of_other_tenant(&verify("")), false),
        ("login.test", of_other_tenant(&of_login_host), false),
        ("login.test", verify("").replace("a.test", "*.test"), false),
    ] {
        let events = install(&site, &(admin(&format!("auth-url=https://{host}/verify")) + &other));
        assert_eq!(events.contains("answers 503"), !is_served, "{host} {other}: {events}");
        let statuses = [status(&site, "/admin", "").await, status(&site, "/admin", "Verdict: 200\n").await];
        assert_eq!(statuses, if is_served { [401, 200] } else { [503, 503] }, "{host} {other}");
    }
}

/// No request is made, so nothing is dialled.
#[tokio::test]
async fn other_urls_are_refused_unless_their_host_is_listed() {
    let site = Site::start("").await;
    for (annotations, reason) in [
        ("auth-url=https://Login.test/verify", ""),
        ("auth-url=https://login.test:9443/verify", ""),
        ("auth-url=https://login.test:6443/verify", "list HOST:PORT"),
        ("auth-url=https://other.test/verify", "list an outside host"),
        ("auth-url=http://web.a.svc.other.test/verify", "list an outside host"),
        ("auth-url=http://192.0.2.1/verify", "list an outside host"),
        ("auth-url=http://127.0.0.1/verify", "not allowed"),
        ("auth-url=http://localhost./verify", "not allowed"),
        ("auth-url=http://[::ffff:169.254.1.1]/verify", "not allowed"),
        ("auth-url=http://login.test@other.test/", "give a URL"),
        ("auth-url=http://$request_uri", "give a URL"),
        ("auth-url=file://login.test/", "give a URL"),
        ("auth-url=", "give a URL"),
        ("auth-url=https://$host$request_uri", "cannot have variables"),
        ("auth-url=http://gone.a.svc/", "does not exist"),
        ("auth-url=http://gone.b.svc/", "is in another namespace"),
        (&format!("{SERVICE} auth-response-headers=Content-Length"), "frames the message"),
        (&format!("{SERVICE} auth-method=CONNECT"), "give a method"),
        (&format!("{SERVICE} auth-snippet=x"), "does not run snippets"),
        (&format!("{SERVICE} auth-proxy-set-headers=x"), "can restrict access"),
    ] {
        let class = "IngressClass balsa:
  metadata: {annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}
  spec: {controller: balsa.local/ingress}\n";
        let events = site.install_with(&[class, &admin(annotations)].concat(), |input| {
            input.auth_url_hosts =
                crate::fixture::args("--auth-url-hosts=login.test,login.test:9443,127.0.0.1").auth_url_hosts;
        });
        let events = Vec::from_iter(events).concat();
        assert!(events.contains(reason) && events.is_empty() == reason.is_empty(), "{annotations}: {events}");
    }
}
