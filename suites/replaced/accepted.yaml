# The differences that do not fail the run. Each is a regular expression for a whole line of the report.
# `row` is the first column of the row in docs/divergence.md that gives the reason. `reason` is for effects of the suite itself.

# Cluster DNS
- row: the names of nodes
  differences: ['dns node-1\. TXT: status: theirs "NOERROR", ours "NXDOMAIN"']
- row: a reverse query for a node that is a Service's endpoint
  differences: ['dns 2\.0\.213\.10\.in-addr\.arpa\. PTR: answer: theirs ".* node-1\.", ours ".* 10-213-0-2\.kubernetes"']
- row: the flags of a response
  differences:
    - 'dns .*: recursion available: theirs "false", ours "true"'
    - 'dns (\S+\.example|other\.lab\.test|version\.bind|8\.2\.0\.192\.in-addr\.arpa)\. .*: authoritative: theirs "true", ours "false"'
- row: TTLs
  differences:
    - 'dns outside A+: answer ttl: theirs "5", ours "30"'
    - 'dns (node-1|dns-version\.cluster\.local|2\.0\.213\.10\.in-addr\.arpa)\. \w+: answer ttl: theirs "30", ours "5"'
- row: a server block without `cache`
  differences: ['dns other\.lab\.test\. A: answer ttl: theirs "300", ours "30"']
- row: an ExternalName Service
  differences:
    - 'dns (store AAAA|store SRV|outside TXT|outside MX|dangling A): answer: theirs "", ours ".*(store|outside|dangling) CNAME .*"'
    - 'dns (store AAAA|store SRV|outside TXT|outside MX|dangling A): (answer ttl|authority|authority ttl): .*'
- row: a loop of ExternalName Services
  differences: ['dns loop A: status: theirs "NOERROR", ours "SERVFAIL"']
- row: an ExternalName that is an IP address
  differences: ['dns numeric A+: status: theirs "NXDOMAIN", ours "NOERROR"']
- row: a namespace without Services, and a pod's name in a missing namespace
  differences:
    - 'dns empty\.svc\.cluster\.local\. A: status: theirs "NOERROR", ours "NXDOMAIN"'
    - 'dns 10-244-7-1\.absent\.pod\.cluster\.local\. A: status: theirs "NXDOMAIN", ours "NOERROR"'
- row: "`_tcp.SERVICE`"
  differences: ['dns _tcp\.db SRV: status: theirs "NXDOMAIN", ours "NOERROR"']
- row: the query type ANY
  differences: ['dns db ANY: (answer|authority)( ttl)?: .*']
- row: the NS record of the cluster's domain
  differences: ['dns cluster\.local\. NS: (answer|additional): theirs .*, ours ".*ns\.dns\.cluster\.local\..*"']
- row: the weights of SRV records
  differences:
    - 'dns _sql\._tcp\.set SRV: answer: theirs "(\S+ SRV 0 25 5432 \S+ ?){3}", ours "(\S+ SRV 0 33 5432 \S+ ?){3}"'
    - 'dns set SRV tcp: answer: theirs "(\S+ SRV 0 12 \d+ \S+ ?){6}", ours "(\S+ SRV 0 16 \d+ \S+ ?){6}"'
    - 'dns set-0\.set SRV: answer: theirs "(\S+ SRV 0 25 \d+ set-0\.set;? ?){2}", ours "(\S+ SRV 0 50 \d+ set-0\.set;? ?){2}"'
- row: SRV answers near the size limit of UDP
  differences: ['dns set SRV: (truncated: theirs "false", ours "true"|.*, ours "")']

# Ingress
- row: "`Strict-Transport-Security`"
  differences: ['.* https://.*: header Strict-Transport-Security: theirs ".+", ours ""']
- row: the size of a body without `proxy-body-size`
  differences: ['plain POST / \| body 1100000: status: theirs "413", ours "200"']
- row: a path with a dot segment
  differences: ['plain GET /a/\.\./b: status: theirs "200", ours "400"']
- row: "`/a` for the prefix `/a/`"
  differences: ['paths GET /slash: status: theirs "301", ours "200"']
- row: "`use-regex` and `rewrite-target`"
  differences: ['regex-neighbour GET /NEAR: status: theirs "200", ours "404"']
- row: escapes in a rewritten path
  differences:
    - 'rewrite GET /app/a%2Fb: Web: theirs "web GET /a/b HTTP/1.1", ours "web GET /a%2Fb HTTP/1.1"'
    - 'rewrite GET /app/%C3%A9%40: Web: theirs "web GET /%C3%A9@ HTTP/1.1", ours "web GET /%C3%A9%40 HTTP/1.1"'
- row: a final slash in a redirect to HTTPS or `www`
  differences:
    - 'tls GET /( .*)?: header Location: theirs "https://tls\.test", ours "https://tls\.test/"'
    - '(tls|from-www) GET \S*/a/: header Location: theirs "\S+\.test/a", ours "\S+\.test/a/"'
- row: an upgrade to h2c
  differences: ['plain GET .* Upgrade: h2c: status: theirs "101", ours "200"']
- row: a backend that times out
  differences: ['read-timeout GET .*: Web requests: theirs "3", ours "1"']
- row: the client's `Forwarded` and unknown `X-Forwarded-*` headers
  differences: ['plain GET .*: Web (Forwarded|X-Forwarded-Prefix): theirs ".+", ours ""']
- row: request headers with `_` in their names
  differences: ['plain GET .*: Web Under_score: theirs "", ours "1"']
- row: the backend's `Server` header
  differences: ['plain GET .*: header Server: theirs "", ours "backend"']
- row: "`X-Balsa-Hops`"
  differences: ['.*: (Web|Login) X-Balsa-Hops: theirs "", ours "1"']
- row: the headers for the server of an `auth-url`
  differences: ['.*: Login X-(Forwarded-(Host|Port|Proto|Scheme)|Original-Uri|Scheme): theirs "", ours ".+"']
- row: an `auth-url` on the host of an Ingress
  differences:
    - 'oauth2 .*: Login X-(Forwarded-For|Real-Ip): theirs "192\.0\.2\.2", ours "198\.51\.100\.1"'
    - 'oauth2 .*: Login X-Original-Forwarded-For: theirs "198\.51\.100\.1", ours ""'
- row: "`Vary` with a list of CORS origins"
  differences: ['origins .*: header Vary: theirs "", ours "Origin"']
- row: the path of an affinity cookie for a regular expression
  differences: ['patterned .*: header Set-Cookie: theirs ".*Path=/app/\.\*; HttpOnly", ours ".*Path=/; HttpOnly"']
- row: "`blacklist-source-range`"
  differences: ['blacklist GET / \| from 198\.51\.100\.99: status: theirs "200", ours "403"']
- reason: The annotation came with ingress-nginx 1.12.
  differences: ['temporal-code GET /a: status: theirs "302", ours "307"']
- reason: Debian's nginx reads only the first of several headers with one name.
  differences:
    - 'auth-url .*: header Set-Cookie: theirs "s=1", ours "s=1, t=2"'
    - 'auth-url .*: Web X-Groups: theirs "a", ours "a, b"'
