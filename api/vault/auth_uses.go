package vault

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/rbac"
)

const (
	// usedUp is tokenDetails.Uses of a token that serves its last request.
	usedUp = -1
	// lastRequestTime is how long such a token stays stored, for the calls that the request makes.
	lastRequestTime = time.Minute
)

// useToken enforces the networks of the caller's token, and counts the request against its uses.
func (h *Handler) useToken(req *request) error {
	if !req.caller.Credential.Granted {
		return nil
	}
	realm, t, found := h.Logins.GrantOf(&req.caller)
	if !found {
		return refused("the token has expired or was revoked")
	}
	if realm.API != logins.Vault {
		return nil
	}
	d, err := decodeDetails[tokenDetails](t)
	// Vault does not count the lookups of mounts, which `vault kv` sends before every request.
	free := strings.HasPrefix(req.path+"/", "sys/internal/ui/mounts/") && !isUsedUp(t)
	if err != nil || (d.Uses == 0 || free) && d.Networks.contains(req.address()) {
		return err
	}
	return h.Gate.Serve(req.http, methodUseToken, anyToken, func(ctx context.Context) error {
		if !d.Networks.contains(req.address()) {
			return fault.New(fault.Denied, "the token of %q cannot be used from %v", req.caller.Name, req.address())
		}
		_, err := h.Logins.ChangeIn(ctx, core.CallFrom(ctx).Caller, realm, func(draft *logins.Draft) error {
			return countUse(draft, t.Accessor)
		})
		return err
	})
}

func countUse(draft *logins.Draft, accessor string) error {
	t, ok := draft.Token(accessor)
	if !ok {
		return refused("the token has expired or was revoked")
	}
	d, err := decodeDetails[tokenDetails](t)
	if err != nil || d.Uses == usedUp {
		return cmp.Or(err, refused("the token has no uses left"))
	}
	_, err = draft.ReplaceToken(t, func(stored *pb.StoredToken) {
		if d.Uses--; d.Uses == 0 {
			d.Uses, d.Renewable = usedUp, false
			stored.Expires = timestamppb.New(lifecycle.Earliest(time.Now().Add(lastRequestTime), expiryOf(t)))
		}
		stored.Grant.Details = d.encode()
	})
	return err
}

// isUsedUp reports whether a token is stored only for its last request.
func isUsedUp(t *rbac.Token) bool {
	d, err := decodeDetails[tokenDetails](t)
	return err == nil && d.Uses == usedUp
}
