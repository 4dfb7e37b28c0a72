package acl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
	"uuid"

	"supercluster/api/consul/endpoint"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
)

// serviceNameAnnotation replaces the name of a service account, for selectors and for what the rules bind.
const serviceNameAnnotation = "consul.hashicorp.com/service-name"

var errNoMethod = endpoint.Errorf(http.StatusForbidden, "ACL not found: auth method not found")

func denied(format string, args ...any) error {
	return endpoint.Errorf(http.StatusForbidden, "Permission denied: %s", fmt.Sprintf(format, args...))
}

// login exchanges a JWT for a token. The caller is anonymous, so no error shows whether a namespace exists.
func (a *api) login(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	if err := a.Logins.Throttle(ctx); err != nil {
		return res, err
	}
	var in struct {
		AuthMethod, BearerToken string
		Meta                    map[string]string
		common
	}
	if err := decode(r, &in); err != nil {
		return res, err
	}
	t := &token{AccessorID: uuid.NewV4().String(), SecretID: uuid.NewV4().String(), Description: "token created via login"}
	if len(in.Meta) > 0 {
		meta, _ := json.Marshal(in.Meta) // it has only strings
		if t.Description += ": " + string(meta); len(t.Description) > maxDescription {
			return res, invalid("Meta has more than %d bytes", maxDescription)
		}
	}
	realm, err := a.logIn(ctx, r, in.AuthMethod, in.BearerToken, t)
	if err != nil {
		if fault.Is(err, fault.Denied) {
			a.Logins.Failed(ctx)
		}
		return res, err
	}
	res.Value, err = a.show(r, realm, t.AccessorID, t.SecretID)
	return res, err
}

// logIn completes and stores a token, and returns the realm that has it.
func (a *api) logIn(ctx context.Context, r *endpoint.Request, name, jwt string, t *token) (*logins.Realm, error) {
	realm := a.Logins.Realm(logins.Consul, r.Namespace)
	if _, known := realm.Get(methods.object(name)); !known { // another server may just have created it
		var err error
		if realm, err = a.Logins.Latest(ctx, logins.Consul, r.Namespace); fault.Is(err, fault.NotFound) {
			return nil, errNoMethod
		} else if err != nil {
			return nil, err
		}
	}
	m, err := load[storedMethod](realm, methods, name)
	if m == nil {
		return nil, cmp.Or(err, errNoMethod)
	}
	s, err := a.verify(ctx, realm, m, jwt)
	if e, ok := fault.As(err); ok && e.Kind == fault.Unauthenticated {
		return nil, denied("%s", e.Text())
	} else if ok && e.Kind == fault.Unavailable { // without the words that make agents try another server
		return nil, endpoint.Errorf(http.StatusInternalServerError, "Failed to verify the bearer token: %s", e.Message)
	} else if err != nil {
		return nil, err
	}
	if t.AuthMethod, t.Local = m.Name, m.TokenLocality != "global"; m.MaxTokenTTL > 0 {
		t.ExpirationTime = new(time.Now().Add(time.Duration(m.MaxTokenTTL)))
	}
	return a.change(ctx, r, func(d *logins.Draft) (err error) {
		if now, _ := d.Get(methods.object(name)); now.Revision != m.ModifyIndex {
			return endpoint.Errorf(http.StatusInternalServerError, "The auth method has changed during the login; repeat it")
		}
		if t.links, err = a.bindAll(d.Realm, m.Name, s); err != nil {
			return err
		}
		return a.issue(d, t)
	})
}

// bindAll returns what the binding rules of a method give a subject.
func (a *api) bindAll(realm *logins.Realm, name string, s subject) (l links, _ error) {
	rules, err := rulesOfMethod(realm, name)
	if err != nil {
		return l, err
	}
	for _, rule := range rules {
		matches, err := s.matches(rule.Selector)
		if matches {
			err = rule.bind(realm, s, a.Views.View().Region(), &l)
		}
		if err != nil {
			return l, denied("binding rule %s: %v", rule.ID, err)
		}
	}
	if l.size() == 0 {
		return l, denied("no binding rule of the auth method gives this identity anything")
	}
	err = l.resolve(realm)
	return l, err
}

func (a *api) verify(ctx context.Context, realm *logins.Realm, m *storedMethod, jwt string) (subject, error) {
	if m.Type == typeKubernetes {
		c := &kubernetesConfig{}
		reviewer, err := a.Logins.Secret(realm, methods.object(m.Name))
		if err := cmp.Or(err, m.config(c)); err != nil {
			return subject{}, err
		}
		account, err := a.Logins.ReviewAccount(ctx, c.cluster(m.TenantBound), reviewer, jwt, nil)
		if err != nil {
			return subject{}, err
		}
		annotations, err := a.Logins.Annotations(ctx, c.cluster(m.TenantBound), reviewer, account)
		if name, renamed := annotations[serviceNameAnnotation]; renamed {
			account.Name = name
		}
		switch e, failed := fault.As(err); {
		case failed && e.Kind == fault.Denied && m.NeedsAnnotations:
			return subject{}, fault.New(fault.Unavailable, "%s", e.Message)
		case failed && e.Kind == fault.Denied:
			err = nil
		}
		return subjectOfAccount(account), err
	}
	c := &jwtConfig{}
	if err := m.config(c); err != nil {
		return subject{}, err
	}
	claims, err := a.Logins.VerifyJWT(ctx, c.issuer(m.TenantBound), jwt, c.expect())
	if err != nil {
		return subject{}, err
	}
	return c.subjectOf(claims)
}

// subjectOf applies the mappings of a method. A claim that is missing is not a field, and is empty as a variable.
func (c *jwtConfig) subjectOf(claims logins.Claims) (subject, error) {
	f := jwtFields{map[string]string{}, map[string][]string{}}
	s := subject{f, map[string]string{}}
	for claim, name := range c.ClaimMappings {
		if value := claims.Find(claim); value != nil {
			text, err := claimText(claim, value)
			if err != nil {
				return s, err
			}
			f.Values[name] = text
		}
		s.variables["value."+name] = f.Values[name]
	}
	for claim, name := range c.ListClaimMappings {
		value := claims.Find(claim)
		list, isList := value.([]any)
		if !isList && value != nil {
			list = []any{value}
		}
		for _, element := range list {
			text, err := claimText(claim, element)
			if err != nil {
				return s, err
			}
			f.Lists[name] = append(f.Lists[name], text)
		}
	}
	return s, nil
}

func claimText(claim string, value any) (string, error) {
	switch value.(type) {
	case string, bool, json.Number:
		return fmt.Sprint(value), nil
	}
	return "", fault.New(fault.Unauthenticated, "the claim %q is not a string, a number or a boolean", claim)
}

// logout revokes the caller's token, which must be from a login.
func (a *api) logout(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	realm, own, ok := a.Logins.GrantOf(&r.Caller.Principal)
	if !ok || own.GetGrant().GetOwner() == "" {
		return endpoint.Response{}, denied("the token was not created by a login")
	}
	_, err := a.Logins.Change(ctx, r.Caller, logins.Consul, realm.Name, func(d *logins.Draft) error {
		if t, ok := d.Token(own.Alias()); ok {
			d.RemoveToken(t)
		}
		return nil
	})
	return endpoint.Response{Value: true}, err
}
