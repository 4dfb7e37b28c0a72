package vault

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
)

const keyLeaseID = "lease_id"

var (
	leaseRenewal     = &endpoint{write: onDatabase(methodWrite.guard((*Handler).renewLease))}
	leaseRevocation  = &endpoint{write: onDatabase(methodWrite.guard((*Handler).revokeLease))}
	prefixRevocation = &endpoint{write: onDatabase(methodWrite.guard(sudo((*Handler).revokePrefix)))}
	forcedRevocation = &endpoint{write: methodWrite.guard(sudo((*Handler).revokeByForce))}
	leaseTidying     = &endpoint{write: methodWrite.guard(func(_ *Handler, req *request) (response, error) { return req.tidy() })}
)

// tidy serves the endpoints with which Vault removes leftover records.
func (req *request) tidy() (response, error) {
	req.warn("There is nothing to tidy, because the leader removes ended tokens, secret IDs and leases.")
	return response{status: http.StatusAccepted}, nil
}

// leaseBody reads a request about one lease. The body cannot replace an ID in the path, because a policy
// can limit only the path.
func (req *request) leaseBody(known ...string) (id string, body params, err error) {
	if body, err = req.body(smallBody, append(known, keyLeaseID)...); err != nil {
		return "", nil, err
	}
	switch id = cmp.Or(scalar(body[keyLeaseID]), req.name); {
	case id == "":
		return "", nil, fault.Field(keyLeaseID, "is required")
	case req.name != "" && id != req.name:
		return "", nil, fault.Field(keyLeaseID, "differs from the ID in the path")
	}
	return id, body, nil
}

func (h *Handler) lookupLease(req *request) (response, error) {
	id, _, err := req.leaseBody()
	if err != nil {
		return response{}, err
	}
	if isTokenLease(id) {
		return h.lookupTokenLease(req, id)
	}
	l, err := req.space.Lease(req.ctx, id)
	if l == nil {
		return response{}, cmp.Or[error](err, fault.New(fault.Invalid, "invalid lease"))
	}
	left := time.Until(l.Expires)
	if l.Ended {
		left = 0
	}
	data := object{"id": l.ID, "issue_time": l.Issued.UTC(), "expire_time": l.Expires.UTC(), "last_renewal": nil, "renewable": left > 0, "ttl": seconds(left)}
	if !l.Renewed.IsZero() {
		data["last_renewal"] = l.Renewed.UTC()
	}
	return response{data: data}, err
}

func (h *Handler) listLeases(req *request) (response, error) {
	ids, err := req.space.LeaseIDs(req.ctx, vaultengines.AsFolder(req.name))
	tokens, tokensErr := h.tokenLeaseIDs(req, req.name)
	ids = append(ids, tokens...)
	for i := range ids {
		ids[i] = firstSegment(ids[i])
	}
	slices.Sort(ids)
	return listed(slices.Compact(ids), cmp.Or(err, tokensErr))
}

func (h *Handler) renewLease(req *request) (response, error) {
	id, body, err := req.leaseBody("increment")
	increment, badIncrement := body.duration("increment")
	if err := cmp.Or(err, badIncrement); err != nil {
		return response{}, err
	}
	if isTokenLease(id) {
		return response{}, h.renewTokenLease(req, id)
	}
	l, capped, err := req.space.Renew(req.ctx, id, increment)
	if err != nil {
		return response{}, err
	}
	if capped {
		req.warn("The TTL is capped, because the lease reaches its maximum lifetime.")
	}
	return response{lease: lease{l.ID, l.Expires.Sub(l.Renewed)}}, nil
}

// urgencyOf reads the parameter sync, which is true by default.
func urgencyOf(body params) (vaultengines.Urgency, error) {
	wait, err := body.boolean("sync")
	if wait || isNull(body["sync"]) {
		return vaultengines.Wait, err
	}
	return vaultengines.Queue, err
}

func (h *Handler) revokeLease(req *request) (response, error) {
	id, body, err := req.leaseBody("sync")
	urgency, badSync := urgencyOf(body)
	if err := cmp.Or(err, badSync); err != nil {
		return response{}, err
	}
	slash := strings.HasSuffix(id, "/") || req.name != "" && strings.HasSuffix(req.http.URL.Path, "/")
	id = strings.TrimRight(id, "/")
	if err := h.rejectPrefix(req, id, slash); err != nil {
		return response{}, err
	}
	if isTokenLease(id) {
		return response{}, h.revokeTokenLease(req, id)
	}
	return response{}, req.space.Revoke(req.ctx, id, urgency)
}

// rejectPrefix returns an error for an ID that no lease has, if it was sent with a final slash or if leases are below it.
// Success would say that they have ended.
func (h *Handler) rejectPrefix(req *request, id string, slash bool) (err error) {
	var below []string
	if isTokenLease(id) {
		if t, err := h.tokenOfLease(req, id); t != nil || err != nil {
			return err
		}
		below, err = h.tokenLeaseIDs(req, id)
	} else if l, failure := req.space.Lease(req.ctx, id); l != nil || failure != nil {
		return failure
	} else if !slash {
		below, err = req.space.LeaseIDs(req.ctx, vaultengines.AsFolder(id))
	}
	const hint = "use `vault lease revoke -prefix`"
	switch {
	case slash:
		return fault.New(fault.Invalid, "the ID of a lease cannot end with a slash").WithHint(hint)
	case len(below) > 0:
		return fault.New(fault.Invalid, "%.200q is a prefix of leases, and not the ID of one", id).WithHint(hint)
	}
	return err
}

var errNoPrefix = fault.New(fault.Invalid, "the path has no prefix of lease IDs")

func (h *Handler) revokePrefix(req *request) (response, error) {
	body, err := req.body(smallBody, "sync")
	urgency, badSync := urgencyOf(body)
	if err := cmp.Or(err, badSync); err != nil || req.name == "" {
		return response{}, cmp.Or[error](err, errNoPrefix)
	}
	return response{}, h.revokeBelow(req, urgency)
}

func (h *Handler) revokeByForce(req *request) (response, error) {
	if req.name == "" {
		return response{}, errNoPrefix
	}
	return response{}, h.revokeBelow(req, vaultengines.Force)
}

func (h *Handler) revokeBelow(req *request, urgency vaultengines.Urgency) error {
	if isTokenLease(req.name) {
		return h.revokeTokensBelow(req)
	}
	return req.space.RevokePrefix(req.ctx, req.name, urgency)
}
