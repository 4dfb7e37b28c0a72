//go:build !linux

package netfilter

import (
	"supercluster/internal/base/fault"
	"supercluster/xds/redirect"
)

// Script requires Linux.
func Script(*redirect.Config) (string, error) { return "", unsupported() }

// Apply requires Linux.
func Apply(*redirect.Config) error { return unsupported() }

// Firewall requires Linux.
func Firewall() (string, error) { return "", unsupported() }

func unsupported() error {
	return fault.New(fault.Unsupported, "transparent proxying requires Linux").
		WithHint("run the sidecar with --listen or --upstream; see docs/traffic/sidecars.md")
}
