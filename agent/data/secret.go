package data

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/client"
	"supercluster/internal/base/fault"
)

// maxListed is the number of field names in an error.
const maxListed = 10

// Fields are the fields of one version of a secret.
type Fields map[string]string

// Get returns a field. secret is the name of the secret, for the error.
func (f Fields) Get(secret, field string) (string, error) {
	value, found := f[field]
	if !found {
		return "", fault.New(fault.NotFound, "secret %q has no field %q", secret, field).WithHint("it has %s", f.Describe())
	}
	return value, nil
}

// Describe lists the names of the fields.
func (f Fields) Describe() string {
	names := slices.Sorted(maps.Keys(f))
	switch n := len(names); {
	case n == 0:
		return "no fields"
	case n == 1:
		return "the field " + names[0]
	case n > maxListed:
		names = append(names[:maxListed], fmt.Sprintf("and %d more", n-maxListed))
	}
	return "the fields " + strings.Join(names, ", ")
}

// secret stays subscribed to a missing secret, so that its readers learn at once when it is written.
func (o opener) secret(ctx context.Context) (Handle, error) {
	h, err := o.client.WatchSecret(ctx, o.key.Name, client.Optional())
	if err != nil {
		return Handle{}, withPathHint(err, o.key.Name)
	}
	h.OnChange(func(client.Secret) { o.changed() })
	h.OnStatus(o.onStatus)
	o.onStatus(h.Status())
	return Handle{Close: h.Close, Get: func() (any, error) {
		if s := h.Get(); s.Exists() {
			return Fields(s.Fields()), nil
		}
		if err := h.Status().Err; fault.Is(err, fault.Denied) || fault.Is(err, fault.Sealed) {
			return nil, withPathHint(err, o.key.Name)
		}
		return nil, withPathHint(fault.New(fault.NotFound, "secret %q does not exist, or its current version is deleted or expired", o.key.Name), o.key.Name)
	}}, nil
}

// withPathHint explains a missing or denied secret whose name looks like a path of the Vault API.
func withPathHint(err error, name string) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.NotFound && e.Kind != fault.Denied {
		return err
	}
	for _, prefix := range []string{"secret/data/", "secret/"} {
		if strings.HasPrefix(name, prefix) {
			hinted := *e
			hinted.Hint = "if this is a Vault path, remove " + prefix + " from its start"
			return &hinted
		}
	}
	return err
}
