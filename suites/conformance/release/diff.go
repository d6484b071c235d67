package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"
)

// The directories that define the flags of the components, by module.
var flagDirs = map[string][]string{
	"kubernetes": {
		"cmd/kube-apiserver", "cmd/kube-controller-manager", "cmd/kube-proxy", "cmd/kube-scheduler", "cmd/kubelet",
		"pkg/controlplane/apiserver/options", "pkg/kubeapiserver/options",
	},
	"apiserver":          {"pkg/server/options"},
	"cloud-provider":     {"options"},
	"component-base":     {"."},
	"controller-manager": {"options"},
}

var flagDefinition = regexp.MustCompile(`VarP?\(\s*[^"\n]*,\s*"([a-z][a-z0-9_-]+)"`)

// printDiff prints one line for each thing that the release has and Balsa lacks.
func printDiff(version string) {
	source := download("k8s.io/kubernetes@" + version)
	printTypes(source)
	printGates(source, version)
	printFlags(version)
}

func printTypes(source fs.FS) {
	ours, theirs := readTable(schemaDir+"types.txt").entries, readDefinitions(source)
	// Every served kind has a sample.
	served := readSamples()
	for _, name := range sortedKeys(theirs) {
		if kinds := theirs[name].Kinds; len(kinds) == 1 && !strings.HasSuffix(name, "List") && !strings.Contains(name, ".meta.") {
			if kind := path.Join(kinds[0].Group, kinds[0].Version, kinds[0].Kind); served[kind] == nil {
				fmt.Println("kind ", kind)
			}
		}
	}
	for _, name := range sortedKeys(ours) {
		for _, field := range sortedKeys(theirs[name].Properties) {
			if !hasField(ours[name], field) {
				fmt.Println("field", strings.TrimPrefix(name, "io.k8s.api.")+"."+field)
			}
		}
	}
}

// printGates lists unknown gates, and those that are on by default there but not here.
func printGates(source fs.FS, version string) {
	var gates []struct {
		Name           string
		VersionedSpecs []struct {
			Default                 bool
			PreRelease              string
			MinCompatibilityVersion string
		}
	}
	check(yaml.Unmarshal(must(fs.ReadFile(source, "test/compatibility_lifecycle/reference/versioned_feature_list.yaml")), &gates))
	ours := readTable(gatesFile).entries
	for _, gate := range gates {
		spec, state := gate.VersionedSpecs[len(gate.VersionedSpecs)-1], "unknown"
		if words := strings.Fields(ours[gate.Name]); len(words) > 1 {
			state = words[1]
		}
		// By default, a release stays compatible with the one before it.
		if strings.HasPrefix(version, "v"+spec.MinCompatibilityVersion+".") {
			spec.Default = false
		}
		if state == "unknown" || spec.Default && (state == "absent" || strings.HasSuffix(state, "off")) {
			fmt.Printf("gate  %s: %s, default %t; %s here\n", gate.Name, spec.PreRelease, spec.Default, state)
		}
	}
}

// printFlags compares with the release in go.mod, whose flags Balsa's tests cover.
func printFlags(version string) {
	for _, name := range sortedKeys(flagDirs) {
		module, tag := "k8s.io/"+name, version
		if name != "kubernetes" {
			tag = strings.Replace(version, "v1.", "v0.", 1)
		}
		pinned, other := download(module), download(module+"@"+tag)
		for _, dir := range flagDirs[name] {
			known := readFlags(pinned, dir)
			for _, flag := range sortedKeys(readFlags(other, dir)) {
				if !known[flag] {
					fmt.Printf("flag  --%s: %s\n", flag, path.Join(module, dir))
				}
			}
		}
	}
}

func readFlags(files fs.FS, dir string) map[string]bool {
	flags := map[string]bool{}
	check(fs.WalkDir(files, dir, func(name string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			for _, match := range flagDefinition.FindAllSubmatch(must(fs.ReadFile(files, name)), -1) {
				flags[string(match[1])] = true
			}
		}
		return err
	}))
	return flags
}
