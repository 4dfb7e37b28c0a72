package vault

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// As in Vault, each token is a lease below the path that issued it, such as auth/approle/login. The ID follows from
// the record of the token, so nothing else is stored.

const (
	// leaseCheckBytes is the size of the hash that follows the accessor in the ID.
	leaseCheckBytes = 12
	// maxRevocationRounds limits how often a revocation looks for the orphans that its tokens have created meanwhile.
	maxRevocationRounds = 8
)

// isTokenLease reports whether the ID of a lease, or a prefix of IDs, belongs to tokens.
func isTokenLease(id string) bool { return strings.HasPrefix(id+"/", methodPrefix) }

// leaseIDOf returns an ID that cannot be derived from the accessor alone, because the permission to revoke leases is
// more common than that to revoke accessors.
func leaseIDOf(t *rbac.Token) string {
	path := strings.TrimSuffix(methodPrefix, "/") // if the token is damaged
	if d, err := decodeDetails[tokenDetails](t); err == nil {
		path = d.Path
	}
	check := rbac.Hash("lease:" + string(t.GetHash()))
	return path + "/" + t.Accessor + hex.EncodeToString(check[:leaseCheckBytes])
}

// tokenOfLease returns nil if no valid token has a lease ID.
func (h *Handler) tokenOfLease(req *request, id string) (*rbac.Token, error) {
	realm, err := h.Logins.Latest(req.ctx, logins.Vault, req.in())
	if err != nil {
		return nil, err
	}
	name := id[strings.LastIndex(id, "/")+1:]
	for _, part := range h.Logins.Parts(realm) {
		t, ok := part.Token(name[:max(0, len(name)-hex.EncodedLen(leaseCheckBytes))])
		if ok && !t.GetGrant().GetUnusable() && leaseIDOf(t) == id {
			return t, nil
		}
	}
	return nil, nil
}

// tokensBelow returns the valid tokens whose lease ID is a path or continues it with further segments.
func (h *Handler) tokensBelow(req *request, path string) (tokens []*rbac.Token, err error) {
	realm, err := h.Logins.Latest(req.ctx, logins.Vault, req.in())
	if err != nil {
		return nil, err
	}
	for _, part := range h.Logins.Parts(realm) {
		for t := range part.Tokens() {
			if !t.GetGrant().GetUnusable() && (path == "" || strings.HasPrefix(leaseIDOf(t)+"/", path+"/")) {
				tokens = append(tokens, t)
			}
		}
	}
	return tokens, nil
}

// tokenLeaseIDs lists the rest of the IDs in a folder, which has no final slash.
func (h *Handler) tokenLeaseIDs(req *request, folder string) (ids []string, err error) {
	if folder != "" && !isTokenLease(folder) {
		return nil, nil
	}
	tokens, err := h.tokensBelow(req, folder)
	for _, t := range tokens {
		if rest := strings.TrimPrefix(leaseIDOf(t)[len(folder):], "/"); rest != "" && !isUsedUp(t) {
			ids = append(ids, rest)
		}
	}
	return ids, err
}

func (h *Handler) lookupTokenLease(req *request, id string) (response, error) {
	t, err := h.tokenOfLease(req, id)
	if t == nil || isUsedUp(t) {
		return response{}, cmp.Or(err, invalid("invalid lease"))
	}
	d, err := decodeDetails[tokenDetails](t)
	if err != nil {
		return response{}, err
	}
	data := object{
		"id": id, "issue_time": timeText(t.GetCreated()), "expire_time": nil, "last_renewal": nil,
		"renewable": d.Renewable, "ttl": until(expiryOf(t), time.Now()),
	}
	if t.GetExpires() != nil {
		data["expire_time"] = timeText(t.GetExpires())
	}
	if !d.Renewed.IsZero() {
		data["last_renewal"] = d.Renewed
	}
	return response{data: data}, nil
}

// renewTokenLease always fails, as in Vault: the policy default lets every token renew leases.
func (h *Handler) renewTokenLease(req *request, id string) error {
	if t, err := h.tokenOfLease(req, id); t == nil || isUsedUp(t) {
		return cmp.Or(err, invalid("lease not found"))
	}
	return fault.New(fault.Invalid, "tokens cannot be renewed through this endpoint").WithHint("use `vault token renew`")
}

func (h *Handler) revokeTokenLease(req *request, id string) error {
	t, err := h.tokenOfLease(req, id)
	if t == nil {
		return err
	}
	return h.revokeTokens(req, []*rbac.Token{t})
}

// revokeTokensBelow revokes the tokens below the path of a request.
func (h *Handler) revokeTokensBelow(req *request) error {
	isOrphan := func(t *rbac.Token) bool { return t.GetGrant().GetParent() == "" && t.GetGrant().GetOwner() == "" }
	for range maxRevocationRounds {
		tokens, err := h.tokensBelow(req, req.name)
		if err != nil {
			return err
		}
		// A login starts a new token only with a credential, and a child ends with its parent.
		if err := h.revokeTokens(req, tokens); err != nil || !slices.ContainsFunc(tokens, isOrphan) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "tokens are being created below %.200q as fast as they are revoked", req.name).
		WithHint("repeat the request")
}

// revokeTokens ends tokens in as many transactions as that takes. Their descendants and database leases end with them.
func (h *Handler) revokeTokens(req *request, tokens []*rbac.Token) error {
	realm, err := h.Logins.Latest(req.ctx, logins.Vault, req.in())
	if err != nil {
		return err
	}
	for _, part := range h.Logins.Parts(realm) {
		if err := h.revokeIn(req, part, tokens); err != nil {
			return err
		}
	}
	return nil
}

// revokeIn ends those of some tokens that one part of a realm has.
func (h *Handler) revokeIn(req *request, part *logins.Realm, tokens []*rbac.Token) error {
	author := core.CallFrom(req.ctx).Caller
	for batch := range slices.Chunk(tokens, record.MaxOps/2) {
		earlier := author.Tokens
		_, err := h.Logins.ChangeIn(req.ctx, author, part, func(d *logins.Draft) error {
			for _, t := range batch {
				if t, ok := d.Token(t.Accessor); ok {
					d.DiscardToken(t)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if earlier != nil && earlier != author.Tokens {
			author.Tokens.Notes = append(earlier.Notes, author.Tokens.Notes...)
		}
		if author.Tokens != nil && len(author.Tokens.Notes) > 1 {
			author.Note = fmt.Sprintf("revoked %d tokens", len(author.Tokens.Notes))
		}
	}
	return nil
}
