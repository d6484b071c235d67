# Each case is an Ingress for the host NAME.test. A case with the `host` of another adds a second Ingress to it.
# A path is "TYPE PATH SERVICE"; the default is "Prefix / web". Annotations have ingress-nginx's prefix.
# A request is "STATUS METHOD TARGET", with the status that ingress-nginx must give. Headers and options follow, each after " | ".
# compare/request.go lists the options, and compare/backend.go the headers that steer the backends.

# Routing and forwarding
- name: plain
  requests:
    - 200 GET /
    - 200 HEAD /
    - 200 GET /a%20b/%41%2F//c?x=%20&y=["z"]
    - 200 GET /a/../b
    - 200 OPTIONS /
    - 200 POST / | body 1000
    - 200 POST / | body 1000 | chunked
    - 413 POST / | body 1100000
    - "200 GET / | Host: PLAIN.test:80"
    - "200 GET / | X-Forwarded-For: 203.0.113.1 | X-Forwarded-Proto: https | X-Forwarded-Host: evil | X-Real-IP: 203.0.113.1"
    - "200 GET / | X-Forwarded-Scheme: https | X-Scheme: https | X-Original-Forwarded-For: 203.0.113.1 | Proxy: evil"
    - "200 GET / | Forwarded: for=203.0.113.1 | X-Forwarded-Prefix: /evil"
    - "200 GET / | X-Request-ID: mine | Authorization: Bearer token | Cookie: a=b"
    - "200 GET / | Under_score: 1"
    - "302 GET / | Web-Status: 302 | Web-Header: Location: http://plain.test/next | Web-Header: Set-Cookie: a=b; Path=/"
    - "500 GET / | Web-Status: 500 | Web-Header: Server: backend"
    - "101 GET / | Connection: upgrade | Upgrade: websocket"
    - "101 POST / | Connection: upgrade | Upgrade: tailscale-control-protocol"
    - "101 GET / | Connection: upgrade | Upgrade: h2c"
    - 200 GET https://plain.test/
    - 200 GET https://plain.test/ | h2
    - 404 GET http://unknown.test/
- name: paths
  paths: [Exact /exact web, Prefix /pre web, Prefix /pre/deep other, Prefix /slash/ web, ImplementationSpecific /any web, Exact /pre other]
  requests:
    - 200 GET /exact
    - 404 GET /exact/
    - 404 GET /EXACT
    - 200 GET /pre
    - 200 GET /pre/
    - 200 GET /pre/deep/x
    - 200 GET /pre/deeper
    - 200 GET //pre/%64eep
    - 404 GET /prefix
    - 301 GET /slash
    - 200 GET /slash/x
    - 200 GET /any/x
    - 404 GET /anything
- name: wildcard
  host: "*.wildcard.test"
  requests: [200 GET http://a.wildcard.test/, 404 GET http://a.b.wildcard.test/, 404 GET http://wildcard.test/]
- name: endpoints
  paths: [Prefix /vacant vacant, Prefix /absent absent, Prefix /closed closed, Prefix /half half-closed, Prefix /pair pair]
  requests: [503 GET /vacant, 503 GET /absent, 502 GET /closed, 200 POST /half | session, 200 GET /pair | session]

# Source ranges
- name: allowlist
  annotations: {allowlist-source-range: "198.51.100.0/28, 198.51.100.77"}
  requests: &ranges
    - 200 GET /
    - 200 GET / | from 198.51.100.77
    - 403 GET / | from 198.51.100.99
    - "403 GET / | from 198.51.100.99 | X-Forwarded-For: 198.51.100.1"
- {name: whitelist, annotations: {whitelist-source-range: "198.51.100.0/28,198.51.100.77"}, requests: *ranges}
- {name: denylist, annotations: {denylist-source-range: 198.51.100.96/28}, requests: *ranges}
- name: blacklist
  annotations: {blacklist-source-range: 198.51.100.96/28}
  requests: [200 GET /, 200 GET / | from 198.51.100.99]
- name: allow-and-deny
  annotations: {allowlist-source-range: 198.51.100.0/25, whitelist-source-range: 203.0.113.0/24, denylist-source-range: 198.51.100.99}
  requests: *ranges
- {name: bad-range, annotations: {allowlist-source-range: 198.51.100.0/33}, requests: [503 GET /]}

# Passwords
- name: basic
  annotations: {auth-type: basic, auth-secret: users, auth-realm: Staff only}
  requests:
    - 401 GET /
    - 401 GET / | user ann:wrong
    - 401 GET / | user nobody:secret
    - "401 GET / | Authorization: Bearer token"
    - 200 GET / | user ann:secret
    - 200 GET / | user md5:secret
    - 200 GET / | user sha1:secret
    - 200 GET / | user sha256:secret
    - 200 GET / | user sha512:secret
    - 200 GET / | user bcrypt:secret
- name: auth-map
  annotations: {auth-type: basic, auth-secret: default/user-map, auth-secret-type: auth-map}
  requests: [401 GET /, 200 GET / | user bob:secret, 401 GET / | user ann:secret]
- {name: no-secret, annotations: {auth-type: basic, auth-secret: absent}, requests: [503 GET /]}
- name: satisfy-all
  annotations: {auth-type: basic, auth-secret: users, allowlist-source-range: 198.51.100.0/28}
  requests: [401 GET /, 200 GET / | user ann:secret, 403 GET / | from 198.51.100.99 | user ann:secret]
- name: satisfy-any
  annotations: {satisfy: any, auth-type: basic, auth-secret: users, allowlist-source-range: 198.51.100.0/28, denylist-source-range: 198.51.100.2}
  requests:
    - 200 GET /
    - 200 GET / | user ann:wrong
    - 401 GET / | from 198.51.100.99
    - 200 GET / | from 198.51.100.99 | user ann:secret
    - 401 GET / | from 198.51.100.2
    - 200 GET / | from 198.51.100.2 | user ann:secret
- name: acme
  tls: true
  annotations: {auth-type: basic, auth-secret: users, force-ssl-redirect: "true"}
  paths: [Prefix / web, Exact /.well-known/acme-challenge/token other]
  requests: [200 GET /.well-known/acme-challenge/token, 308 GET /.well-known/acme-challenge/other, 401 GET https://acme.test/]

# Redirects
- name: tls
  tls: true
  requests: [308 GET /, "308 POST /a/b?c=d", 308 GET /a/, 200 GET https://tls.test/, "308 GET / | Host: tls.test:80"]
- {name: no-redirect, tls: true, annotations: {ssl-redirect: "false"}, requests: [200 GET /, 200 GET https://no-redirect.test/]}
- {name: redirect-without-tls, annotations: {ssl-redirect: "true"}, requests: [200 GET /]}
- name: forced
  annotations: {force-ssl-redirect: "true", ssl-redirect: "false"}
  requests: [308 GET /a, "308 GET /a | X-Forwarded-Proto: https", 200 GET https://forced.test/]
- {name: permanent, annotations: {permanent-redirect: "https://new.example/home"}, requests: ["301 GET /a?b", 301 POST /]}
- name: permanent-code
  annotations: {permanent-redirect: "https://new.example/", permanent-redirect-code: "308"}
  requests: [308 GET /a]
- {name: variable, annotations: {permanent-redirect: "https://new.example$request_uri"}, requests: ["301 GET /a?b"]}
- {name: bad-code, annotations: {permanent-redirect: "https://new.example/", permanent-redirect-code: "200"}, requests: [301 GET /]}
- name: temporal
  tls: true
  annotations: {temporal-redirect: "https://soon.example/", permanent-redirect: "https://new.example/", auth-type: basic, auth-secret: users}
  requests: [302 GET /a]
- {name: temporal-code, annotations: {temporal-redirect: "https://soon.example/", temporal-redirect-code: "307"}, requests: [302 GET /a]}
- name: app-root
  annotations: {app-root: /app}
  requests: [302 GET /, "302 GET /?a=b", 200 GET /app, 302 GET https://app-root.test/]
- name: from-www
  tls: true
  annotations: {from-to-www-redirect: "true"}
  requests: ["308 GET http://www.from-www.test/a?b", 308 GET http://www.from-www.test/a/, 308 GET https://www.from-www.test/a]
- {name: to-www, host: www.to-www.test, annotations: {from-to-www-redirect: "true"}, requests: [308 GET http://to-www.test/a, 200 GET /]}

# Rewrites
- name: regex
  annotations: {use-regex: "true"}
  paths: ["ImplementationSpecific /v[0-9]+/ web", "ImplementationSpecific /v1/.*\\.png$ other", Prefix /text web, Exact /one.txt other]
  requests:
    - 200 GET /v12/a
    - 200 GET /V1/a
    - 200 GET /v1/a.png
    - 404 GET /x/v1/
    - 404 GET /vx/
    - 200 GET /text/a
    - 200 GET /TEXT
    - 200 GET /texts
    - 200 GET /one-txt/a
- {name: regex-neighbour, host: regex.test, paths: [Prefix /near other], requests: [200 GET /near, 200 GET /NEAR]}
- name: rewrite
  annotations: {rewrite-target: /$2}
  paths: ["ImplementationSpecific /app(/|$)(.*) web"]
  requests:
    - 200 GET /app
    - 200 GET /app/
    - 200 GET /APP/a/b?c=d
    - 200 GET /app/a%20b%3Fc%25
    - 200 GET /app/a%2Fb
    - 200 GET /app/a//b
    - 200 GET /app/%C3%A9%40
    - 404 GET /apple
- name: rewrite-all
  annotations: {rewrite-target: /}
  paths: [Prefix /app web, Prefix / other]
  requests: ["200 GET /app/a?b", 200 GET /app, 200 GET /else, 200 GET /apple]
- name: rewrite-query
  annotations: {rewrite-target: "/index.php?page=$1"}
  paths: ["ImplementationSpecific /(.*) web"]
  requests: ["200 GET /a?b=c", 200 GET /a%26b, 200 GET /a/b]
- name: rewrite-url
  annotations: {rewrite-target: "https://new.example/$1"}
  paths: ["ImplementationSpecific /old/(.*) web"]
  requests: ["302 GET /old/a?b"]
- name: regex-protected
  annotations: {use-regex: "true", auth-type: basic, auth-secret: users}
  paths: [Prefix /admin other]
  requests: [401 GET /admin, 401 GET /ADMIN, 401 GET /admin.php, 401 GET //%61dmin, 200 GET /Admins | user ann:secret, 200 GET /else]
- {name: regex-open, host: regex-protected.test}
- name: rewrite-protected
  annotations: {rewrite-target: /$1, auth-type: basic, auth-secret: users}
  paths: ["ImplementationSpecific /app/(.*) web"]
  requests: [401 GET /app/a, 200 GET /app/a | user ann:secret]

# Bodies, timeouts and protocols
- name: body
  annotations: {proxy-body-size: 1k}
  requests: [200 POST / | body 1024, 413 POST / | body 1025, 200 POST / | body 1024 | chunked, 413 POST / | body 1025 | chunked]
- {name: any-body, annotations: {proxy-body-size: "0"}, requests: [200 POST / | body 1100000]}
- name: protected-body
  annotations: {proxy-body-size: 1k, auth-type: basic, auth-secret: users}
  requests: [413 POST / | body 1025]
- name: read-timeout
  annotations: {proxy-read-timeout: "1"}
  requests: ["504 POST / | Web-Stall: before", "504 GET / | Web-Stall: before", "200 GET / | Web-Stall: within"]
- name: send-timeout
  annotations: {proxy-send-timeout: "1", proxy-body-size: "0"}
  requests: ["504 POST / | body 30000000 | Web-Stall: upload"]
- name: connect-timeout
  annotations: {proxy-connect-timeout: "1"}
  paths: [Prefix / silent]
  requests: [504 GET / | within 4.9s]
- {name: timeout-with-unit, annotations: {proxy-read-timeout: 1s}, requests: [200 GET /]}
- {name: https, annotations: {backend-protocol: HTTPS}, paths: [Prefix / secure], requests: [200 GET /]}
- name: grpc
  annotations: {backend-protocol: GRPC}
  paths: [Prefix / grpc]
  requests: ["200 POST https://grpc.test/a.B/C | h2 | body 5 | Content-Type: application/grpc | TE: trailers"]
- name: grpcs
  annotations: {backend-protocol: GRPCS}
  paths: [Prefix / grpcs]
  requests: ["200 POST https://grpcs.test/a.B/C | h2 | body 5 | Content-Type: application/grpc | TE: trailers"]

# Affinity. ingress-nginx keeps one cookie for each Service, so the cases share none.
- name: sticky
  annotations: {affinity: cookie}
  paths: [Prefix /app sticky]
  requests: [200 GET /app/a | session, 200 GET https://sticky.test/app | session]
- name: persistent
  annotations: {affinity: cookie, affinity-mode: persistent}
  paths: [Prefix / persistent]
  requests: [200 GET / | session, "200 GET / | Cookie: INGRESSCOOKIE=stale | session"]
- name: described
  annotations:
    affinity: cookie
    session-cookie-name: route
    session-cookie-path: /shop
    session-cookie-domain: described.test
    session-cookie-max-age: "7200"
    session-cookie-expires: "10800"
    session-cookie-samesite: Strict
    session-cookie-secure: "true"
  paths: [Prefix / described]
  requests: [200 GET /, "500 GET / | Web-Status: 500 | Web-Header: Set-Cookie: a=b"]
- name: patterned
  annotations: {affinity: cookie, use-regex: "true"}
  paths: ["ImplementationSpecific /app/.* patterned"]
  requests: [200 GET /app/a]

# CORS
- name: cors
  annotations: {enable-cors: "true", auth-type: basic, auth-secret: users}
  requests:
    - "204 OPTIONS / | Origin: https://a.example | Access-Control-Request-Method: PUT"
    - 204 OPTIONS /
    - "401 GET / | Origin: https://a.example"
    - "200 GET / | Origin: https://a.example | user ann:secret | Web-Header: Access-Control-Allow-Origin: https://own.example"
- name: origins
  annotations:
    enable-cors: "true"
    cors-allow-origin: https://a.example, https://*.b.example:8443
    cors-allow-methods: GET, PUT
    cors-allow-headers: X-One, X-Two
    cors-allow-credentials: "false"
    cors-expose-headers: X-Three
    cors-max-age: "60"
  requests:
    - "204 OPTIONS / | Origin: https://a.example"
    - "200 OPTIONS / | Origin: https://c.example"
    - "200 GET / | Origin: https://A.example"
    - "200 GET / | Origin: https://x.b.example:8443"
    - "200 GET / | Origin: https://x.y.b.example:8443"
    - "200 GET / | Origin: https://x.b.example"
    - "200 GET / | Origin: https://a.example.evil.example"
    - 200 GET /

# External authentication
- name: auth-url
  annotations: {auth-url: &login "http://login.default.svc.cluster.local/check", auth-response-headers: "X-User, X-Groups"}
  requests:
    - "200 POST /a?b=c | body 10 | Cookie: a=b | Login-Header: X-User: ann | Login-Header: X-Other: 1 | X-Groups: admins"
    - "200 GET / | Login-Status: 204 | Login-Header: Set-Cookie: s=1"
    - "200 GET / | Login-Header: Set-Cookie: s=1 | Login-Header: Set-Cookie: t=2"
    - "200 GET / | Login-Header: X-Groups: a | Login-Header: X-Groups: b"
    - "404 GET / | Login-Header: Set-Cookie: s=1 | Web-Status: 404"
    - "401 GET / | Login-Status: 401 | Login-Header: WWW-Authenticate: Bearer | Login-Header: Set-Cookie: s=1"
    - "403 GET / | Login-Status: 403"
    - "500 GET / | Login-Status: 302 | Login-Header: Location: /in"
    - "500 GET / | Login-Status: 404"
    - "101 GET / | Connection: upgrade | Upgrade: websocket"
- name: auth-options
  annotations:
    auth-url: http://login.default.svc.cluster.local/check?from=$host
    auth-method: POST
    auth-request-redirect: https://home.example/
    auth-always-set-cookie: "true"
    auth-snippet: proxy_set_header X-Forwarded-Host $http_host;
  requests:
    - 200 GET /a
    - "404 GET / | Login-Header: Set-Cookie: s=1 | Web-Status: 404"
    - "401 GET / | Login-Status: 401 | Login-Header: Set-Cookie: s=1"
- name: signin
  annotations: {auth-url: *login, auth-signin: "https://login.example/start"}
  requests: ["302 GET /a%20b?c=d&e | Login-Status: 401 | Login-Header: Set-Cookie: s=1", "403 GET / | Login-Status: 403", "401 GET / | Web-Status: 401"]
- name: signin-param
  annotations: {auth-url: *login, auth-signin: "https://login.example/start?a=b", auth-signin-redirect-param: next}
  requests: ["302 GET /a | Login-Status: 401"]
- name: oauth2
  annotations: {auth-url: "http://$host/oauth2/auth", auth-signin: "https://$host/oauth2/start?rd=$escaped_request_uri"}
  requests: [200 GET /a, "302 GET /a?b | Login-Status: 401"]
- {name: oauth2-proxy, host: oauth2.test, annotations: {use-regex: "true"}, paths: [Prefix /oauth2 login]}
- name: auth-or-range
  annotations: {auth-url: *login, satisfy: any, allowlist-source-range: 198.51.100.0/28, auth-response-headers: X-User}
  requests: ["200 GET / | Login-Status: 401 | X-User: forged", 200 GET / | from 198.51.100.99, "401 GET / | from 198.51.100.99 | Login-Status: 401"]
- name: auth-and-password
  annotations: {auth-url: *login, auth-type: basic, auth-secret: users}
  requests: [401 GET /, 200 GET / | user ann:secret, "403 GET / | user ann:secret | Login-Status: 403"]

# The comparison begins when the last case is served. It needs a Service of its own, since ingress-nginx loads endpoints separately.
- {name: last, paths: [Prefix / last], requests: [200 GET /]}
