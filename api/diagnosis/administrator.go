package diagnosis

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
func (s *Survey) administrator(c *Check) {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool {
		_, ok := n.gauge(rbacInitialized)
		return ok
	})
	if i < 0 && s.By != "" && !s.Status.GetDev() {
		c.Add(Skipped, askDirectly, "no node reported this value")
	}
	if i < 0 || s.Status.GetDev() {
		return
	}
	initialized, _ := s.Nodes[i].gauge(rbacInitialized)
	expiry, _ := s.Nodes[i].gauge(administratorExpiry)
	hasTLS := slices.ContainsFunc(s.Status.GetCertificates(), func(c *pb.Certificate) bool { return c.GetUse() == "server" })
	switch {
	case initialized == 0 && !hasTLS && expiry != 0:
		c.Add(Warning, "run `supercluster rbac reset` on a node to require tokens", "the region has an administrator, but every local user is still an operator")
	case initialized == 0 && !hasTLS:
		c.Pass("every local user is an operator until `supercluster rbac init`")
	case initialized == 0 && expiry == 0:
		c.Pass("access is managed with the certificates in operators")
	case expiry == 0:
		c.Add(Warning, "run `supercluster rbac init` on a node", "the region has no valid administrator token")
	case math.IsInf(expiry, 1):
		c.Pass("the region has an administrator whose access does not expire")
	default:
		end := time.Unix(int64(expiry), 0).UTC()
		if end.Sub(s.Now) < administratorWarning {
			c.Add(Warning, "create another region-wide token and bind the role admin to it", "the last administrator token expires %s", end.Format(time.RFC3339))
		}
		c.Pass("the last administrator token expires %s", end.Format(time.DateOnly))
	}
}
