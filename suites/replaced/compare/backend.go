// Serves as the pods behind both proxies, and records what reaches them.
//
// A request steers them with headers, which begin with Login for the server of an auth-url, and with Web for the others:
//
//	Web-Status: 404
//	Web-Header: NAME: VALUE
//	Web-Stall: upload, before (the response) or within (it)

package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Longer than any request waits.
const stall = time.Minute

// By port. gRPC has its own, because nginx would reuse a connection of HTTP/1 for it.
var services = map[string]string{"8080": "web", "8081": "other", "8082": "login", "8083": "grpc", "8443": "secure", "8444": "grpcs"}

// What the backends have seen of the current request. Requests are sent one at a time.
var visits recorder

type recorder struct {
	mutex sync.Mutex
	seen  answer
}

func (r *recorder) reset() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.seen = answer{}
}

func (r *recorder) add(role string, seen answer) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	maps.Copy(r.seen, seen)
	count, _ := strconv.Atoi(r.seen[role+" requests"])
	r.seen[role+" requests"] = strconv.Itoa(count + 1)
}

func (r *recorder) addTo(seen answer) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	maps.Copy(seen, r.seen)
}

type backend struct {
	service string
	// Web or Login
	role string
	pod  string
}

func startBackends() {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	for _, pod := range []string{"192.0.2.21", "192.0.2.22"} {
		for port, service := range services {
			handler := backend{service: service, role: "Web", pod: pod}
			if service == "login" {
				handler.role = "Login"
			}
			listener := must(net.Listen("tcp", net.JoinHostPort(pod, port)))
			server := http.Server{Handler: handler, Protocols: &protocols}
			if service == "secure" || service == "grpcs" {
				go func() { log.Fatal(server.ServeTLS(listener, "tls.crt", "tls.key")) }()
			} else {
				go func() { log.Fatal(server.Serve(listener)) }()
			}
		}
	}
}

func (b backend) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	stalls := request.Header.Get(b.role + "-Stall")
	seen := answer{b.role: fmt.Sprint(b.service, " ", request.Method, " ", request.RequestURI, " ", request.Proto), b.role + " Host": request.Host}
	addHeaders(seen, b.role, request.Header)
	if stalls != "upload" {
		bytes, err := io.Copy(io.Discard, request.Body)
		if err != nil {
			return
		}
		seen[b.role+" body"] = fmt.Sprint(bytes)
	}
	visits.add(b.role, seen)
	if protocol := request.Header.Get("Upgrade"); protocol != "" && b.role == "Web" {
		b.echo(response, protocol)
		return
	}
	if stalls == "upload" || stalls == "before" {
		time.Sleep(stall)
	}
	header := response.Header()
	header.Set("Pod", b.pod)
	header.Set("Content-Type", cmp.Or(request.Header.Get("Content-Type"), "text/plain"))
	for _, line := range request.Header.Values(b.role + "-Header") {
		name, value, _ := strings.Cut(line, ": ")
		header.Add(name, value)
	}
	response.WriteHeader(must(strconv.Atoi(cmp.Or(request.Header.Get(b.role+"-Status"), "200"))))
	fmt.Fprint(response, "hello")
	if request.ProtoMajor == 2 {
		response.(http.Flusher).Flush()
		header.Set(http.TrailerPrefix+"Grpc-Status", "0")
	}
	if stalls == "within" {
		response.(http.Flusher).Flush()
		time.Sleep(stall)
	}
}

func (b backend) echo(response http.ResponseWriter, protocol string) {
	connection, buffered, err := http.NewResponseController(response).Hijack()
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	fmt.Fprintf(connection, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: %s\r\nPod: %s\r\n\r\n", protocol, b.pod)
	io.Copy(connection, buffered)
}
