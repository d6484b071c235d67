// Reads cases/ingress.yaml, and checks it against the manual.

package main

import (
	"cmp"
	"encoding/json"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
)

type ingressCase struct {
	Name        string
	Host        string
	TLS         bool
	Annotations map[string]string
	Paths       []string
	Requests    []string
}

type object = map[string]any

func readCases() []ingressCase {
	var cases []ingressCase
	readYAML("cases/ingress.yaml", &cases)
	for index := range cases {
		one := &cases[index]
		one.Host = cmp.Or(one.Host, one.Name+".test")
		if one.Paths == nil {
			one.Paths = []string{"Prefix / web"}
		}
	}
	return cases
}

// Both controllers serve the class in this annotation while it has no IngressClass.
func printIngresses(cases []ingressCase) {
	for _, one := range cases {
		annotations := object{"kubernetes.io/ingress.class": "nginx"}
		for name, value := range one.Annotations {
			annotations["nginx.ingress.kubernetes.io/"+name] = value
		}
		var paths []object
		for _, path := range one.Paths {
			words := strings.Fields(path)
			service := object{"name": words[2], "port": object{"number": 80}}
			paths = append(paths, object{"pathType": words[0], "path": words[1], "backend": object{"service": service}})
		}
		spec := object{"rules": []object{{"host": one.Host, "http": object{"paths": paths}}}}
		if one.TLS {
			spec["tls"] = []object{{"hosts": []string{one.Host, "www." + one.Host}, "secretName": "site"}}
		}
		metadata := object{"name": one.Name, "annotations": annotations}
		ingress := object{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
		must(os.Stdout.Write(must(json.Marshal(ingress))))
	}
}

func annotationsWithoutCase(cases []ingressCase) []string {
	var failures []string
	for _, claim := range claimedAnnotations() {
		name, value, hasValue := strings.Cut(claim, ": ")
		covers := func(one ingressCase) bool {
			given, isGiven := one.Annotations[name]
			return isGiven && (!hasValue || given == value) && len(one.Requests) > 0
		}
		if !slices.ContainsFunc(cases, covers) {
			failures = append(failures, "docs/reference/ingress.md claims the annotation "+claim+": add a case to cases/ingress.yaml")
		}
	}
	return failures
}

// Returns the code spans in the first column of the manual's tables of annotations.
func claimedAnnotations() []string {
	_, section, _ := strings.Cut(read("../../docs/reference/ingress.md"), "\n## ingress-nginx annotations\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var claims []string
	for _, table := range regexp.MustCompile(`(?m)^\| annotation \|.*\n(\|.*\n)+`).FindAllString(section, -1) {
		for row := range strings.Lines(table) {
			for _, span := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
				claims = append(claims, span[1])
			}
		}
	}
	if len(claims) == 0 {
		log.Fatal(`docs/reference/ingress.md has no table of annotations under "ingress-nginx annotations"`)
	}
	return claims
}
