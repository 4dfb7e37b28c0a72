//go:build full

package scenario

import (
	"testing"
)

func TestScenarios(t *testing.T) {
	binary := serverBinary(t)
	s := &suite{sdks: buildSDKs(t)}
	s.region = startRegion(t, binary)
	s.clients = s.connect(t, nil)

	// One handle stays open throughout, so that no scenario can damage an unrelated handle unnoticed.
	s.put(t, "app/scenario", "none")
	progress := s.clients.watch(t, "app/scenario", "none")
	for _, scenario := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"formats", s.formats},
		{"writes", s.writes},
		{"missing_and_denied", s.missingAndDenied},
		{"deleted", s.deleted},
		{"wrong_type", s.wrongType},
		{"large_value", s.largeValue},
		{"layers", s.layers},
		{"flags", s.flags},
		{"overrides", s.overrides},
		{"lookup", s.lookup},
		{"register", s.register},
		{"secret_values", s.secretValues},
		{"secret_deleted", s.secretDeleted},
		{"secret_access", s.secretAccess},
		{"secret_outage", s.secretOutage},
		{"keys", s.keys},
		{"locks", s.locks},
		{"semaphores", s.semaphores},
		{"elections", s.elections},
		{"lock_failover", s.lockFailover},
		{"lease_loss", s.leaseLoss},
		{"corrupt_cache", s.corruptCache},
		{"revoked_token", s.revokedToken},
		{"killed_servers", s.killedServers},
		{"frozen_server", s.frozenServer},
		{"lost_majority", s.lostMajority},
		{"all_servers_down", s.allServersDown},
		{"compaction", s.compaction},
		{"restore", s.restore},
		{"many_entries", s.manyEntries},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			defer s.recoverNodes(t)
			scenario.run(t)
			revision := s.put(t, "app/scenario", scenario.name)
			progress.reaches(t, scenario.name)
			// A library reports an outage once, so this one must be over before the next scenario causes another.
			progress.isCurrent(t, revision)
		})
	}
}
