//go:build full

package rotation

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/testpg"
)

func TestPostgres(t *testing.T) {
	t.Parallel()
	pg := testpg.Start(t)
	for name, test := range map[string]func(*pgNode){
		"load": underLoad, "life": lifeOfALogin, "store": storeFaults, "network": networkFaults, "rollback": rollbacks,
		"writes": concurrentWrites, "foreign": foreignRoles, "errors": connectionErrors, "pruned": prunedVersions,
		"adopted": adoptedLogins, "restored": restoredLogins, "leak": leakDuringAnOutage, "copies": loginsOfCopies,
		"username": usernameFields, "destroyed": destroyedInOverlap, "unknown": unknownCredentials, "standby": replicationRoles,
		"away": loginsOfAnUnreachableCopy, "urgent": leakWhileUndeliverable,
		"members": memberships, "settings": roleSettings, "limit": connectionLimits, "hosts": severalHosts, "chain": verifiedChain,
		"own": passwordInPlace, "switch": switchToInPlace, "crash": crashesInPlace, "cut": cutsInPlace, "stale": formerLeaderInPlace,
	} {
		t.Run(name, func(t *testing.T) {
			// The name needs quoting, and is cut in the middle of a character for the logins.
			role := fmt.Sprintf(`%-9s"O'\; %s`, name, strings.Repeat("é", 23))
			n := &pgNode{node: newNode(t), pg: pg, role: role, admin: "canary_admin_" + name}
			n.sql("CREATE ROLE %s LOGIN PASSWORD 'first'; CREATE ROLE %s LOGIN CREATEROLE PASSWORD '%s'; GRANT %[1]s TO %[2]s WITH ADMIN OPTION",
				identifier(n.role), n.admin, adminPassword)
			n.put("admin", fields{"user": n.admin, "password": adminPassword})
			n.put("db", fields{"user": n.role, "password": "first", "host": "db.example"})
			n.connectTo(pg.Address, fmt.Sprintf("ca: %q", pg.CA))
			test(n)
			n.wantHidden("canary")
		})
	}
}
