package xds

import (
	"testing"

	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// meshRig is a server with a workload CA.
type meshRig struct {
	*running
	testxds.Mesh
	t testing.TB
	r *registryOf
	// ca is the server's Authority, unless an edit of newMeshRig replaced it.
	ca *testxds.CA
}

func newMeshRig(t testing.TB, edit ...func(*Config)) *meshRig {
	t.Helper()
	m := &meshRig{t: t, r: newRegistry(t), ca: testxds.NewCA(t, testxds.TrustDomain, "dc1")}
	m.Mesh = testxds.NewMesh(t, m.r)
	m.running = start(t, m.r, append([]func(*Config){withAuthority(m.ca)}, edit...)...)
	return m
}

func withAuthority(ca Authority) func(*Config) { return func(c *Config) { c.Authority = ca } }

// awaitPublished waits until a new stream would get all that has been written.
func (s *running) awaitPublished(t testing.TB) {
	t.Helper()
	wait.For(t, patience, "the writes are published", func() bool { return s.variants.published() == s.cfg.Views.View() })
}

func (m *meshRig) warns(text string) func() bool { return testxds.Warns(m, text) }
