//go:build full

package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
)

// publishesUnrestricted waits until the peers know which links of this region accept shared access without a restriction.
func (s sharingSite) publishesUnrestricted(peers []sharingSite, want ...string) {
	s.t.Helper()
	for _, peer := range peers {
		peer.until(fmt.Sprint(want), func() string {
			view := peer.Running().Live.View()
			region, _ := view.RegionNamed(s.Config.Region)
			var ids []string
			for _, p := range region.Region.GetSetup().GetPeers() {
				if len(p.GetUnrestrictedAccess()) > 0 {
					ids = append(ids, p.GetId())
				}
			}
			return fmt.Sprint(slices.Sorted(slices.Values(view.Policy().RegionNames(ids))))
		})
	}
}

// rebuild starts a stopped region with nothing but its identity, invites it as the tutorial does, and waits until it has healed.
func (s sharingSite) rebuild(from sharingSite) {
	s.t.Helper()
	wipeDevRegion(s.t, s.Config.DataDir)
	s.Config.Federation.HostGroup = false // it would rejoin by itself
	s.must(s.Start(s.ctx))
	invitation := filepath.Join(s.t.TempDir(), "invitation")
	from.run("region peer invite --out " + invitation)
	s.run("region peer accept " + invitation)
	for _, site := range []sharingSite{s, from} {
		site.until("<nil>", func() string { _, err := site.try("federation verify"); return fmt.Sprint(err) })
	}
}

func TestSharedAccess_RebuiltAfterATakeover(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci, leaked := dc1.token("ci", "dc2,dc3"), dc1.token("leaked", "dc2,dc3")
	dc1.run(dc1.applying(sharedRole("config"), sharedBinding("ci", "deploy", "ci", "leaked"), sharedBinding("more", "reader", "ci")))
	dc2.holds("binding/", 2)
	dc3.holds("binding/", 2)
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3}, "dc2", "dc3")
	dc1.Stop()
	dc2.run("region adopt dc1", "ci@dc1")
	dc2.run("token revoke leaked@dc1")
	dc2.run("delete binding more@dc1")
	dc1.rebuild(dc2)
	check := func(s sharingSite) {
		t.Helper()
		s.lists(ci, "config", tokenAllowed)
		s.lists(ci, "flag", tokenDenied)
		s.lists(leaked, "config", tokenRejected)
	}
	check(dc1)
	dc3.Stop()
	dc3.rebuild(dc2)
	check(dc3)
}

func TestSharedAccess_RebuiltAcceptsWhatItHadAccepted(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	own := dc1.token("own", "dc2")
	dc1.run(dc1.applying(sharedRole("config"), sharedBinding("own", "deploy", "own")))
	dc1.run(dc3.linkCommand() + "--accept-access --ceiling-kinds flag")
	dc2.holds("link/"+fmt.Sprintf("%x", dc3.Running().Identity.RegionID), 1)
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3}, "dc2")
	dc1.Stop()
	dc1.rebuild(dc2)
	dc1.lists(own, "config", tokenAllowed)
	for s, want := range map[*sharingSite]string{&dc2: tokenAllowed, &dc3: tokenDenied} {
		later := s.token("later", "dc1")
		s.run(s.applying("{kind: binding, name: later, regions: [dc1], roles: [reader], subjects: [{token: later}]}"))
		dc1.lists(later, "flag", tokenAllowed)
		dc1.lists(later, "config", want)
	}
}

// The channel carries no replicas, so the peers know neither the ceiling nor the revocation.
func TestSharedAccess_RebuiltWithoutItsRestrictions(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	dc1.run("federation channel put all --class config --select config")
	banned, limited := dc2.token("banned", "dc1"), dc3.token("limited", "dc1")
	dc1.lists(banned, "config", tokenDenied)
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3}, "dc2", "dc3")
	dc1.run("token revoke banned@dc2")
	dc1.run(dc3.linkCommand() + "--accept-access --ceiling-kinds flag")
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3})
	dc1.Stop()
	dc1.rebuild(dc2)
	dc1.hasSettings("dc2=false", "dc3=false")
	dc1.lists(banned, "config", tokenRejected)
	dc1.lists(limited, "config", tokenRejected)
}

func TestSharedAccess_RestoreRecoversALaterAcceptance(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci := dc1.token("ci", "dc2,dc3")
	dc1.run(dc1.applying(sharedBinding("ci", "reader", "ci")))
	dc2.lists(ci, "config", tokenAllowed)
	dc1.run(dc2.linkCommand() + "--remove --yes")
	dc1.run(dc2.linkCommand())
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3}, "dc3")
	dc1.run(dc2.linkCommand() + "--accept-access")
	dc1.publishesUnrestricted([]sharingSite{dc2, dc3}, "dc2", "dc3")
	dc1.Stop()
	dc2.run("region adopt dc1", "ci@dc1")
	dc1.restoreFrom(backup)
	dc1.prints("get binding ci", "there is no binding")
	dc1.lists(ci, "config", tokenAllowed)
}
