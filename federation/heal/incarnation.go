package heal

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Peers, session tokens and watches identify a history by its incarnation, so a number must never be
// used twice. The region's own data cannot ensure that, because it may be lost again before any peer
// has imported the new incarnation. The region therefore reserves the number with its peers first.

const (
	// A reservation is the incarnation, followed by the start of the healing, as two 64-bit numbers.
	reservationBytes = 16
	// maxClockIncarnation leaves room for further incarnations if the clock is far ahead.
	maxClockIncarnation = 4_000_000_000
)

// highestIncarnation returns a number that no earlier incarnation exceeds. A peer that does not
// respond may know any number. Incarnations start less often than once per second, so the Unix time
// is then an upper bound.
func (h *healing) highestIncarnation(ctx context.Context) uint64 {
	highest := max(h.Seen, h.row.Incarnation)
	bound := max(highest, uint64(min(max(h.f.here.Now().Unix(), 0), maxClockIncarnation)))
	for _, responded := range h.Asked {
		if !responded {
			return bound
		}
	}
	ctx, cancel := context.WithTimeout(ctx, h.f.here.Tuning.HealWithin/10)
	defer cancel()
	peers, _ := h.f.peers.List()
	for _, p := range peers {
		wanted := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, highest+1), uint64(h.Report.GetAt().AsTime().UnixNano()))
		granted, err := h.f.links.Ask(ctx, p.ID, rpc.Reserve, wanted)
		if err != nil || len(granted) != reservationBytes {
			return bound
		}
		highest = max(highest, min(binary.BigEndian.Uint64(granted)-1, bound))
	}
	return highest
}

// Reserve answers rpc.Reserve. It grants a healing peer the incarnation that it asks for, or a higher
// one if an earlier healing has reserved that.
func (f *Healer) Reserve(ctx context.Context, peer [16]byte, wanted []byte) ([]byte, error) {
	if len(wanted) != reservationBytes {
		return nil, fault.New(fault.Invalid, "the reservation is malformed")
	}
	if _, err := f.here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	key, granted := settingKey(fmt.Sprintf("incarnation/%x", peer)), bytes.Clone(wanted)
	if err := f.here.Read(func(r state.Reader) error {
		before, _, err := state.Get(r, key, 0)
		if len(before.Value) == reservationBytes {
			free := binary.BigEndian.Uint64(before.Value)
			if !bytes.Equal(before.Value[8:], wanted[8:]) {
				free++
			}
			binary.BigEndian.PutUint64(granted, max(free, binary.BigEndian.Uint64(wanted)))
		}
		return err
	}); err != nil {
		return nil, err
	}
	return granted, f.putValue(ctx, key, granted, record.Writer{Actor: "federation", Message: "the region reserved an incarnation"})
}
