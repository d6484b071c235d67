// Decides which differences fail the run.

package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An entry of accepted.yaml.
type accepted struct {
	// The first column of the row in docs/divergence.md that gives the reason.
	Row string
	// The reason, if it lies in how the suite runs the replaced server.
	Reason string
	// Regular expressions for whole lines of the report.
	Differences []string
}

type pattern struct {
	*regexp.Regexp
	isUsed bool
}

type verdict struct {
	patterns      []*pattern
	acceptedCount int
	failures      []string
}

func newVerdict() *verdict {
	var entries []accepted
	readYAML("accepted.yaml", &entries)
	page := read("../../docs/divergence.md")
	verdict := &verdict{}
	for _, entry := range entries {
		if entry.Reason == "" && !strings.Contains(page, "\n| "+entry.Row+" |") {
			verdict.fail("accepted.yaml: docs/divergence.md has no row %q", entry.Row)
		}
		for _, text := range entry.Differences {
			verdict.patterns = append(verdict.patterns, &pattern{Regexp: must(regexp.Compile("^(?:" + text + ")$"))})
		}
	}
	return verdict
}

// If the statuses differ, all else follows from that and is not reported.
func (v *verdict) judge(exchange exchange, theirs, ours answer) {
	if theirs["status"] != exchange.status {
		v.fail("%s: the case expects %s, but the replaced server gave %s", exchange.name, exchange.status, theirs["status"])
	}
	names := []string{"status"}
	if theirs["status"] == ours["status"] {
		both := maps.Clone(theirs)
		maps.Copy(both, ours)
		names = slices.Sorted(maps.Keys(both))
	}
	for _, name := range names {
		if theirs[name] != ours[name] {
			v.differs(fmt.Sprintf("%s: %s: theirs %q, ours %q", exchange.name, name, theirs[name], ours[name]))
		}
	}
}

func (v *verdict) differs(line string) {
	index := slices.IndexFunc(v.patterns, func(pattern *pattern) bool { return pattern.MatchString(line) })
	if index < 0 {
		v.fail("%s", line)
		return
	}
	v.patterns[index].isUsed = true
	v.acceptedCount++
}

func (v *verdict) checkAccepted() {
	for _, pattern := range v.patterns {
		if !pattern.isUsed {
			v.fail("accepted.yaml: no difference matches %s: remove it", pattern)
		}
	}
}

func (v *verdict) fail(format string, values ...any) {
	v.failures = append(v.failures, fmt.Sprintf(format, values...))
}
