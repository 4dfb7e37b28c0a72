package sharedaccess

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

var errAgain = fault.New(fault.Conflict, "the record or the federation has changed")

// step is one attempt to make the replicas of an item match its record.
type step struct {
	item rbac.Item
	// spaces are the namespaces that may have a replica, and carriers those that should.
	spaces, carriers []uint32
	view             *registry.View
	federation       record.Federation

	// source is zero if the record does not exist. value is nil unless it should have a replica.
	source  record.Record
	value   []byte
	written int64
	regions []string
	// unlinked is set for the setting of a link that no longer exists.
	unlinked bool
	// defaultLink is set for a link with the default ceiling, which is not reported if it is not sent.
	defaultLink bool
	// ended is set for a token or a binding that a restore must not bring back.
	ended bool

	copies  []stored
	problem string
}

// stored is a replica and its digest. A record that does not exist has only a key.
type stored struct{ replica, digest record.Record }

func digestOf(value []byte) []byte {
	if value == nil {
		return nil
	}
	sum := sha256.Sum256(value)
	return sum[:]
}

func (c stored) healed() bool { return !bytes.Equal(digestOf(c.replica.Value), c.digest.Value) }
func (c stored) exists() bool { return c.replica.Value != nil }
func (c stored) sent() bool   { return c.digest.Value != nil }

func (s *step) unused() bool { return len(s.regions) == 0 }

func (s *step) run(ctx context.Context, sender *Sender) error {
	cfg := &sender.cfg
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	s.view = cfg.Views.View()
	rows, release, err := cfg.Region.Pin()
	if err != nil {
		return err
	}
	err = s.load(rows)
	if release(); err != nil {
		return err
	}
	// After a restore, the group has a newer version than the peers' replicas.
	own := rbac.Homed{Item: s.item, Home: record.ScopeRegion}
	inGroup := s.view.Policy().Version(own).Number != 0
	if s.federation.FencedAt != 0 && !s.item.IsSetting() && slices.ContainsFunc(s.copies, stored.healed) &&
		!sender.hasCaughtUp(s.federation) {
		if t := sender.tenantState(s.view, s.item.Tenant); inGroup || t.survives || t.former {
			return errAgain
		}
	}
	repair, err := s.repair()
	if err != nil {
		return err
	}
	if len(repair) > 0 && !inGroup {
		txn := &record.Txn{Shard: record.ShardSystem, Then: repair}
		rbac.Require(txn, s.item.Key(), s.source.ModifyRevision)
		rbac.Require(txn, own.VersionKey(), 0)
		return cmp.Or[error](propose(ctx, cfg.Region, 0, txn), errAgain)
	}
	if s.unverifiable() && !inGroup {
		s.problem = "the record had not been sent when the restored backup was made, and may have been withdrawn since: create it again"
		return nil
	}
	err = propose(ctx, cfg.Region, s.item.Tenant, s.update())
	if fault.Is(err, fault.Exhausted) { // a full disk must not keep an earlier grant in force
		s.carriers = slices.DeleteFunc(s.carriers, func(id uint32) bool {
			return !bytes.Equal(s.copies[slices.Index(s.spaces, id)].replica.Value, s.value)
		})
		return cmp.Or(propose(ctx, cfg.Region, s.item.Tenant, s.update()), err)
	}
	return err
}

func propose(ctx context.Context, region Region, tenant uint32, txn *record.Txn) error {
	if len(txn.Then) == 0 {
		return nil
	}
	txn.Writer = record.Writer{Time: time.Now().UnixNano(), Actor: actor}
	return commit(ctx, region, tenant, txn)
}

func commit(ctx context.Context, region Region, tenant uint32, txn *record.Txn) error {
	res, err := region.Propose(ctx, record.Op{Type: record.OpTxn, Tenant: tenant, Txn: txn})
	if err == nil && res.Txn != nil && !res.Txn.Succeeded {
		return errAgain
	}
	return err
}

func get(rows state.Reader, key record.Key) (record.Record, error) {
	r, found, err := state.Get(rows, key, 0)
	if !found {
		return record.Record{Key: key}, err
	}
	r.Value = bytes.Clone(r.Value)
	return r, err
}

func (s *step) load(rows state.Reader) (err error) {
	if s.federation, _, err = state.ReadFederation(rows); err != nil {
		return err
	}
	if s.federation.Fence == record.FenceHealing {
		return errAgain
	}
	if err := s.loadSource(rows); err != nil {
		return err
	}
	if err := s.chooseCarriers(rows); err != nil {
		return err
	}
	s.spaces = slices.Compact(slices.Sorted(slices.Values(append(s.spaces, s.carriers...))))
	for _, namespace := range s.spaces {
		var c stored
		key := record.Key{Shard: record.ShardData, Tenant: s.item.Tenant, Namespace: namespace, Kind: record.KindAccessReplica, Scope: record.ScopeRegion, Name: s.item.String()}
		if c.replica, err = get(rows, key); err != nil {
			return err
		}
		key.Kind = record.KindReplicaDigest
		if c.digest, err = get(rows, key); err != nil {
			return err
		}
		s.copies = append(s.copies, c)
	}
	return s.loadEnded(rows)
}

func (s *step) loadSource(rows state.Reader) (err error) {
	if s.source, err = get(rows, s.item.Key()); err != nil {
		return err
	}
	if s.source.ModifyRevision == 0 {
		return s.loadDeletion(rows)
	}
	if s.item.IsSetting() {
		return s.loadSetting(rows)
	}
	s.written = s.source.Attributes.Writer.Time
	if s.item.Type == rbac.ItemToken && s.item.Label() != "" {
		m := &pb.StoredSharingSetting{}
		err = proto.Unmarshal(s.source.Value, m)
		s.written = m.GetWritten().AsTime().UnixNano()
	} else if s.item.Type == rbac.ItemToken {
		t, ok := s.view.Policy().TokenNamed(s.item.Tenant, s.item.Name)
		if !ok || t.Revision != s.source.ModifyRevision {
			return errAgain
		}
		s.written = t.GetCreated().AsTime().UnixNano()
		s.source, err = get(rows, t.Key())
	}
	if _, s.regions = rbac.SharedItem(s.source.Key, s.source.Value); len(s.regions) > 0 {
		s.value = s.source.Value
	}
	if a := s.view.Policy().Adoption(s.item.Tenant, s.item.Label()); a != nil {
		s.regions = append(s.regions, a.Origin())
	}
	return err
}

// loadDeletion reads when a role or a binding was deleted. One that was local in a restored backup has
// no digest that would show the deletion.
func (s *step) loadDeletion(rows state.Reader) error {
	if s.item.Type != rbac.ItemRole && s.item.Type != rbac.ItemBinding {
		return nil
	}
	versions, err := state.History(rows, s.item.Key(), 1)
	if len(versions) > 0 {
		s.written = versions[0].Attributes.Writer.Time
	}
	return err
}

// loadSetting reads an adoption, a link or a revocation. The last two have a replica only if they restrict
// a link or the peer shares something, so that a tenant which shares nothing has no replicas.
func (s *step) loadSetting(rows state.Reader) error {
	m := &pb.StoredSharingSetting{}
	if err := proto.Unmarshal(s.source.Value, m); err != nil {
		return err
	}
	region, _, _ := strings.Cut(s.item.Name, "/")
	s.written, s.regions = m.GetWritten().AsTime().UnixNano(), []string{region}
	if s.item.Type == rbac.ItemAdoption {
		s.value = s.source.Value
		for peer := range s.view.Regions() {
			if id := peer.Region.GetId(); s.view.Policy().LinkAccess(s.item.Tenant, id) != nil {
				s.regions = append(s.regions, id)
			}
		}
		return nil
	}
	isLink := s.item.Type == rbac.ItemLink
	s.defaultLink = isLink && proto.Equal(m.GetAccess(), &pb.LinkAccess{Accept: true})
	if p := s.view.Policy(); p.Offers(s.item.Tenant, region) || p.AdoptedFrom(s.item.Tenant, region) || isLink && !s.defaultLink {
		s.value = s.source.Value
	}
	p, err := readPeer(rows, region, s.item.Tenant)
	if s.unlinked = isLink && (p == nil || !bytes.Equal(p.tenant, m.GetRemote())); s.unlinked {
		s.value = nil
	}
	return err
}

// peer is a region that an item names.
type peer struct {
	id    [16]byte
	alias uint32
	// tenant is the UID of its tenant that this region has linked, or nil.
	tenant []byte
}

// readPeer returns nil if the region is not a peer.
func readPeer(rows state.Reader, id string, tenant uint32) (*peer, error) {
	regions, err := state.Regions(rows)
	i := slices.IndexFunc(regions, func(r record.Region) bool { return !r.Removed && fmt.Sprintf("%x", r.ID) == id })
	if err != nil || i <= 0 { // the first is this region
		return nil, err
	}
	p := &peer{id: regions[i].ID, alias: uint32(i + 1)}
	remote, linked, err := state.LinkedTenant(rows, p.alias, tenant)
	if linked {
		p.tenant = remote[:]
	}
	return p, err
}

// chooseCarriers selects, for each region, the oldest namespace that reaches it. If no region is
// reached, the oldest federated namespace keeps the replica, because a missing one means a withdrawal.
func (s *step) chooseCarriers(rows state.Reader) error {
	if s.value == nil {
		return nil
	}
	var missing []*peer
	for _, id := range s.regions {
		if p, err := readPeer(rows, id, s.item.Tenant); err != nil {
			return err
		} else if p != nil {
			missing = append(missing, p)
		}
	}
	channels, err := state.Channels(rows)
	if err != nil {
		return err
	}
	var federated []uint32
	for _, namespace := range s.namespaces() {
		space, found, err := state.ReadFederated(rows, s.item.Tenant, namespace)
		if found {
			federated = append(federated, namespace)
			missing = slices.DeleteFunc(missing, func(p *peer) bool {
				reached, failure := s.reaches(rows, channels, space, p)
				if err = cmp.Or(err, failure); reached {
					s.carriers = append(s.carriers, namespace)
				}
				return reached
			})
		}
		if err != nil {
			return err
		}
		if found && len(missing) == 0 {
			break
		}
	}
	if len(s.carriers) == 0 && len(federated) > 0 {
		s.carriers = federated[:1]
	}
	if len(missing) > 0 {
		s.problem = fmt.Sprintf("no namespace of the tenant reaches region %q: federate one in both regions, and select `access-replica` in a config channel",
			s.view.RegionLabel(missing[0].alias, missing[0].id))
	}
	return nil
}

// namespaces lists the namespaces of the tenant, oldest first.
func (s *step) namespaces() (ids []uint32) {
	if tenant, ok := s.view.Policy().TenantName(s.item.Tenant); ok {
		for n := range s.view.Namespaces(tenant) {
			ids = append(ids, n.GetId())
		}
	}
	slices.Sort(ids)
	return ids
}

// reaches reports whether a peer receives a replica in a namespace, as far as this region knows.
func (s *step) reaches(rows state.Reader, channels []record.Channel, space *record.FederatedNamespace, p *peer) (bool, error) {
	k := record.FeedKey{Tenant: space.Tenant, Namespace: space.Namespace, Kind: record.KindAccessReplica, Regional: true, Name: s.item.String()}
	carried := slices.ContainsFunc(channels, func(c record.Channel) bool {
		return c.Class == record.ClassConfig && c.MayHave(p.id) && c.Selector.Picks(&k)
	})
	if !carried || p.tenant == nil {
		return carried, nil
	}
	// The placement of a whole namespace exists in every region that has federated it.
	_, federated, err := state.Get(rows, record.Key{
		Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: p.alias, Name: fmt.Sprintf("%x/%s/", p.tenant, space.Namespace),
	}, 0)
	return federated, err
}

// update returns the transaction that leaves a current replica in exactly the carriers.
func (s *step) update() *record.Txn {
	txn := &record.Txn{Shard: record.ShardData}
	set := func(r *record.Record, value []byte) {
		if bytes.Equal(r.Value, value) {
			return
		}
		op := record.TxnOp{Type: record.TxnPut, Key: r.Key, Value: value}
		if value == nil {
			op.Type = record.TxnDelete
		}
		rbac.Require(txn, r.Key, r.ModifyRevision)
		txn.Then = append(txn.Then, op)
	}
	for _, c := range s.copies {
		var value []byte
		if slices.Contains(s.carriers, c.replica.Key.Namespace) {
			value = s.value
		}
		set(&c.replica, value)
		set(&c.digest, digestOf(value))
	}
	return txn
}
