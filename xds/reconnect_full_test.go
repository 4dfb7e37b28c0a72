//go:build full

package xds

import (
	"testing"

	"supercluster/test/testutil/testxds"
)

func TestEnvoy_ReconnectsInEveryVersion(t *testing.T) {
	testxds.EachEnvoyVersion(t, func(t *testing.T, _ string) { testReconnects(t) })
}
