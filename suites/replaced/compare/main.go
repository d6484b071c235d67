// Command compare sends the same queries and requests to Balsa and to the servers that it replaces. ../run starts them all.
//
// It fails on a difference that accepted.yaml lacks, on an entry there that matches nothing, and on a documented annotation
// without a case.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"
)

// How long the servers may take to see all objects.
const startTimeout = 2 * time.Minute

var suite = flag.String("suite", ".", "the folder suites/replaced")

// An answer is what a client or a backend can observe, by name.
type answer map[string]string

// An exchange is one query or request.
type exchange struct {
	name string
	// The status that the replaced server must give. Without it, a case in which both servers fail would pass.
	status string
	send   func(address string) answer
	theirs string
	ours   string
}

func main() {
	log.SetFlags(0)
	printObjects := flag.Bool("print-objects", false, "print the Ingresses of the cases, and exit")
	answersPath := flag.String("answers", os.DevNull, "the file for all answers")
	flag.Parse()
	cases := readCases()
	if *printObjects {
		printIngresses(cases)
		return
	}
	answers := must(os.Create(*answersPath))
	verdict := newVerdict()
	verdict.failures = append(verdict.failures, annotationsWithoutCase(cases)...)
	startBackends()
	queries, requests := readQueries(), requestsOf(cases)
	waitUntilServed(queries[0])
	waitUntilServed(requests[len(requests)-1])
	exchanges := append(queries, requests...)
	for _, exchange := range exchanges {
		theirs := exchange.send(exchange.theirs)
		ours := exchange.send(exchange.ours)
		fmt.Fprintf(answers, "%s\n  theirs %q\n  ours   %q\n", exchange.name, theirs, ours)
		verdict.judge(exchange, theirs, ours)
	}
	verdict.checkAccepted()
	for _, failure := range verdict.failures {
		fmt.Println(failure)
	}
	fmt.Printf("%d queries and requests, %d accepted differences, %d failures\n", len(exchanges), verdict.acceptedCount, len(verdict.failures))
	if len(verdict.failures) > 0 {
		os.Exit(1)
	}
}

func waitUntilServed(exchange exchange) {
	deadline := time.Now().Add(startTimeout)
	for _, address := range []string{exchange.theirs, exchange.ours} {
		for last := exchange.send(address); last["status"] != exchange.status; last = exchange.send(address) {
			if time.Now().After(deadline) {
				log.Fatalf("%s never served %s: %q", address, exchange.name, last)
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
}

func read(path string) string {
	return string(must(os.ReadFile(filepath.Join(*suite, path))))
}

func readYAML(path string, into any) {
	decoder := yaml.NewDecoder(bytes.NewBufferString(read(path)))
	decoder.KnownFields(true)
	if err := decoder.Decode(into); err != nil {
		log.Fatalf("%s: %v", path, err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
