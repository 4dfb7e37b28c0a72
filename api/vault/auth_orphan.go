package vault

import (
	"cmp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// revokeAlone revokes a token, and makes orphans of its children. Those that cannot be orphans end with it, as do those
// that it creates meanwhile.
func (c *authCall) revokeAlone() (response, error) {
	secret, err := c.required("token")
	if err != nil {
		return response{}, err
	}
	secret = strings.TrimSpace(secret)
	parent := c.storedToken("token", secret)
	if parent == nil {
		return response{}, cmp.Or(c.nothingToRevoke("token", secret, ""), invalid("token to revoke not found"))
	}
	var kept []*rbac.Token
	ended := 0
	for child := range c.realm.Policy().Children(parent.Accessor) {
		if _, valid := c.realm.Token(child.Accessor); !valid {
			continue
		}
		if may, err := c.mayBeOrphan(child, parent); err != nil {
			return response{}, err
		} else if may {
			kept = append(kept, child)
		} else {
			ended++
		}
	}
	for batch := range slices.Chunk(kept, record.MaxOps/2) {
		if err := c.change(func(d *logins.Draft) error { return makeOrphans(d, batch) }); err != nil {
			return response{}, err
		}
	}
	if ended > 0 {
		c.warn("Children that are batch tokens, have the roles of their parent, or would allow more than the caller has "+
			"cannot be orphans, and have ended: %d.", ended)
	}
	return response{}, c.h.revokeTokens(c.request, []*rbac.Token{parent})
}

// mayBeOrphan applies the rule for creating an orphan, because a child is otherwise limited to its parent.
func (c *authCall) mayBeOrphan(child, parent *rbac.Token) (bool, error) {
	policies := child.GetGrant().GetPolicies()
	switch d, err := decodeDetails[tokenDetails](child); {
	case err != nil || d.Batch || child.GetGrant().GetInherits():
		return false, nil
	case parent.GetGrant().GetParent() == "" && slices.Equal(policies, parent.GetGrant().GetPolicies()),
		c.realm.UnrestrictedGrants() && !slices.Contains(policies, rootPolicy):
		return true, nil
	}
	err := c.reviewPolicies(c.realm, "the token", policies)
	if fault.Is(err, fault.Denied) {
		return false, nil
	}
	return err == nil, err
}

func makeOrphans(d *logins.Draft, children []*rbac.Token) error {
	for _, child := range children {
		if t, ok := d.Token(child.Accessor); ok {
			if _, err := d.ReplaceToken(t, func(stored *pb.StoredToken) { stored.Grant.Parent, stored.Grant.ParentRegion = "", "" }); err != nil {
				return err
			}
		}
	}
	return nil
}
