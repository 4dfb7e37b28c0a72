package etcdauth

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
	"supercluster/secrets/keyring"
)

// Limits of a namespace. With them, deleting a role that every user has fits into one transaction.
const (
	// MaxUsers and MaxRoles bound the users and the roles.
	MaxUsers = 1000
	MaxRoles = 1000
	// MaxBytes bounds the stored size of all users and roles.
	MaxBytes = 1 << 20
	// MaxName bounds the name of a user or a role, in bytes.
	MaxName = 255
)

// allow requires a verb on some users and roles, or without names on all of them.
func allow(ctx context.Context, verb access.Verb, names ...string) error {
	c := core.CallFrom(ctx)
	r := access.Request{Verb: verb, Kind: access.KindEtcdUser, Tenant: c.Selected.Tenant, Namespace: c.Selected.Namespace, Match: access.MatchPrefix}
	if len(names) == 0 {
		return c.Decide(r)
	}
	for _, r.Name = range names {
		r.Match = access.MatchName
		if err := c.Decide(r); err != nil {
			return err
		}
	}
	return nil
}

// allowChange is allow for a change. Whoever can change users and roles can become root, so the caller must
// already have every permission of root.
func allowChange(ctx context.Context, verb access.Verb, names ...string) error {
	c := core.CallFrom(ctx)
	if err := allow(ctx, verb, names...); err != nil {
		return err
	}
	if missing, lacks := c.Principal.Lacks(rootRules, c.Selected.Tenant, c.Selected.Namespace); lacks {
		return c.Decide(missing)
	}
	return nil
}

func checkName(name string, empty error) error {
	if name == "" {
		return empty
	}
	if rbac.ContainsToken(name) {
		return fault.Field("name", "must not contain an API token")
	}
	return valid.Line("name", name, MaxName)
}

// draft collects the writes of one change.
type draft struct {
	realm
	writes *logins.Draft
	// growth is the change of the stored size.
	growth int
}

func (d *draft) put(name string, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the etcd %s", name)
	}
	if d.secrets != nil && strings.HasPrefix(name, userPrefix) {
		sealed, err := rbac.Seal(d.secrets, rbac.SettingKey(d.Prefix()+name), value, keyring.Random)
		if err == nil {
			value, err = proto.Marshal(sealed)
		}
		if err != nil {
			return err
		}
	}
	d.growth += len(value) - len(d.Setting(name).Value)
	if !d.has(name) {
		d.growth += len(d.Prefix()) + len(name)
	}
	d.writes.PutBytes(name, value)
	return nil
}

// create adds a user or a role.
func (d *draft) create(prefix, name string, v any, limit int, exists error) error {
	if d.has(prefix + name) {
		return exists
	}
	if len(slices.Collect(d.Names(prefix))) >= limit {
		return fault.New(fault.Exhausted, "a namespace can have at most %d etcd %ss", limit, prefix[:len(prefix)-1])
	}
	return d.put(prefix+name, v)
}

func (d *draft) remove(name string, missing error) error {
	if !d.has(name) {
		return missing
	}
	d.writes.RemoveObject(name)
	return nil
}

// finish checks the size, and writes the state.
func (d *draft) finish() error {
	if size := d.growth; size > 0 {
		for s := range d.Policy().Settings(d.Prefix()) {
			size += len(s.Name) + len(s.Value)
		}
		if size > MaxBytes {
			return fault.New(fault.Exhausted, "the etcd users and roles of a namespace must not exceed %s", fault.Size(MaxBytes))
		}
	}
	d.writes.SetState(d.state())
	return nil
}

// change commits a change of the selected namespace that the caller has been allowed.
func (s service) change(ctx context.Context, build func(*draft) error) (*etcdserverpb.ResponseHeader, error) {
	c := core.CallFrom(ctx)
	_, err := s.commit(ctx, c.Caller, c.Selected, func(ctx context.Context) (access.Principal, error) {
		now, err := s.Authenticator.Authenticate(ctx)
		return now.Principal, err
	}, build)
	return s.header(ctx), err
}

// authenticator returns the caller of a call.
type authenticator = func(context.Context) (access.Principal, error)

// commit is change for any namespace, and for the callers of any API.
func (a *Authenticator) commit(
	ctx context.Context, c *core.Caller, in registry.NamespaceKey, authenticate authenticator, build func(*draft) error,
) (record.Result, error) {
	store, err := a.cfg.Core.AwaitStore(ctx, in)
	if err != nil {
		return record.Result{}, err
	}
	return logins.Commit(ctx, c, store, func(v *registry.View, writes *logins.Draft) error {
		d := &draft{realm: realmIn(store, v, in), writes: writes}
		writes.Realm = &d.Realm
		if !d.Exists() {
			return errNoNamespace(in)
		}
		if err := cmp.Or(d.checkKey(), stillAllowed(ctx, in, authenticate)); err != nil {
			return err
		}
		d.changes++
		if err := build(d); err != nil {
			return err
		}
		return d.finish()
	})
}

// stillAllowed authenticates the caller again once this node has caught up. Otherwise, an administrator who
// has just been removed through another node could add itself back.
func stillAllowed(ctx context.Context, in registry.NamespaceKey, authenticate authenticator) error {
	now, err := authenticate(ctx)
	if err != nil {
		return err
	}
	if missing, lacks := now.Lacks(rootRules, in.Tenant, in.Namespace); lacks {
		return (&core.Caller{Principal: now}).Decide(missing)
	}
	return nil
}

func errNoNamespace(in registry.NamespaceKey) error {
	return fault.New(fault.NotFound, "namespace %q does not exist in tenant %q", in.Namespace, in.Tenant)
}

// read returns the selected namespace with every acknowledged change.
func (s service) read(ctx context.Context) (realm, error) {
	r, err := s.latest(ctx, core.CallFrom(ctx).Selected)
	if err == nil && !r.Exists() {
		err = errNoNamespace(r.Name)
	}
	return r, err
}
