package replica

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// collisionRemedy works because a mount uses its spare folder for a name that is taken.
const collisionRemedy = "save the value of the visible secret, destroy it, " +
	"and write it again through its own mount after the copy has arrived"

// collisionTimeout is how long a read waits for a region to report a collision.
const collisionTimeout = 500 * time.Millisecond

func (c *receiving) noteCollisions(ctx context.Context, named []*offer, home *offer) {
	var hidden []string
	var mounts string
	for _, o := range named {
		if o != home {
			hidden = append(hidden, fmt.Sprintf("%q", c.nameOf(o)))
			if mount := c.otherMount(ctx, o); mount != "" {
				mounts += fmt.Sprintf(hiddenMountText, mount)
			}
		}
	}
	if mounts != "" {
		mounts += ": to serve both, " + collisionRemedy
	}
	if len(hidden) > 0 {
		c.collision = problem{reasonCollision, hidesText + strings.Join(hidden, " and ") + mounts}
	}
}

// otherMount returns the mount of an offer, if it is readable and differs from that of the local secret.
func (c *receiving) otherMount(ctx context.Context, o *offer) string {
	if c.local == nil {
		return ""
	}
	m, _ := c.contents(ctx, o)
	if m == nil {
		return ""
	}
	own, err := c.cfg.Store.MountOf(ctx, c.ref.NamespaceKey, c.local)
	if mount := cmp.Or(m.GetVaultMount(), secretspec.BuiltInMount); err == nil && mount != cmp.Or(own.Path, secretspec.BuiltInMount) {
		return mount
	}
	return ""
}

// contents returns the metadata in an offer, or nil if it is not readable. It fails if this region has no key.
func (c *receiving) contents(ctx context.Context, o *offer) (*pb.Secret, error) {
	m := &pb.Secret{}
	key, err := c.privateKey(ctx, o.metadata)
	if err != nil || o.origin.open(o.metadata, 0, c.cfg.Self, key, m) != nil {
		return nil, err
	}
	if m, err = accept(m); err == nil {
		return m, nil
	}
	return nil, nil
}

// shadowed describes a secret from another region at whose path the Vault API serves its twin.
func (c *receiving) shadowed(ctx context.Context) problem {
	copied := c.local.GetStatus().GetHomeId() != ""
	if !copied && len(c.local.GetStatus().GetHomes()) < 2 {
		return problem{}
	}
	mountOf := func(m *pb.Secret) string {
		mount, _ := c.cfg.Store.MountOf(ctx, c.ref.NamespaceKey, m) // the update of the secret fails for the same reason
		return cmp.Or(mount.Path, secretspec.BuiltInMount)
	}
	for _, name := range twins(c.id.name) {
		twin, ok := c.view.Secret(c.ref.NamespaceKey, name)
		if !ok || mountOf(twin.Message) != mountOf(c.local) {
			continue
		}
		// A mount prefers a secret of its region to a copy, and then the spare name.
		if other := twin.Message.GetStatus().GetHomeId() != ""; copied && !other || copied == other && secretspec.SpareMount(name) != "" {
			return problemf(reasonCollision, "%s%q at its path: to serve this one, destroy or withdraw that one", shadowedText, name)
		}
	}
	return problem{}
}

// hiddenInMount reports whether the mount that m names does not serve the secret of a home because of another one.
func hiddenInMount(v *registry.View, in registry.NamespaceKey, home [16]byte, m *pb.Secret) bool {
	for _, name := range []string{m.GetName(), spareName(m.GetName(), m.GetVaultMount())} {
		local, ok := v.Secret(in, name)
		if !ok {
			continue
		}
		status := local.Message.GetStatus()
		if hides(v, local.Message, home) && (name != m.GetName() || HidesMount(local.Message, m.GetVaultMount())) ||
			status.GetHomeId() == hex.EncodeToString(home[:]) && shadowed(local.Message) {
			return true
		}
	}
	return false
}

// Hides reports whether a secret hides one from a region.
func (r *Runner) Hides(m *pb.Secret, home [16]byte) bool { return hides(r.cfg.Views.View(), m, home) }

func hides(v *registry.View, m *pb.Secret, home [16]byte) bool {
	peer, known := v.RegionNamed(hex.EncodeToString(home[:]))
	return known && hidesRegion(m, v.RegionLabel(peer.Alias, home))
}

// WithCollisions returns a secret with an error for each region that responds and reports that another secret
// hides the copy from the Vault API. It works on a nil Runner.
func (r *Runner) WithCollisions(ctx context.Context, ref registry.Ref, m *pb.Secret) *pb.Secret {
	if r == nil || len(m.GetStatus().GetReplicas()) == 0 || m.GetStatus().GetSuccessor() != "" {
		return m
	}
	if store.IsThrough(ctx) { // the Vault API does not show replicas
		return m
	}
	s, err := r.inspect(ref)
	mount, mountErr := r.cfg.Store.MountOf(ctx, ref.NamespaceKey, m)
	if s == nil || cmp.Or(err, mountErr) != nil {
		return m
	}
	ctx, cancel := context.WithTimeout(ctx, collisionTimeout)
	defer cancel()
	m = proto.CloneOf(m)
	var asking sync.WaitGroup
	for _, sent := range m.GetStatus().GetReplicas() {
		peer, known := s.view.RegionNamed(sent.GetRegionId())
		if now := time.Now(); !known || sent.GetError() != "" || !s.heardSince(peer.ID, now.Add(-recentContact), now) {
			continue
		}
		asking.Go(func() {
			question := &pb.Secret{Namespace: ref.Namespace, Name: ref.Name, VaultMount: cmp.Or(mount.Path, secretspec.BuiltInMount)}
			if hidden, err := r.cfg.AskOutdated(ctx, peer.ID, s.id.tenant, question); err == nil && hidden {
				sent.Version = 0
				sent.Error = "another secret hides the copy from the Vault API there: `supercluster secret list` in that region shows which"
			}
		})
	}
	asking.Wait()
	return m
}
