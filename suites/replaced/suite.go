//go:build suite

// Package suite names what `./dev replaced` builds, so that `go mod tidy` keeps their modules.
package suite

import _ "k8s.io/ingress-nginx/cmd/nginx"
