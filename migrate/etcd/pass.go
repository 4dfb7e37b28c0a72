package etcd

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// pass compares the source at one revision with the destination. In the phase Copying, it also writes
// the differences.
type pass struct {
	*importer
	phase    Phase
	revision int64
	here     *cursor
	batch    batch
	// ranked holds the keys that are written last, in the order of their create revisions.
	ranked sorter
	// attached are the leases that have keys.
	attached map[int64]bool

	tally
	sourceSum, hereSum digest
	// addedEntries and addedBytes are what the writes add to the usage of the tenant.
	addedEntries, addedBytes int64
	endedLeases              int
}

func (im *importer) runPass(ctx context.Context, phase Phase, revision int64) (*pass, error) {
	p := &pass{
		importer: im, phase: phase, revision: revision, here: im.d.keys(im.Prefix), batch: batch{d: im.d},
		ranked: sorter{limit: sorterMemory}, attached: map[int64]bool{},
	}
	defer func() { p.ranked.close(); p.ranked = sorter{} }()
	if phase == Copying && im.replace && im.Prefix == "" {
		if err := p.revokeOthers(ctx); err != nil {
			return p, err
		}
	}
	if err := im.source.scan(ctx, im.Prefix, revision, func(kv *mvccpb.KeyValue) error { return p.compare(ctx, kv) }); err != nil {
		return p, err
	}
	if _, err := p.seek(ctx, nil); err != nil {
		return p, err
	}
	granted, err := p.compareLeases(ctx)
	if err != nil {
		return p, err
	}
	if err := p.compareRanked(ctx, granted); err != nil {
		return p, err
	}
	return p, p.batch.flush(ctx)
}

func (p *pass) write(ctx context.Context, c change) error {
	if p.phase != Copying {
		return nil
	}
	_, err := p.batch.add(ctx, c)
	return err
}

// seek returns a key of the destination, or nil, and removes the keys before it. A nil key is the end.
func (p *pass) seek(ctx context.Context, key []byte) (*pb.KeyValue, error) {
	for {
		kv, err := p.here.peek(ctx)
		if kv == nil || key != nil && bytes.Compare(kv.GetKey(), key) > 0 {
			return nil, err
		}
		p.here.skip()
		p.hereSum.add(kv.GetKey(), kv.GetValue(), kv.GetLease())
		p.addedEntries, p.addedBytes = p.addedEntries-1, p.addedBytes-int64(len(kv.GetKey())+len(kv.GetValue()))
		if bytes.Equal(kv.GetKey(), key) {
			return kv, nil
		}
		p.differs(&p.Extra, quote(kv.GetKey()), "not in etcd")
		if err := p.write(ctx, deletionOf(kv.GetKey())); err != nil {
			return nil, err
		}
	}
}

// state is what the destination has of a key.
type state struct {
	// created is 0 if the key does not exist.
	created uint64
	same    bool
}

func (p *pass) compare(ctx context.Context, kv *mvccpb.KeyValue) error {
	if err := checkSize(kv); err != nil && p.phase != Verifying {
		return err
	}
	here, err := p.seek(ctx, kv.GetKey())
	if err != nil {
		return err
	}
	if p.sameRegion && here.GetModifyRevision() == uint64(kv.GetModRevision()) {
		return errOwnNamespace() // a revision changes the keys of only one namespace
	}
	size := int64(len(kv.GetKey()) + len(kv.GetValue()))
	p.Keys, p.Bytes, p.addedEntries, p.addedBytes = p.Keys+1, p.Bytes+size, p.addedEntries+1, p.addedBytes+size
	p.sourceSum.add(kv.GetKey(), kv.GetValue(), kv.GetLease())
	if kv.GetLease() != 0 {
		p.attached[kv.GetLease()] = true
	}
	s := state{created: here.GetCreateRevision(), same: here != nil && here.GetLease() == kv.GetLease() && bytes.Equal(here.GetValue(), kv.GetValue())}
	if !p.creationOf(kv).ranked {
		return p.settle(ctx, kv, s, false)
	}
	value := binary.BigEndian.AppendUint64(make([]byte, 0, 9+proto.Size(kv)), s.created)
	if value = append(value, 0); s.same {
		value[8] = 1
	}
	if value, err = (proto.MarshalOptions{}).MarshalAppend(value, kv); err != nil {
		return err
	}
	return p.ranked.add(binary.BigEndian.AppendUint64(nil, uint64(kv.GetCreateRevision())), value)
}

// settle counts one key, and writes it if it differs.
func (p *pass) settle(ctx context.Context, kv *mvccpb.KeyValue, s state, misplaced bool) error {
	if p.settled++; p.settled%256 == 0 || p.creationOf(kv).ranked {
		p.Progress(Status{Phase: p.phase, Done: p.settled, Total: p.report.Keys})
	}
	switch {
	case s.created == 0:
		p.differs(&p.Missing, quote(kv.GetKey()), "missing")
	case misplaced:
		p.differs(&p.Changed, quote(kv.GetKey()), "created in another order")
		if err := p.write(ctx, deletionOf(kv.GetKey())); err != nil {
			return err
		}
	case !s.same:
		p.differs(&p.Changed, quote(kv.GetKey()), "another value or lease")
		return p.write(ctx, change{KeyValue: kv})
	default:
		p.Unchanged++
		return nil
	}
	return p.write(ctx, p.creationOf(kv))
}

// compareRanked settles keys in the order in which the source created them. A key that is here already
// is created again if it would otherwise precede an older one.
func (p *pass) compareRanked(ctx context.Context, granted map[int64]bool) error {
	var (
		group          int64  // the create revision in the source
		floor, highest uint64 // the highest create revision here, of earlier groups and of all
	)
	return p.ranked.each(func(stored pair) error {
		kv, s := &mvccpb.KeyValue{}, state{created: binary.BigEndian.Uint64(stored.value), same: stored.value[8] == 1}
		if err := proto.Unmarshal(stored.value[9:], kv); err != nil {
			return errTemporary(err)
		}
		if s.same && granted[kv.GetLease()] {
			s = state{} // the lease has expired here since the key was read
		}
		exact := p.creationOf(kv).exact
		if p.phase == Verifying && !exact { // such a key may have got its lease after it was copied
			return p.settle(ctx, kv, s, false)
		}
		if kv.GetCreateRevision() != group {
			group, floor = kv.GetCreateRevision(), highest
		}
		misplaced := s.created < floor || exact && s.created == floor
		if highest = max(highest, s.created); p.phase != Verifying && (s.created == 0 || misplaced) {
			highest = math.MaxUint64
		}
		return p.settle(ctx, kv, s, misplaced)
	})
}

// compareLeases checks the leases of the source against those here. In the phase Copying, it grants the
// missing ones and returns their IDs.
func (p *pass) compareLeases(ctx context.Context) (granted map[int64]bool, err error) {
	wanted := maps.Clone(p.attached)
	if p.Prefix == "" {
		all, err := p.sourceLeases(ctx)
		if err != nil {
			return nil, err
		}
		for _, id := range all {
			wanted[id] = true
		}
	}
	ttls, err := ttlsOf(ctx, p.source, slices.Collect(maps.Keys(wanted)))
	if err != nil {
		return nil, err
	}
	here, err := p.d.leases(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(ttls)) {
		if ttls[id] == 0 && !p.attached[id] {
			delete(ttls, id)
		} else if err := p.compareLease(id, ttls[id], here[id]); err != nil {
			return nil, err
		}
	}
	if p.Leases = int64(len(ttls)); p.phase != Copying {
		return nil, nil
	}
	return p.keeper.hold(ctx, ttls)
}

func (p *pass) compareLease(id int64, ttl, here time.Duration) error {
	if here == 0 {
		p.addedEntries++
	}
	switch {
	case ttl == 0:
		p.endedLeases++
	case here == 0 || here == ttl:
	case p.phase == Verifying:
		p.differs(&p.Changed, "lease "+record.LeaseHex(uint64(id)), "another TTL")
	case !p.replace || p.Prefix != "":
		return fault.New(fault.Conflict, "lease %s exists here with a TTL of %v, but has %v in etcd", record.LeaseHex(uint64(id)), here, ttl).
			WithHint("import into another namespace; `supercluster lease revoke` would delete all keys of the lease here, even those outside --prefix, "+
				"so check them first with `supercluster lease get %s --keys`", record.LeaseHex(uint64(id)))
	}
	return nil
}

// revokeOthers revokes the leases that the source does not have, or has with another TTL.
func (p *pass) revokeOthers(ctx context.Context) error {
	here, err := p.d.leases(ctx)
	if err != nil {
		return err
	}
	delete(here, p.marker)
	ttls, err := ttlsOf(ctx, p.source, slices.Collect(maps.Keys(here)))
	if err != nil {
		return err
	}
	maps.DeleteFunc(here, func(id int64, ttl time.Duration) bool { return ttls[id] == ttl })
	return forEach(ctx, slices.Collect(maps.Keys(here)), p.keeper.revoke)
}

// sourceLeases lists the leases of the source, or none if the user is not allowed to.
func (im *importer) sourceLeases(ctx context.Context) (ids []int64, err error) {
	if ids, err = im.source.leases(ctx); !fault.Is(err, fault.Denied) {
		return ids, err
	}
	if im.Prefix == "" {
		im.report.warn("the etcd user cannot list leases, so leases without keys are not copied")
	}
	return nil, nil
}
