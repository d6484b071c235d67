// Command release helps to follow a Kubernetes release. `./dev upstream` runs it.
package main

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const (
	usage = "usage: ./dev upstream diff VERSION | ./dev upstream tables [GROUP/VERSION/KIND...]"
	// Paths are relative to the Go module.
	schemaDir = "../../apiserver/schema/src/"
	gatesFile = "../../proto/base/src/flags/kubernetes/gates.txt"
)

func main() {
	log.SetFlags(0)
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "diff":
		printDiff("v" + strings.TrimPrefix(args[1], "v"))
	case len(args) >= 1 && args[0] == "tables":
		writeProtobufTables(args[1:])
		writeMergeFacts(download("k8s.io/kubernetes"))
	default:
		log.Fatal(usage)
	}
}

// download returns the files of a module. Without a version, it is the one in go.mod.
func download(module string) fs.FS {
	command := exec.Command("go", "mod", "download", "-json", module)
	if strings.Contains(module, "@") {
		// Outside of the module, its replace lines do not apply.
		command.Dir = os.TempDir()
	}
	output, err := command.Output()
	var result struct{ Path, Version, Zip, Error string }
	// A module that needs a newer Go is reported as an error, but its archive is there.
	if json.Unmarshal(output, &result) != nil || result.Zip == "" {
		log.Fatalf("cannot download %s: %s (%v)\n`go list -m -versions k8s.io/kubernetes` lists the versions", module, result.Error, err)
	}
	return must(fs.Sub(must(zip.OpenReader(result.Zip)), result.Path+"@"+result.Version))
}

// table is a text file in which each unindented line begins an entry, named by its first word.
type table struct {
	comments string
	entries  map[string]string
}

func readTable(path string) table {
	result, name := table{entries: map[string]string{}}, ""
	for line := range strings.Lines(string(must(os.ReadFile(path)))) {
		switch line[0] {
		case '#', '\n':
			result.comments += line
		case ' ':
			result.entries[name] += line
		default:
			name = strings.Fields(line)[0]
			result.entries[name] = line
		}
	}
	return result
}

func (t table) write(path string) {
	text := []byte(t.comments)
	for _, name := range sortedKeys(t.entries) {
		text = fmt.Append(text, t.entries[name])
	}
	check(os.WriteFile(path, text, 0o644))
}

func sortedKeys[V any](entries map[string]V) []string {
	return slices.Sorted(maps.Keys(entries))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
