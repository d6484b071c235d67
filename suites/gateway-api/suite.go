//go:build suite

// Package suite names what `./dev suite gateway-api` builds, so that `go mod tidy` keeps their modules.
package suite

import (
	_ "sigs.k8s.io/gateway-api/conformance"
	_ "sigs.k8s.io/gateway-api/conformance/echo-basic"
)
