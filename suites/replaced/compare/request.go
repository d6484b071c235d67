// Sends the requests of cases/ingress.yaml.

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// If endpoints are picked at random, a session stays on one of two with a chance of 2^-30.
const sessionRequests = 30

// A request id.
var randomValue = regexp.MustCompile(`^[0-9a-f]{32}$`)

type request struct {
	method string
	scheme string
	host   string
	target string
	header http.Header

	// from ADDRESS
	source string
	// body BYTES
	bodyBytes int
	// chunked
	isChunked bool
	// h2
	isHTTP2 bool
	// session: repeats the request with the cookies of the first response.
	isSession bool
	// within DURATION. The default is shorter than the timeouts of both proxies.
	timeout time.Duration
}

func requestsOf(cases []ingressCase) []exchange {
	var exchanges []exchange
	for _, one := range cases {
		for _, line := range one.Requests {
			status, text, _ := strings.Cut(line, " ")
			request := parseRequest(one.Host, text)
			exchanges = append(exchanges, exchange{name: one.Name + " " + text, status: status, send: request.send, theirs: "192.0.2.2", ours: "192.0.2.1"})
		}
	}
	return exchanges
}

func parseRequest(host, text string) request {
	parts := strings.Split(text, " | ")
	r := request{scheme: "http", host: host, header: http.Header{}, source: "198.51.100.1", timeout: 20 * time.Second}
	r.method, r.target, _ = strings.Cut(parts[0], " ")
	if url := regexp.MustCompile(`^(https?)://([^/]+)(.*)`).FindStringSubmatch(r.target); url != nil {
		r.scheme, r.host, r.target = url[1], url[2], url[3]
	}
	for _, part := range parts[1:] {
		word, value, _ := strings.Cut(part, " ")
		switch word {
		case "from":
			r.source = value
		case "body":
			r.bodyBytes = must(strconv.Atoi(value))
		case "chunked":
			r.isChunked = true
		case "h2":
			r.isHTTP2 = true
		case "session":
			r.isSession = true
		case "within":
			r.timeout = must(time.ParseDuration(value))
		case "user":
			name, password, _ := strings.Cut(value, ":")
			(&http.Request{Header: r.header}).SetBasicAuth(name, password)
		case "Host:":
			r.host = value
		default:
			name, isHeader := strings.CutSuffix(word, ":")
			if !isHeader {
				log.Fatalf("cases/ingress.yaml: unknown option %q", part)
			}
			r.header.Add(name, value)
		}
	}
	return r
}

func (r request) send(address string) answer {
	seen, response := r.sendOnce(address)
	if !r.isSession || response == nil {
		return seen
	}
	r.header = r.header.Clone()
	for _, cookie := range response.Cookies() {
		r.header.Set("Cookie", cookie.Name+"="+cookie.Value)
	}
	pods := map[string]bool{response.Header.Get("Pod"): true}
	outcomes := map[string]bool{}
	for range sessionRequests {
		later, response := r.sendOnce(address)
		outcomes[later["status"]+later["header Set-Cookie"]] = true
		if response != nil {
			pods[response.Header.Get("Pod")] = true
		}
	}
	seen["session"] = fmt.Sprintf("%d pods, %v", len(pods), slices.Sorted(maps.Keys(outcomes)))
	return seen
}

func (r request) sendOnce(address string) (answer, *http.Response) {
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	transport := r.transport(address)
	defer transport.CloseIdleConnections()
	visits.reset()
	response, err := transport.RoundTrip(r.build(ctx))
	if err != nil {
		return answer{"status": err.Error()}, nil
	}
	defer response.Body.Close()
	seen := answer{"status": strconv.Itoa(response.StatusCode), "protocol": response.Proto}
	if response.TLS != nil {
		seen["certificate of the Secret"] = fmt.Sprint(response.TLS.PeerCertificates[0].Subject.CommonName == "site")
	}
	header := response.Header.Clone()
	if body := readBody(response); header.Get("Pod") != "" {
		seen["body"] = body
		addHeaders(seen, "trailer", response.Trailer)
	} else {
		// Each proxy words its own pages.
		header.Del("Content-Type")
	}
	header.Del("Pod")
	header.Del("Date")
	addHeaders(seen, "header", header)
	visits.addTo(seen)
	return seen, response
}

func (r request) transport(address string) *http.Transport {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(r.source)}}
	return &http.Transport{
		DialContext: func(ctx context.Context, network, target string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(target)
			return dialer.DialContext(ctx, network, net.JoinHostPort(address, port))
		},
		TLSClientConfig:    &tls.Config{InsecureSkipVerify: true},
		ForceAttemptHTTP2:  r.isHTTP2,
		DisableCompression: true,
	}
}

func (r request) build(ctx context.Context) *http.Request {
	request := must(http.NewRequestWithContext(ctx, r.method, r.scheme+"://"+r.host+r.target, bytes.NewReader(make([]byte, r.bodyBytes))))
	request.Header = r.header
	if r.isChunked {
		request.ContentLength = -1
	}
	return request
}

// After an upgrade, the body is the backend's echo of a word.
func readBody(response *http.Response) string {
	var body io.Reader = response.Body
	if tunnel, isTunnel := body.(io.ReadWriteCloser); isTunnel && response.StatusCode == http.StatusSwitchingProtocols {
		defer time.AfterFunc(20*time.Second, func() { tunnel.Close() }).Stop()
		body = io.LimitReader(tunnel, int64(must(io.WriteString(tunnel, "ping"))))
	}
	text, err := io.ReadAll(body)
	return fmt.Sprintf("%s, %v", text, err)
}

// Leaves out the headers that only concern one connection.
func addHeaders(seen answer, prefix string, header http.Header) {
	for name, values := range header {
		switch name {
		case "Connection", "Content-Length":
			continue
		case "Set-Cookie":
			values = describeCookies(values)
		}
		seen[prefix+" "+name] = randomValue.ReplaceAllString(strings.Join(values, ", "), "RANDOM")
	}
}

// The order of cookies and of their attributes has no meaning.
func describeCookies(values []string) []string {
	var texts []string
	for _, value := range values {
		cookie := must(http.ParseSetCookie(value))
		lifetime := ""
		// Go does not read nginx's dates.
		if expiry, err := time.Parse("Mon, 02-Jan-06 15:04:05 MST", cookie.RawExpires); err == nil {
			cookie.Expires = expiry
		}
		if !cookie.Expires.IsZero() {
			lifetime = "; expires in " + time.Until(cookie.Expires).Round(time.Minute).String()
			cookie.Expires = time.Time{}
		}
		if cookie.Name == "INGRESSCOOKIE" || cookie.Name == "route" {
			cookie.Value = "RANDOM"
		}
		texts = append(texts, cookie.String()+lifetime)
	}
	slices.Sort(texts)
	return texts
}
