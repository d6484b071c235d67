// Sends the queries of cases/dns.txt.

package main

import (
	"fmt"
	"log"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

func readQueries() []exchange {
	var exchanges []exchange
	for line := range strings.Lines(read("cases/dns.txt")) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		status, name, options := words[0], words[1], words[3:]
		for kind := range strings.SplitSeq(words[2], ",") {
			exchanges = append(exchanges, exchange{
				name:   strings.Join(append([]string{"dns", name, kind}, options...), " "),
				status: status,
				send:   func(address string) answer { return ask(address, name, kind, options) },
				theirs: "127.0.0.1:1053",
				ours:   "10.96.0.10:53",
			})
		}
	}
	return exchanges
}

func ask(address, name, kind string, options []string) answer {
	if !dns.IsFqdn(name) {
		name += ".default.svc.cluster.local."
	}
	number, isKnown := dns.StringToType[kind]
	if !isKnown {
		number = uint16(must(strconv.ParseUint(strings.TrimPrefix(kind, "TYPE"), 10, 16)))
	}
	query := new(dns.Msg).SetQuestion(name, number)
	client := dns.Client{Timeout: 15 * time.Second}
	for _, option := range options {
		switch option {
		case "tcp":
			client.Net = "tcp"
		case "edns", "dnssec":
			query.SetEdns0(1232, option == "dnssec")
		case "chaos":
			query.Question[0].Qclass = dns.ClassCHAOS
		default:
			log.Fatalf("cases/dns.txt: unknown option %q", option)
		}
	}
	reply, _, err := client.Exchange(query, address)
	if err != nil {
		return answer{"status": err.Error()}
	}
	return describeReply(reply)
}

func describeReply(reply *dns.Msg) answer {
	seen := answer{
		"status":              dns.RcodeToString[reply.Rcode],
		"question":            fmt.Sprint(reply.Question),
		"authoritative":       fmt.Sprint(reply.Authoritative),
		"recursion available": fmt.Sprint(reply.RecursionAvailable),
		"truncated":           fmt.Sprint(reply.Truncated),
	}
	if options := reply.IsEdns0(); options != nil {
		seen["edns"] = fmt.Sprintf("size %d, dnssec %t", options.UDPSize(), options.Do())
	}
	// A client discards the records of a truncated reply, and asks again over TCP.
	if !reply.Truncated {
		addRecords(seen, "answer", reply.Answer)
		addRecords(seen, "authority", reply.Ns)
		addRecords(seen, "additional", reply.Extra)
	}
	return seen
}

// Records are sorted, because both servers shuffle them.
func addRecords(seen answer, section string, records []dns.RR) {
	var texts []string
	for _, record := range records {
		switch record := record.(type) {
		case *dns.OPT:
			continue
		case *dns.SOA:
			record.Serial = 0
		}
		seen[section+" ttl"] = fmt.Sprint(initialTTL(record.Header().Ttl))
		fields := strings.Fields(strings.ReplaceAll(record.String(), ".default.svc.cluster.local.", ""))
		texts = append(texts, fields[0]+" "+strings.Join(fields[3:], " "))
	}
	slices.Sort(texts)
	seen[section] = strings.Join(texts, "; ")
}

// Both caches count down from 5 s or 30 s.
func initialTTL(seconds uint32) uint32 {
	if seconds <= 5 {
		return 5
	}
	return max(seconds, 30)
}
