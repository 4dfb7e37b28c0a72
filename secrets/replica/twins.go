package replica

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// A path of the Vault API stands for two names, the usual one and the spare one, which are twins. A copy gets the spare
// name if a secret of another mount has the usual one. Each region sends a secret under its own name for it, so a region
// recognizes it under the twin by a period that their homes have in common.

// spareName returns the spare name for the usual name of a secret of a mount, or "" if there is none.
func spareName(name, mount string) string {
	key, inFolder := strings.CutPrefix(name, mount)
	if mount == secretspec.BuiltInMount {
		key, inFolder = name, true
	}
	spare := secretspec.SpareFolder(mount) + key
	if mount == "" || !inFolder || secretspec.SpareMount(spare) != mount || secretspec.Name("name", spare) != nil {
		return ""
	}
	return spare
}

// twins returns the usual name for a spare one, and otherwise the spare names in all mounts that can have the name.
func twins(name string) (all []string) {
	if mount := secretspec.SpareMount(name); mount == secretspec.BuiltInMount {
		return []string{name[len(secretspec.SpareFolder(mount)):]}
	} else if mount != "" {
		return []string{mount + name[len(secretspec.SpareFolder(mount)):]}
	}
	for i := range len(name) {
		if name[i] == '/' && name[:i+1] != secretspec.BuiltInMount {
			all = append(all, secretspec.SpareFolder(name[:i+1])+name[i+1:])
		}
	}
	return append(all, secretspec.SpareFolder(secretspec.BuiltInMount)+name)
}

func (id secretID) named(name string) secretID {
	id.name = name
	return id
}

func (h homes) related(other homes) bool {
	common, _ := h.diverge(other)
	return len(common) > 0
}

// placing decides which secret of this region an offer belongs to.
type placing struct {
	*Runner
	view *registry.View
	rows state.Reader
	// mountOf returns the mount that an offer names, or "" if that is not known.
	mountOf func(*offer) string
	// localMount is the same for a secret of this region.
	localMount func(*pb.Secret) string
	// failure is the first error of a read.
	failure error
}

// keyless returns a placing that only recognizes the secrets that this region already has.
func (r *Runner) keyless(v *registry.View, rows state.Reader) *placing {
	return &placing{Runner: r, view: v, rows: rows, mountOf: func(*offer) string { return "" }}
}

// placing returns one that also finds a name for a new copy. It notes in keyErr why it cannot read an offer.
func (c *receiving) placing(ctx context.Context, rows state.Reader) *placing {
	p := c.keyless(c.view, rows)
	p.mountOf = func(o *offer) string {
		m, err := c.contents(ctx, o)
		c.keyErr = cmp.Or(c.keyErr, err)
		if m == nil {
			return ""
		}
		m.Name, m.Status.Home = o.id.name, o.homeID()
		return secretspec.ClaimedMount(m)
	}
	p.localMount = func(m *pb.Secret) string {
		mount, err := c.cfg.Store.MountOf(ctx, c.ref.NamespaceKey, m)
		p.failure = cmp.Or(p.failure, err)
		return cmp.Or(mount.Path, secretspec.BuiltInMount)
	}
	return p
}

func (p *placing) secret(id secretID) *pb.Secret {
	if _, m, _ := find(p.view, id); m != nil {
		return m.Message
	}
	return nil
}

// record returns the metadata record of a region, or nil.
func (p *placing) record(id secretID, alias uint32) *pb.StoredSecretReplica {
	rec, found, err := state.Get(p.rows, id.replicaKey(alias, 0), 0)
	p.failure = cmp.Or(p.failure, err)
	if !found {
		return nil
	}
	return decode(rec.Value)
}

// place returns the name that the secret of an offer has, or gets, in this region.
func (p *placing) place(o *offer) string {
	name, local := o.id.name, p.secret(o.id)
	if p.homesOf(local).related(o.homes) {
		return name
	}
	for _, twin := range twins(name) {
		m, spareOf := p.secret(o.id.named(twin)), secretspec.SpareMount(twin)
		fromHome := m.GetStatus().GetHomeId() == o.homeID()
		same := p.homesOf(m).related(o.homes)
		switch {
		case fromHome && spareOf != "" && o.named:
			// The home may have created the secret again, or given it to another mount.
			mount := p.mountOf(o)
			if same && (mount == "" || mount == spareOf) || mount == spareOf && p.record(o.id.named(twin), o.alias) == nil {
				return twin
			}
		case same, homes(p.record(o.id.named(twin), record.ScopeRegion).GetHomes()).related(o.homes):
			return twin
		}
	}
	if local == nil || !o.named || secretspec.SpareMount(name) != "" || p.replaces(o, local) {
		return name
	}
	if mount := p.mountOf(o); mount != "" && mount != p.localMount(local) {
		return cmp.Or(spareName(name, mount), name)
	}
	return name
}

// replaces reports whether a secret with the name of an offer is a copy of one that the same home had under that name.
func (p *placing) replaces(o *offer, local *pb.Secret) bool {
	return local.GetStatus().GetHomeId() == o.homeID() && !slices.ContainsFunc(twins(o.id.name), func(twin string) bool {
		return p.homesOf(local).related(p.record(o.id.named(twin), o.alias).GetHomes())
	})
}

// localID returns the secret of this region that a peer sends under a name.
func (r *Runner) localID(ctx context.Context, id secretID, home [16]byte) (local secretID, err error) {
	c := &receiving{Runner: r, id: id, view: r.cfg.Views.View()}
	c.ref, _, _ = find(c.view, id)
	peer, known := c.view.RegionNamed(hex.EncodeToString(home[:]))
	local = id
	if !known {
		return id, nil
	}
	err = state.Read(r.cfg.Region, func(rows state.Reader) error {
		p := c.placing(ctx, rows)
		o, err := p.readOffer(id, c.ref.Namespace, peer.Alias, home)
		if err == nil {
			local.name = p.place(o)
		}
		return cmp.Or(err, p.failure)
	})
	return local, err
}

// counterpart returns the secret of this region that a peer asks about, or nil.
func counterpart(v *registry.View, in registry.NamespaceKey, home [16]byte, m *pb.Secret) *pb.Secret {
	var found *pb.Secret
	self, _ := v.RegionAt(state.AliasSelf)
	asked := homes(m.GetStatus().GetHomes())
	for _, name := range append([]string{m.GetName()}, twins(m.GetName())...) {
		local, ok := v.Secret(in, name)
		if !ok {
			continue
		}
		// Without a history, the question is whether any copy from the peer is left.
		left := len(asked) == 0 && local.Message.GetStatus().GetHomeId() == hex.EncodeToString(home[:])
		if left || self != nil && homesIn(self.ID, local.Message).related(asked) {
			return local.Message
		}
		if name == m.GetName() {
			found = local.Message
		}
	}
	return found
}
