package acl

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"uuid"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/internal/logins"
	"supercluster/registry/rbac"
)

const maxDescription = 1024

// folder holds the objects of one type by their IDs. It is also their name in paths and errors.
type folder string

const (
	policies     folder = "policy"
	roles        folder = "role"
	bindingRules folder = "binding-rule"
	methods      folder = "auth-method"
)

func (f folder) object(id string) string { return string(f) + "/" + strings.ToLower(id) }

// index returns the object that holds the ID for a name. Names ignore letter case.
func (f folder) index(name string) string { return string(f) + "-name/" + strings.ToLower(name) }

// idOf returns the ID of the object with a name, or "".
func (f folder) idOf(realm *logins.Realm, name string) string {
	if f == policies {
		if i := slices.IndexFunc(builtinPolicies(), func(p *policy) bool { return strings.EqualFold(p.Name, name) }); i >= 0 {
			return builtinPolicies()[i].ID
		}
	}
	if id, err := logins.Load[string](realm, f.index(name)); err == nil && id != nil {
		return *id
	}
	return ""
}

// named has the fields of the objects that have an ID. Binding rules have no name and no hash.
type named struct {
	ID          string
	Name        string `json:",omitempty"`
	Description string
	Hash        []byte `json:",omitempty"`
	common
}

func (n *named) header() *named { return n }

func headerOf(object any) *named { return object.(interface{ header() *named }).header() }

// load returns a copy of an object with its indexes, or nil if there is none.
func load[T any](realm *logins.Realm, f folder, id string) (*T, error) {
	if p := builtinPolicy(id); p != nil && f == policies {
		return any(new(*p)).(*T), nil
	}
	object, err := logins.Load[T](realm, f.object(id))
	if object != nil {
		stored, _ := realm.Get(f.object(id))
		commonOf(object).Indexes = wire.Indexes{CreateIndex: stored.Created, ModifyIndex: stored.Revision}
	}
	return object, err
}

// loadAll returns the objects of a folder.
func loadAll[T any](realm *logins.Realm, f folder) ([]*T, error) {
	ids := slices.Collect(realm.Names(f.object("")))
	if f == policies {
		ids = append([]string{managementPolicy, readOnlyPolicy}, ids...)
	}
	all := make([]*T, len(ids))
	for i, id := range ids {
		var err error
		if all[i], err = load[T](realm, f, id); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func hashOf(content ...any) []byte {
	encoded, _ := json.Marshal(content) // it has only JSON values
	sum := sha256.Sum256(encoded)
	return sum[:]
}

// collection serves the objects of a folder. T embeds named.
type collection[T any] struct {
	*api
	folder folder
	// row starts the names of the endpoints, and plural is the path of the list.
	row, plural string
	// prepare validates an object and reviews what it grants. old is nil for a new one.
	prepare func(r *endpoint.Request, realm *logins.Realm, object, old *T) error
	// show returns the response for an object. In a list, it returns nil if the parameters exclude the object.
	show func(r *endpoint.Request, realm *logins.Realm, object *T, listed bool) any
}

func (c collection[T]) endpoints() []endpoint.Endpoint {
	path := string(c.folder)
	return []endpoint.Endpoint{
		c.reader(c.plural, c.row+"List", c.list),
		c.reader(path+"/", c.row+"Read", c.read),
		writer(http.MethodPut, path, c.row+"Create", c.put),
		writer(http.MethodPut, path+"/", c.row+"Update", c.put),
		writer(http.MethodDelete, path+"/", c.row+"Delete", c.remove),
	}
}

func (c collection[T]) list(r *endpoint.Request, realm *logins.Realm) (any, error) {
	all, err := loadAll[T](realm, c.folder)
	shown := []any{}
	for _, object := range all {
		if v := c.show(r, realm, object, true); v != nil {
			shown = append(shown, v)
		}
	}
	return shown, err
}

func (c collection[T]) read(r *endpoint.Request, realm *logins.Realm) (any, error) {
	if name, ok := strings.CutPrefix(r.Rest, "name/"); ok {
		return c.get(r, realm, c.folder.idOf(realm, name))
	}
	return c.get(r, realm, r.Rest)
}

func (c collection[T]) get(r *endpoint.Request, realm *logins.Realm, id string) (any, error) {
	object, err := load[T](realm, c.folder, id)
	if err != nil {
		return nil, err
	} else if object == nil {
		return nil, notFound(string(c.folder))
	}
	return c.show(r, realm, object, false), nil
}

func (c collection[T]) put(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	id := strings.ToLower(r.Rest)
	if id == "" {
		id = uuid.NewV4().String()
	}
	realm, err := c.change(ctx, r, func(d *logins.Draft) error {
		object := new(T)
		h := headerOf(object)
		if err := decode(r, object); err != nil {
			return err
		}
		old, err := load[T](d.Realm, c.folder, id)
		switch {
		case err != nil:
			return err
		case h.ID != "" && !strings.EqualFold(h.ID, r.Rest):
			return invalid("The ID in the body must be that in the URL, and cannot be set for a new %s", c.folder)
		case old == nil && r.Rest != "" && (!importing(r) || !rbac.IsUUID(id)):
			return notFound(string(c.folder))
		case len(h.Description) > maxDescription:
			return invalid("The description has more than %d bytes", maxDescription)
		case old != nil:
			if err := c.mayChange(r, id); err != nil {
				return err
			}
		}
		h.ID, h.Hash = id, nil
		if err := c.prepare(r, d.Realm, object, old); err != nil {
			return err
		}
		return c.store(d, object, old)
	})
	if err == nil {
		res.Value, err = c.get(r, realm, id)
	}
	return res, err
}

// mayChange authorizes the change or the deletion of an object. Either can lift a denial of any token that has it.
func (c collection[T]) mayChange(r *endpoint.Request, id string) error {
	if c.folder == policies && builtinPolicy(id) != nil {
		return invalid("The built-in policies cannot be changed or deleted")
	}
	return requireManagement(r, "changing or deleting a "+string(c.folder))
}

// store writes an object, and moves the index of its name.
func (c collection[T]) store(d *logins.Draft, object, old *T) error {
	h := headerOf(object)
	if h.Name != "" {
		if owner := c.folder.idOf(d.Realm, h.Name); owner != "" && owner != h.ID {
			return invalid("Invalid %[1]s: A %[1]s with Name %[2]q already exists", c.folder, h.Name)
		}
		if old != nil && !strings.EqualFold(headerOf(old).Name, h.Name) {
			d.Remove(c.folder.index(headerOf(old).Name))
		}
		if err := d.Put(c.folder.index(h.Name), h.ID); err != nil {
			return err
		}
		h.Hash = hashOf(object)
	}
	return d.Put(c.folder.object(h.ID), object)
}

// remove leaves the links to an object, which then have no effect.
func (c collection[T]) remove(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if err := c.mayChange(r, r.Rest); err != nil {
		return endpoint.Response{}, err
	}
	_, err := c.change(ctx, r, func(d *logins.Draft) error {
		if old, err := load[T](d.Realm, c.folder, r.Rest); err == nil && old != nil {
			d.Remove(c.folder.index(headerOf(old).Name))
		}
		d.Remove(c.folder.object(r.Rest))
		return nil
	})
	return endpoint.Response{Value: true}, err
}
