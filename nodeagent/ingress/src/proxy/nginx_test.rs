//! Real requests to Ingresses that rely on ingress-nginx's defaults, and on its annotations for backends and redirects.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::ObjectKey;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::annotation_test::{BASIC, ELSEWHERE, ingress, install, status};
use super::traffic_test::{Site, read_until, tls_secret};

const CHALLENGE: &str = "/.well-known/acme-challenge/to-ken_1";
const STAND_IN: &str = "IngressClass balsa:
  metadata: {annotations: {ingress.balsa.local/stands-in-for: 'nginx,traefik'}}
  spec: {controller: balsa.local/ingress}\n";

fn app(annotations: &str) -> String {
    ingress("app", "Prefix", "/app", annotations)
}

fn to_port(port: u16, ingress: &str) -> String {
    ingress.replace("\"number\":1", &format!("\"number\":{port}"))
}

fn with_spec(fields: &str, ingress: &str) -> String {
    ingress.replace("\"spec\":{", &format!("\"spec\":{{{fields}, "))
}

async fn advance(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn only_a_listed_acme_challenge_is_exempt() {
    let site = Site::start("").await;
    let folder = "/.well-known/acme-challenge/";
    for (annotations, of_challenge, of_others) in [
        (BASIC, 200, 401),
        ("auth-url=http://web.a.svc:1/verify", 200, 401),
        ("force-ssl-redirect=true", 200, 308),
        ("permanent-redirect=https://b.test", 200, 301),
        (&format!("{BASIC} rewrite-target=/secret"), 200, 401),
        (&format!("{BASIC} {ELSEWHERE}"), 403, 403),
        ("configuration-snippet=x", 503, 503),
    ] {
        let all = ingress("all", "Prefix", "/", annotations);
        for (path_type, path) in [("Exact", CHALLENGE), ("ImplementationSpecific", folder)] {
            install(&site, &[all.clone(), ingress("challenge", path_type, path, annotations)].concat());
            let answer = site.get(CHALLENGE, "").await;
            assert!(answer.starts_with(&format!("HTTP/1.1 {of_challenge}")), "{annotations}: {answer}");
            assert!(!answer.contains("secret"), "{answer}");
            assert_eq!(answer.contains("x-scheme=http"), of_challenge == 200, "{answer}");
            for end in ["/x", "?path=/admin", "%2Fx", ";x", ".php", "\\x", "/%252e%252e/admin"] {
                assert_eq!(
                    status(&site, &format!("{CHALLENGE}{end}"), "").await,
                    of_others,
                    "{annotations} {end}"
                );
            }
            for spelling in ["/", folder, &format!("/{CHALLENGE}"), &CHALLENGE.replace('_', "%5F")] {
                assert_eq!(status(&site, spelling, "").await, of_others, "{annotations} {spelling}");
            }
            for end in ["/../../../admin", "/%2e%2e/admin", "/..;/admin"] {
                assert_eq!(status(&site, &format!("{CHALLENGE}{end}"), "").await, 400, "{end}");
            }
            let mut delete = site.send(&format!("DELETE {CHALLENGE}"), "").await;
            assert_eq!(read_until(&mut delete, "\r\n").await[9..12], of_others.to_string());
        }
        install(&site, &all);
        assert_eq!(status(&site, CHALLENGE, "").await, of_others, "{annotations}");
    }
}

#[tokio::test]
async fn a_host_without_a_certificate_gets_the_default() {
    let site = Site::start("").await;
    let made = rcgen::generate_simple_self_signed(["a.test".to_owned()]).unwrap();
    let secret = tls_secret("own", made.cert.pem(), &made.signing_key) + "\n";
    let websecure = "traefik.ingress.kubernetes.io/router.entrypoints=websecure";
    for (annotations, tls, default, event) in [
        (websecure, "[]", None, "self-signed"),
        ("", "[{hosts: [a.test]}]", None, "self-signed"),
        ("", "[{hosts: [a.test], secretName: not-issued-yet}]", None, "self-signed"),
        ("", "[{hosts: [a.test]}]", Some("gone"), "--default-ssl-certificate, since the Secret a/gone"),
        (websecure, "[]", Some("own"), ""),
        ("", "[{hosts: [a.test], secretName: own}]", None, ""),
    ] {
        let ingress = with_spec(&format!("ingressClassName: balsa, tls: {tls}"), &app(annotations));
        let events = site.install_with(&[STAND_IN, &secret, &ingress].concat(), |input| {
            input.https_port = std::mem::replace(&mut input.http_port, 80);
            input.default_certificate = default.map(|name| ObjectKey::new("a", name));
        });
        let events = Vec::from_iter(events).concat();
        assert!(events.contains(event) && events.is_empty() == event.is_empty(), "{tls}: {events}");
        // A new client, since a resumed session would show the former certificate.
        let config =
            balsa_base::unverified::client_config(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let stream = TcpStream::connect(site.front).await.unwrap();
        let mut stream = connector.connect("a.test".try_into().unwrap(), stream).await.unwrap();
        let is_own = stream.get_ref().1.peer_certificates().unwrap()[0] == *made.cert.der();
        assert_eq!(is_own, event.is_empty(), "{tls}");
        stream.write_all(b"GET /app HTTP/1.1\r\nHost: a.test\r\n\r\n").await.unwrap();
        let mut line = [0; 12];
        stream.read_exact(&mut line).await.unwrap();
        assert_eq!(&line, b"HTTP/1.1 200");
    }
}

#[tokio::test]
async fn the_class_nginx_redirects_to_https_by_default() {
    let site = Site::start("").await;
    for (class, tls, annotations, expected) in [
        ("nginx", "[{hosts: [a.test]}]", "", 308),
        ("nginx", "[{hosts: [a.test]}]", "ssl-redirect=false", 200),
        ("nginx", "[]", "", 200),
        ("traefik", "[{hosts: [a.test]}]", "", 200),
        ("balsa", "[{hosts: [a.test]}]", "", 200),
    ] {
        site.install(
            &[STAND_IN, &with_spec(&format!("ingressClassName: {class}, tls: {tls}"), &app(annotations))]
                .concat(),
        );
        assert_eq!(status(&site, "/app", "").await, expected, "{class} {tls} {annotations}");
    }
}

#[tokio::test]
async fn with_the_class_nginx_a_plain_path_is_a_pattern_too() {
    let site = Site::start("").await;
    for (class, of_other_spellings) in [("nginx", 200), ("balsa", 404)] {
        let app = with_spec(&format!("ingressClassName: {class}"), &app("use-regex=true affinity=cookie"));
        site.install(&[STAND_IN, &app].concat());
        assert!(site.get("/app/a", "").await.contains("; Path=/app;"), "{class}");
        for path in ["/APP", "/apple"] {
            assert_eq!(status(&site, path, "").await, of_other_spellings, "{class} {path}");
        }
    }
}

#[tokio::test]
async fn backends_get_the_headers_of_ingress_nginx_and_no_forged_ones() {
    let site = Site::start("").await;
    install(&site, "");
    let forged =
        "X-Scheme: forged\nX_Scheme: forged\nX-Forwarded-Scheme: forged\nX-Original-Forwarded-For: forged\n";
    let answer = site.get("/", forged).await;
    let lines: Vec<&str> = answer.lines().collect();
    assert!(lines.contains(&"x-scheme=http") && lines.contains(&"x-forwarded-scheme=http"), "{answer}");
    assert!(!answer.contains("forged") && !answer.contains("x-original-forwarded-for"), "{answer}");
    assert_eq!(lines.iter().find_map(|line| line.strip_prefix("x-request-id=")).map(str::len), Some(32));
    let answer = site.get("/", "X-Request-ID: mine\nX-Forwarded-For: a\nX-Forwarded-For: b\n").await;
    for line in ["x-request-id=mine", "x-original-forwarded-for=a, b", "x-forwarded-for=127.0.0.1"] {
        assert!(answer.lines().any(|found| found == line), "{line}: {answer}");
    }
}

#[tokio::test]
async fn an_endpoint_that_does_not_accept_in_time_gives_504() {
    let mut site = Site::start("").await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    // One connection fills this queue, and the kernel ignores all later ones.
    let backend = socket.listen(0).unwrap();
    site.live = backend.local_addr().unwrap();
    let _queued = TcpStream::connect(site.live).await.unwrap();
    for protocol in ["HTTP", "GRPC"] {
        // The read timeout would give 504 too.
        let timeouts = "proxy-connect-timeout=1 proxy-read-timeout=60";
        install(&site, &app(&format!("{timeouts} backend-protocol={protocol}")));
        let answer = tokio::time::timeout(Duration::from_secs(30), status(&site, "/app", "")).await;
        assert_eq!(answer, Ok(504), "{protocol}");
    }
}

#[tokio::test]
async fn any_upgrade_passes_unless_it_carries_http() {
    let site = Site::start("").await;
    install(&site, "");
    for (method, offered, switched) in [
        ("POST", "tailscale-control-protocol", "tailscale-control-protocol"),
        ("POST", "SPDY/3.1", "SPDY/3.1"),
        ("GET", "h2c, DERP", "DERP"),
    ] {
        let mut stream =
            site.send(&format!("{method} /"), &format!("Connection: upgrade\nUpgrade: {offered}\n")).await;
        let head = read_until(&mut stream, "\r\n\r\n").await;
        assert!(
            head.starts_with("HTTP/1.1 101") && head.contains(&format!("upgrade: {switched}\r")),
            "{head}"
        );
        stream.write_all(b"ping").await.unwrap();
        assert_eq!(read_until(&mut stream, "ping").await, "ping");
    }
    for offered in ["h2c", "H2C", "h2c-14", "xh2c", "h2", "HTTP/2.0", "TLS/1.2, HTTP/1.1", "a b", ""] {
        let answer =
            site.get("/", &format!("Connection: upgrade\nUpgrade: {offered}\nHTTP2-Settings: x\n")).await;
        assert!(
            answer.contains("200 OK") && !answer.contains("upgrade") && !answer.contains("http2"),
            "{answer}"
        );
    }
    for switched in ["h2c", "derp, h2c", "other"] {
        let answer =
            site.get("/", &format!("Connection: upgrade\nUpgrade: derp\nSwitch-To: {switched}\n")).await;
        assert!(answer.contains("502 Bad Gateway"), "{switched}: {answer}");
    }
}

#[tokio::test]
async fn timeouts_follow_the_annotations() {
    let mut site = Site::start("").await;
    let backend = TcpListener::bind("127.0.0.1:0").await.unwrap();
    site.live = backend.local_addr().unwrap();
    assert_eq!(install(&site, &app("proxy-read-timeout=3600 proxy-send-timeout=100")), "");
    let begin = async |line: &str, headers: &str, body: &str| {
        let mut client = site.send(line, headers).await;
        client.write_all(body.as_bytes()).await.unwrap();
        let mut pod = backend.accept().await.unwrap().0;
        read_until(&mut pod, &format!("\r\n\r\n{body}")).await;
        (client, pod)
    };
    // A long poll outlasts --response-timeout and --idle-timeout, before and within its response.
    for (line, headers, body) in [("GET /app", "", ""), ("POST /app", "Content-Length: 1\n", "a")] {
        let (mut client, mut pod) = begin(line, headers, body).await;
        for piece in ["HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\none", "two"] {
            advance(3000).await;
            pod.write_all(piece.as_bytes()).await.unwrap();
            read_until(&mut client, &piece[piece.len() - 3..]).await;
        }
        advance(3601).await;
        assert!(client.read_u8().await.is_err());
    }
    let (mut client, mut pod) = begin("GET /app", "Connection: upgrade\nUpgrade: derp\n", "").await;
    pod.write_all(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: derp\r\n\r\none").await.unwrap();
    read_until(&mut client, "one").await;
    advance(3000).await;
    pod.write_all(b"two").await.unwrap();
    read_until(&mut client, "two").await;
    for (line, headers, body, seconds) in
        [("GET /app", "", "", 3601), ("PUT /app", "Content-Length: 9\n", "a", 101)]
    {
        let (mut client, _pod) = begin(line, headers, body).await;
        advance(seconds).await;
        let answer = tokio::time::timeout(Duration::from_secs(30), read_until(&mut client, "\r\n")).await;
        assert!(answer.unwrap().contains("504"), "{line}");
    }
}

#[tokio::test]
async fn a_cookie_keeps_a_client_on_one_pod() {
    let site = Site::start("").await;
    for mode in ["balanced", "persistent"] {
        install(&site, &to_port(8, &app(&format!("affinity=cookie affinity-mode={mode}"))));
        let mut pods = BTreeSet::new();
        for _ in 0..40 {
            let first = site.get("/app/pod", "").await;
            let cookie = first.lines().find_map(|line| line.strip_prefix("set-cookie: ")).unwrap();
            let pair =
                cookie.strip_suffix("; Path=/app; HttpOnly").filter(|it| it.starts_with("INGRESSCOOKIE="));
            let second = site.get("/app/pod", &format!("Cookie: {}\n", pair.expect(cookie))).await;
            assert!(
                first.lines().last() == second.lines().last() && !second.contains("set-cookie"),
                "{mode}"
            );
            pods.extend(first.lines().last().map(str::to_owned));
        }
        assert_eq!(pods.len(), 2, "{mode}");
    }
    let cookie = "affinity=cookie session-cookie-name=s session-cookie-path=/ session-cookie-domain=a.test \
        session-cookie-max-age=60 session-cookie-expires=60 session-cookie-samesite=lax session-cookie-secure=true";
    assert_eq!(install(&site, &app(cookie)), "");
    let answer = site.get("/app", "").await;
    for part in [
        "set-cookie: s=",
        "; Path=/; Max-Age=60; Domain=a.test; SameSite=Lax; HttpOnly; Expires=",
        "GMT; Secure",
    ] {
        assert!(answer.contains(part), "{part}: {answer}");
    }
}

#[tokio::test]
async fn the_backend_protocol_is_followed() {
    let site = Site::start("").await;
    for (protocol, port, path, expected) in [
        ("HTTPS", 7, "/app", "\n/app HTTP/1.1"),
        ("https", 7, "/app?a=\"", "\n/app?a=_ HTTP/1.1"),
        ("GRPC", 1, "/app", "\nhttp://a.test/app HTTP/2.0"),
        ("GRPCS", 7, "/app", "\nhttps://a.test/app HTTP/2.0"),
        ("HTTP", 2, "/app", "\n/app HTTP/1.1"),
        ("HTTPS", 1, "/app", "502 Bad Gateway"),
    ] {
        assert_eq!(install(&site, &to_port(port, &app(&format!("backend-protocol={protocol}")))), "");
        let answer = site.get(path, "").await;
        assert!(answer.contains(expected), "{protocol} {port}: {answer}");
    }
}

#[tokio::test]
async fn cors_headers_go_to_allowed_origins() {
    let site = Site::start("").await;
    let listed = "cors-allow-origin=https://b.test,https://*.c.test:8443,d.test";
    for (annotations, origin, allowed) in [
        ("", "https://b.test", Some("*")),
        (listed, "https://B.test", Some("https://B.test")),
        (listed, "https://x.c.test:8443", Some("https://x.c.test:8443")),
        (listed, "https://x.y.c.test:8443", None),
        (listed, "https://b.test.other.test", None),
        (listed, "http://b.test", None),
        (listed, "d.test", None),
        ("cors-allow-origin=", "https://b.test", None),
    ] {
        install(&site, &app(&format!("enable-cors=true {BASIC} {annotations}")));
        for (method, status) in [("GET", "401"), ("OPTIONS", if allowed.is_some() { "204" } else { "401" })] {
            let mut stream = site.send(&format!("{method} /app"), &format!("Origin: {origin}\n")).await;
            let head = read_until(&mut stream, "\r\n\r\n").await;
            let found = head.lines().find_map(|line| line.strip_prefix("access-control-allow-origin: "));
            assert_eq!((&head[9..12], found), (status, allowed), "{annotations} {origin}");
            assert_eq!(head.contains("allow-credentials: true"), allowed.is_some());
            assert_eq!(head.contains("vary: Origin"), allowed != Some("*"));
        }
    }
    let own = "enable-cors=true cors-allow-methods=PUT cors-expose-headers=*,A cors-max-age=5 cors-allow-credentials=false";
    assert_eq!(install(&site, &app(own)), "");
    let answer = site.get("/app", "").await;
    for part in
        ["200 OK", "allow-methods: PUT\n", "allow-headers: DNT,", "expose-headers: *,A\n", "max-age: 5\n"]
    {
        assert!(answer.contains(part) && !answer.contains("credentials"), "{part}: {answer}");
    }
}

#[tokio::test]
async fn redirects_lead_to_their_urls() {
    let site = Site::start("").await;
    for (annotations, request, status, location) in [
        ("permanent-redirect=https://b.test/x", "/app/y?q", 301, "https://b.test/x"),
        (
            "permanent-redirect=https://b.test$request_uri permanent-redirect-code=308",
            "/app?q",
            308,
            "https://b.test/app?q",
        ),
        ("permanent-redirect=https://b.test temporal-redirect=/later", "/app", 302, "http://a.test/later"),
        ("temporal-redirect=https://b.test temporal-redirect-code=200", "/app", 302, "https://b.test"),
        ("app-root=/app", "/?q", 302, "http://a.test/app"),
        ("app-root=/app", "/other", 200, ""),
        ("from-to-www-redirect=true", "http://www.a.test/x?q", 308, "http://a.test:FRONT/x?q"),
        ("from-to-www-redirect=true configuration-snippet=x", "http://www.a.test/x", 404, ""),
    ] {
        install(&site, &app(annotations));
        let answer = site.get(request, "").await;
        let found = answer.lines().find_map(|line| line.strip_prefix("location: ")).unwrap_or_default();
        assert_eq!((answer[9..12].parse(), found), (Ok(status), location), "{annotations}");
    }
    let twin = ingress("twin", "Prefix", "/", "").replace("a.test", "www.a.test");
    assert!(
        install(&site, &(app("from-to-www-redirect=true") + &twin)).contains("has a rule for www.a.test")
    );
    assert_eq!(status(&site, "http://www.a.test/", "").await, 200);
}

#[tokio::test]
async fn a_malformed_annotation_that_protects_nothing_is_only_reported() {
    let site = Site::start("").await;
    for annotations in [
        "proxy-read-timeout=60s",
        "backend-protocol=FCGI",
        "affinity=ip",
        "affinity=cookie session-cookie-path=/;Domain",
        "enable-cors=yes",
        "enable-cors=true cors-allow-headers=a:b",
        "app-root=/",
    ] {
        let events = install(&site, &app(annotations));
        assert!(events.starts_with("malformed annotations have no effect"), "{annotations}: {events}");
        assert_eq!(status(&site, "/app", "").await, 200, "{annotations}");
    }
}
