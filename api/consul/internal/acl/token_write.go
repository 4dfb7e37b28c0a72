package acl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"
	"uuid"

	"supercluster/api/consul/endpoint"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/client"
	"supercluster/registry/rbac"
)

// bootstrapped is the object that marks a realm whose bootstrap has happened.
const bootstrapped = "bootstrap"

// reservedIDs starts the IDs that Consul keeps for built-in objects.
const reservedIDs = "00000000-0000-0000-0000-0000000000"

func (a *api) putToken(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	accessor, clone := strings.CutSuffix(strings.ToLower(r.Rest), "/clone")
	var t *token
	var secret string
	realm, err := a.change(ctx, r, func(d *logins.Draft) (err error) {
		t, secret = &token{}, ""
		if !clone || len(bytes.TrimSpace(r.Body)) > 0 {
			if err := decode(r, t); err != nil {
				return err
			}
		}
		old, exists := d.Token(accessor)
		switch {
		case clone && exists:
			t, err = cloned(d.Realm, old, t.Description)
		case clone, !exists && accessor != "" && !importing(r) && (accessor != anonymousAccessor || !isDefault(d.Name)):
			err = errNoToken
		case accessor != "" && !strings.EqualFold(cmp.Or(t.AccessorID, accessor), accessor):
			err = invalid("Token Accessor ID in URL and payload do not match")
		default:
			t.AccessorID = strings.ToLower(cmp.Or(accessor, t.AccessorID))
		}
		if err != nil {
			return err
		}
		if err := a.prepareToken(r, d.Realm, t); err != nil {
			return err
		}
		switch {
		case accessor == anonymousAccessor && !clone && isDefault(d.Name):
			return a.putAnonymous(d, t, old)
		case exists && !clone:
			return updateToken(d, t, old)
		}
		err = a.createToken(r, d, t)
		secret = t.SecretID
		return err
	})
	if err == nil {
		res.Value, err = a.show(r, realm, t.AccessorID, secret)
	}
	return res, err
}

func cloned(realm *logins.Realm, original *rbac.Token, description string) (*token, error) {
	t, err := describe(original)
	if t.AuthMethod != "" {
		return nil, invalid("Cannot clone a token created from an auth method")
	}
	t.name(realm)
	t.AccessorID, t.SecretID, t.Description = "", "", cmp.Or(description, t.Description)
	return t, err
}

// prepareToken validates what a creation and an update have in common.
func (a *api) prepareToken(r *endpoint.Request, realm *logins.Realm, t *token) error {
	if max(len(t.Description), len(t.Name)) > maxDescription {
		return invalid("The description has more than %d bytes", maxDescription)
	}
	if t.ExpirationTime != nil && t.ExpirationTime.IsZero() {
		t.ExpirationTime = nil
	}
	if err := t.resolve(realm); err != nil {
		return err
	}
	return a.reviewGrant(r, realm, "the token", t.grant())
}

// checkSecret validates a secret that a caller has chosen. Unless strict, it can be any text, as the initial token of Consul can.
func checkSecret(secret string, strict bool) error {
	switch {
	case strict && !rbac.IsUUID(secret):
		return invalid("Invalid Token: SecretID is not a valid UUID")
	case client.CheckToken(secret) != nil, secret == AnonymousSecret, secret == hiddenSecret, strings.HasPrefix(secret, reservedIDs),
		strings.Contains(secret, rbac.TokenPrefix), strings.Count(secret, ".") == 2:
		return invalid("Invalid Token: the SecretID is reserved, has the form of another type of token, or is not one word of ASCII characters")
	}
	return nil
}

func (a *api) createToken(r *endpoint.Request, d *logins.Draft, t *token) error {
	if t.AccessorID != "" {
		d.Exclusive()
	}
	if t.SecretID != "" || importing(r) {
		if err := checkSecret(t.SecretID, !importing(r)); err != nil {
			return err
		}
	}
	t.AccessorID, t.SecretID = cmp.Or(t.AccessorID, uuid.NewV4().String()), cmp.Or(t.SecretID, uuid.NewV4().String())
	switch {
	case !rbac.IsUUID(t.AccessorID) || strings.HasPrefix(t.AccessorID, reservedIDs) || strings.EqualFold(t.AccessorID, t.SecretID):
		return invalid("Invalid Token: AccessorID must be a UUID that is not reserved and differs from the SecretID")
	case t.AuthMethod != "" && !importing(r):
		return invalid("AuthMethod field is disallowed outside of login")
	case t.ExpirationTTL < 0 || t.ExpirationTTL > 0 && t.ExpirationTime != nil:
		return invalid("Token Expiration TTL must be positive, and cannot be set together with Expiration Time")
	case t.ExpirationTTL > 0:
		t.ExpirationTime = new(time.Now().Add(time.Duration(t.ExpirationTTL)))
	case t.ExpirationTime != nil && !t.ExpirationTime.After(time.Now()):
		return invalid("ExpirationTime cannot be before CreateTime")
	}
	return a.issue(d, t)
}

// stored returns the grant of a token whose links are resolved.
func (t *token) stored() *pb.StoredGrant {
	g := t.grant()
	g.Alias = t.AccessorID
	g.Details, _ = json.Marshal(t.details) // it has only JSON values
	return g
}

// issue stores a new token. One of an auth method ends with that method, and its secret is not kept.
func (a *api) issue(d *logins.Draft, t *token) error {
	spec := logins.Spec{Name: t.AccessorID, Description: t.Description, Grant: t.stored()}
	if t.ExpirationTime != nil {
		spec.Expires = *t.ExpirationTime
	}
	if t.AuthMethod != "" {
		spec.Owner = methods.object(t.AuthMethod)
	} else if d.CanKeepSecrets() {
		spec.KeepSecret = t.SecretID != AnonymousSecret
	}
	_, err := d.AddToken(t.SecretID, spec)
	return err
}

func updateToken(d *logins.Draft, t *token, old *rbac.Token) error {
	was, err := describe(old)
	switch {
	case err != nil:
		return err
	case t.SecretID != "" && t.SecretID != hiddenSecret && rbac.AccessorFor(t.SecretID) != old.Accessor:
		return invalid("Changing a token's SecretID is not permitted")
	case t.Local != was.Local:
		return invalid("Cannot toggle local mode of %s", was.AccessorID)
	case t.AuthMethod != "" && t.AuthMethod != was.AuthMethod:
		return invalid("Cannot change AuthMethod of %s", was.AccessorID)
	case t.ExpirationTTL != 0, t.ExpirationTime != nil && (was.ExpirationTime == nil || t.ExpirationTime.Sub(*was.ExpirationTime).Abs() >= time.Second):
		return invalid("Cannot change expiration time of %s", was.AccessorID)
	}
	t.AccessorID, t.AuthMethod = was.AccessorID, was.AuthMethod
	next := t.stored()
	_, err = d.ReplaceToken(old, func(s *pb.StoredToken) {
		g := s.GetGrant()
		s.Description, g.Policies, g.Roles, g.Rules, g.Details = t.Description, next.GetPolicies(), next.GetRoles(), next.GetRules(), next.GetDetails()
	})
	return err
}

// putAnonymous sets the permissions of requests without a credential. old is nil if they have none.
func (a *api) putAnonymous(d *logins.Draft, t *token, old *rbac.Token) error {
	switch d.Exclusive(); {
	case t.ExpirationTTL != 0 || t.ExpirationTime != nil || t.AuthMethod != "" || cmp.Or(t.SecretID, hiddenSecret) != hiddenSecret && t.SecretID != AnonymousSecret:
		return invalid("Only the links and the description of the anonymous token can be changed")
	case old != nil && t.size() == 0:
		d.RemoveToken(old)
	case old != nil:
		return updateToken(d, t, old)
	case t.size() > 0:
		t.SecretID = AnonymousSecret
		return a.issue(d, t)
	}
	return nil
}

func (a *api) deleteToken(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	_, err := a.change(ctx, r, func(d *logins.Draft) error {
		switch t, ok := d.Token(strings.ToLower(r.Rest)); {
		case r.Rest == anonymousAccessor || ok && t.Alias() == anonymousAccessor:
			return invalid("Delete operation not permitted on the anonymous token")
		case ok && t.Accessor == r.Caller.Principal.Credential.Accessor:
			return invalid("Deletion of the request's authorization token is not permitted")
		case ok:
			d.RemoveToken(t)
		}
		return nil
	})
	return endpoint.Response{Value: true}, err
}

// bootstrap creates the first management token of a namespace. Unlike in Consul, the caller must already have
// those permissions, as everyone has until access control is turned on.
func (a *api) bootstrap(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var in struct{ BootstrapSecret string }
	err := requireManagement(r, "the bootstrap")
	if err == nil && len(bytes.TrimSpace(r.Body)) > 0 {
		err = r.Decode(&in)
	}
	if err == nil && in.BootstrapSecret != "" {
		err = checkSecret(in.BootstrapSecret, !importing(r))
	}
	if err != nil {
		return endpoint.Response{}, err
	}
	t := &token{
		AccessorID: uuid.NewV4().String(), SecretID: cmp.Or(in.BootstrapSecret, uuid.NewV4().String()),
		Description: "Bootstrap Token (Global Management)",
	}
	t.Policies = []link{{ID: managementPolicy}}
	realm, err := a.change(ctx, r, func(d *logins.Draft) error {
		if done, ok := d.Get(bootstrapped); ok {
			return endpoint.Errorf(http.StatusForbidden,
				"Permission denied: ACL bootstrap no longer allowed (reset index: %d); create another management token with a SuperCluster token", done.Revision)
		}
		return cmp.Or(d.Put(bootstrapped, true), a.issue(d, t))
	})
	if err == nil {
		t, err = a.show(r, realm, t.AccessorID, t.SecretID)
	}
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{Value: struct {
		*token
		ID string // older clients read the secret from here
	}{t, t.SecretID}}, nil
}
