package doctor

import (
	"math"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// administratorWarning is how long before the last administrator token expires doctor warns.
const administratorWarning = 7 * 24 * time.Hour

// administrator checks that a region that uses tokens has an administrator. It reads metrics, so that
// a caller who may not list tokens gets the warning too. It reports nothing for `dev`, which is open.
func (s *Survey) administrator(c *check) {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool {
		_, ok := n.gauge("supercluster_rbac_initialized")
		return ok
	})
	if i < 0 || s.Status.GetDev() {
		return
	}
	initialized, _ := s.Nodes[i].gauge("supercluster_rbac_initialized")
	expiry, _ := s.Nodes[i].gauge("supercluster_rbac_administrator_expiry_seconds")
	hasTLS := slices.ContainsFunc(s.Status.GetCertificates(), func(c *pb.Certificate) bool { return c.GetUse() == "server" })
	switch {
	case initialized == 0 && !hasTLS && expiry != 0:
		c.add(Warning, "run `supercluster rbac reset` on a node to require tokens", "the region has an administrator, but every local user is still an operator")
	case initialized == 0 && !hasTLS:
		c.pass("every local user is an operator until `supercluster rbac init`")
	case initialized == 0 && expiry == 0:
		c.pass("access is managed with the certificates in operators")
	case expiry == 0:
		c.add(Warning, "run `supercluster rbac init` on a node", "the region has no valid administrator token")
	case math.IsInf(expiry, 1):
		c.pass("the region has an administrator whose access does not expire")
	default:
		end := time.Unix(int64(expiry), 0).UTC()
		if end.Sub(s.Now) < administratorWarning {
			c.add(Warning, "create another region-wide token and bind the role admin to it", "the last administrator token expires %s", end.Format(time.RFC3339))
		}
		c.pass("the last administrator token expires %s", end.Format(time.DateOnly))
	}
}
