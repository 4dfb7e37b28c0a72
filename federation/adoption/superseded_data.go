package adoption

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Superseded regional data is stored in records of the kind "dropped", which never leave their region. Their names are such that
// record.DroppedOf rejects them. docs/internals/storage-formats.md has the layout.

// These kinds of pb.SupersededData are not those of a record.
const (
	DataKey    = "key"
	DataObject = "api-object"
)

const (
	dataMark = "\x00data."
	// dataPartBytes is the size of the parts of an entry. A key can be larger than an ordinary transaction.
	dataPartBytes = 512 << 10
	// dataNameBytes is the longest prefix that a request can select.
	dataNameBytes = 512
)

var dataSuffix = regexp.MustCompile(`^([0-9a-f]{32})\.[0-9a-f]{32}\.([0-9]+)$`)

// SupersedeData returns the operations that list an entry from a region. They must be written in order, because the last one
// makes the entry appear.
func SupersedeData(in Space, from [16]byte, entry *pb.SupersededData) (ops []record.TxnOp, _ error) {
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(entry)
	if err != nil {
		return nil, err
	}
	start, _, _ := strings.Cut(string(entry.GetName()[:min(len(entry.GetName()), dataNameBytes)]), "\x00")
	sum := sha256.Sum256(value)
	for part := range slices.Chunk(value, dataPartBytes) {
		name := fmt.Sprintf("%s%s%x.%x.%d", start, dataMark, from, sum[:16], len(ops))
		ops = append(ops, record.TxnOp{Type: record.TxnPut, Key: in.dataKey(name), Value: part})
	}
	slices.Reverse(ops)
	return ops, nil
}

func (in Space) dataKey(name string) record.Key {
	return record.Key{
		Shard: record.ShardData, Tenant: in.Tenant, Namespace: in.Namespace, Kind: record.KindDropped, Scope: record.ScopeRegion, Name: name,
	}
}

// dataPart describes a record that stores a part of an entry.
type dataPart struct {
	from  [16]byte
	first bool
}

func dataPartOf(k record.Key) (p dataPart, ok bool) {
	_, suffix, marked := strings.Cut(k.Name, dataMark)
	if !marked || k.Kind != record.KindDropped {
		return p, false
	}
	fields := dataSuffix.FindStringSubmatch(suffix)
	if fields == nil {
		return p, false
	}
	_, _ = hex.Decode(p.from[:], []byte(fields[1])) // the pattern has checked it
	p.first = fields[2] == "0"
	return p, true
}

// eachData visits the first part of each entry in a range.
func eachData(r state.Reader, rng record.Range, visit func(name string, from [16]byte) error) error {
	return state.EachHead(r, rng, func(head *record.Record) error {
		if p, ok := dataPartOf(head.Key); ok && p.first {
			return visit(strings.Clone(head.Key.Name), p.from)
		}
		return nil
	})
}

// SupersededData returns the entries with a prefix that follow the first skip ones, up to the size of a page, and the number of all.
func (a *Adopter) SupersededData(in Space, prefix string, skip uint64) (all []*pb.SupersededData, total uint64, err error) {
	size := 0
	err = a.read(in, func(r state.Reader, _ *space) error {
		return eachData(r, in.records(record.KindDropped, record.ScopeRegion, prefix), func(name string, from [16]byte) error {
			if total++; total <= skip || len(all) == listRecords || size >= listBytes {
				return nil
			}
			entry, err := readData(r, in, name)
			if err != nil {
				return err
			}
			entry.Region = a.cfg.Peers.Name(from)
			all, size = append(all, entry), size+proto.Size(entry)
			return nil
		})
	})
	return all, total, err
}

// readData joins the parts of an entry, given the name of the first.
func readData(r state.Reader, in Space, first string) (*pb.SupersededData, error) {
	var value []byte
	for n := 0; len(value) == n*dataPartBytes; n++ {
		part, _, err := state.Get(r, in.dataKey(fmt.Sprint(strings.TrimSuffix(first, "0"), n)), 0)
		if err != nil {
			return nil, err
		}
		value = append(value, part.Value...)
	}
	entry := &pb.SupersededData{}
	if proto.Unmarshal(value, entry) != nil {
		return nil, fault.New(fault.Corrupt, "a superseded key is damaged").WithHint("select others with a prefix, or discard it")
	}
	return entry, nil
}

// DiscardData deletes the entries with a prefix. It does not delete the copies that they name.
func (a *Adopter) DiscardData(ctx context.Context, in Space, prefix string, w record.Writer) (n uint64, err error) {
	var deletes []record.TxnOp
	if err := a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachHead(r, in.records(record.KindDropped, record.ScopeRegion, prefix), func(head *record.Record) error {
			p, ok := dataPartOf(head.Key)
			if ok {
				deletes = append(deletes, record.TxnOp{Type: record.TxnDelete, Key: in.dataKey(strings.Clone(head.Key.Name))})
			}
			if p.first {
				n++
			}
			return nil
		})
	}); err != nil {
		return 0, err
	}
	return n, a.write(ctx, deletes, w)
}

// DataFrom returns the keys of the records that store the entries from a region.
func DataFrom(r state.Reader, in Space, from [16]byte) (map[record.Key]bool, error) {
	keys := map[record.Key]bool{}
	err := state.EachHead(r, in.records(record.KindDropped, record.ScopeRegion, ""), func(head *record.Record) error {
		if p, ok := dataPartOf(head.Key); ok && p.from == from {
			keys[in.dataKey(strings.Clone(head.Key.Name))] = true
		}
		return nil
	})
	return keys, err
}

// DiscardDataFrom is DiscardData for the entries from a region.
func (a *Adopter) DiscardDataFrom(ctx context.Context, in Space, from [16]byte, w record.Writer) error {
	var deletes []record.TxnOp
	if err := a.cfg.Here.Read(func(r state.Reader) error {
		keys, err := DataFrom(r, in, from)
		for key := range keys {
			deletes = append(deletes, record.TxnOp{Type: record.TxnDelete, Key: key})
		}
		return err
	}); err != nil {
		return err
	}
	return a.write(ctx, deletes, w)
}
