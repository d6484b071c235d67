package main

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"slices"
	"strings"
)

// definition is an OpenAPI schema of a struct or of one field.
type definition struct {
	Type          string
	Properties    map[string]definition
	Default       json.RawMessage
	ListType      string                                  `json:"x-kubernetes-list-type"`
	ListKeys      []string                                `json:"x-kubernetes-list-map-keys"`
	MapType       string                                  `json:"x-kubernetes-map-type"`
	PatchStrategy string                                  `json:"x-kubernetes-patch-strategy"`
	PatchKey      string                                  `json:"x-kubernetes-patch-merge-key"`
	Kinds         []struct{ Group, Version, Kind string } `json:"x-kubernetes-group-version-kind"`
}

func readDefinitions(source fs.FS) map[string]definition {
	all := map[string]definition{}
	for _, path := range must(fs.Glob(source, "api/openapi-spec/v3/*.json")) {
		var document struct {
			Components struct{ Schemas map[string]definition }
		}
		check(json.Unmarshal(must(fs.ReadFile(source, path)), &document))
		maps.Copy(all, document.Components.Schemas)
	}
	return all
}

// hasField reports whether an entry of types.txt lists the field.
func hasField(entry, field string) bool {
	return strings.Contains(entry, "\n "+field+" ") || strings.Contains(entry, "\n "+field+"! ")
}

// writeMergeFacts covers the structs of types.txt. Those that upstream has removed keep their facts.
func writeMergeFacts(source fs.FS) {
	const path = schemaDir + "merge_facts.txt"
	old, upstream := readTable(path), readDefinitions(source)
	facts := table{old.comments, map[string]string{}}
	for name, entry := range readTable(schemaDir + "types.txt").entries {
		current, exists := upstream[name]
		for subject, line := range old.entries {
			if !exists && strings.HasPrefix(subject+".", name+".") {
				facts.entries[subject] = line
			}
		}
		if current.MapType == "atomic" {
			facts.entries[name] = name + " atomic\n"
		}
		for field, property := range current.Properties {
			if words := property.facts(); words != "" && hasField(entry, field) {
				facts.entries[name+"."+field] = name + "." + field + words + "\n"
			}
		}
	}
	facts.write(path)
}

func (d definition) facts() (words string) {
	add := func(name, value, keys string) {
		if value != "" {
			words += strings.TrimSuffix(" "+name+"="+value+":"+keys, ":")
		}
	}
	if d.Type == "array" {
		add("list", d.ListType, strings.Join(d.ListKeys, ","))
	}
	// Maps are granular anyway.
	if d.Type != "object" || d.MapType != "granular" {
		add("map", d.MapType, "")
	}
	add("patch", d.PatchStrategy, d.PatchKey)
	if d.Default == nil {
		return words
	}
	var value bytes.Buffer
	check(json.Compact(&value, d.Default))
	if value.String() == "{}" {
		words += " embedded"
	} else if !slices.Contains([]string{`""`, "0", "false"}, value.String()) {
		add("default", value.String(), "")
	}
	return words
}
