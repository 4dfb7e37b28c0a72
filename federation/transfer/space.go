package transfer

import (
	"context"
	"iter"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/store"
)

// A page of records ends at one of these limits.
const (
	pageRecords = record.MaxOps
	pageBytes   = 1 << 20
)

// Region is a replicated store. Package region implements it.
type Region interface {
	Pin() (rows state.Reader, release func(), err error)
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	HistoryID() string
}

// Store is a region or a group, with its keys.
type Store struct {
	Region   Region
	View     func() *registry.View
	Secrets  *store.Store
	Envelope *envelope.Key
	// SealsUsers is set in a group, which encrypts the users of etcd.
	SealsUsers bool
}

// Space is one namespace of a store at one moment.
type Space struct {
	Store
	// Close releases the state.
	Close func()
	// Hold is the epoch of the namespace's hold, or 0.
	Hold uint64

	in                registry.NamespaceKey
	rows              state.Reader
	view              *registry.View
	tenant, namespace uint32
}

// Open returns the current state of a namespace.
func (s Store) Open(in registry.NamespaceKey) (*Space, error) {
	space, exists := &Space{Store: s, in: in, view: s.View()}, false
	if space.tenant, space.namespace, exists = space.view.NamespaceIDs(in.Tenant, in.Namespace); !exists {
		return nil, fault.New(fault.NotFound, "namespace %q does not exist in tenant %q", in.Namespace, in.Tenant)
	}
	var err error
	if space.rows, space.Close, err = s.Region.Pin(); err != nil {
		return nil, err
	}
	counters, _, err := state.Count(space.rows, space.tenant, space.namespace)
	space.Hold = counters.Hold
	if err != nil {
		space.Close()
		return nil, err
	}
	return space, nil
}

// Origin returns the value of StoredGrant.parent_region for the tokens of a store.
func (s Store) Origin() string { return s.View().Policy().RegionID() + "/" + s.Region.HistoryID() }

func (s *Space) owns(rec *record.Record) bool {
	o := state.OwnerOf(rec.Key, rec.Value)
	return o.Tenant == s.tenant && o.Namespace == s.namespace
}

// ranges returns those of state.RoutedRanges with the versions of secrets first.
func (s *Space) ranges() []record.Range {
	all := state.RoutedRanges(s.tenant, s.namespace)
	at := slices.IndexFunc(all, func(r record.Range) bool { return r.Kind == record.KindSecretValue })
	return slices.Concat(all[at:at+1], all[:at], all[at+1:])
}

// records lists the data of the namespace. It reads a page at a time, so the caller can read other records meanwhile.
func (s *Space) records(selects func(record.Kind) bool) iter.Seq2[*record.Record, error] {
	return func(yield func(*record.Record, error) bool) {
		for _, rng := range s.ranges() {
			for more := selects(rng.Kind); more; {
				page, err := s.page(rng)
				if err != nil {
					yield(nil, err)
					return
				}
				for i := range page {
					if !yield(&page[i], nil) {
						return
					}
				}
				if more = len(page) > 0; more {
					rng.From = page[len(page)-1].Key.Name + "\x00"
				}
			}
		}
	}
}

func (s *Space) page(rng record.Range) (page []record.Record, err error) {
	size := 0
	err = state.EachRecord(s.rows, rng, 0, func(rec *record.Record) bool {
		if s.owns(rec) {
			own := *rec
			own.Key.Name, own.Value, own.Attributes = strings.Clone(rec.Key.Name), slices.Clone(rec.Value), attributesOf(rec)
			page, size = append(page, own), size+len(rec.Value)
		}
		return len(page) < pageRecords && size < pageBytes
	})
	return page, err
}

func attributesOf(rec *record.Record) record.Attributes {
	return record.Attributes{Flags: rec.Attributes.Flags, LockIndex: rec.Attributes.LockIndex}
}

// get returns the record with the name of an item, or nil. It may belong to another namespace if it is a token.
func (s *Space) get(id ID) (*record.Record, error) {
	rec, found, err := state.Get(s.rows, s.keyOf(id), 0)
	if !found || err != nil {
		return nil, err
	}
	rec.Value = slices.Clone(rec.Value)
	return &rec, nil
}

// All selects every kind.
func All(record.Kind) bool { return true }

// None selects no kind.
func None(record.Kind) bool { return false }
