package heal

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A region that starts without reaching a peer may have old data, and may restart before it finds out. It therefore stores
// the revisions of that start until it reaches a peer. They order the writes that the logs of the channels cannot.
const (
	isolationSetting = "isolation"
	// isolatedAfter spares a region with reachable peers the write.
	isolatedAfter = 500 * time.Millisecond
	// leadGap is the time between two checks from which another node may have led the region.
	leadGap = 10 * time.Second
)

// isolation is what a leader remembers about its first contact with a peer.
type isolation struct {
	// Only Heal uses these.
	began, checked time.Time
	at             record.Positions // when this node began to lead
	reached        bool

	mu sync.Mutex
	// ended is the deleted setting. The fence follows the contact a moment later.
	ended   *pb.StoredRecovery
	endedAt time.Time
}

// tracksIsolation reports whether the region has ever had a peer.
func tracksIsolation(r state.Reader) (bool, error) {
	regions, err := state.Regions(r)
	return len(regions) > 1, err
}

// readIsolation returns nil if the setting does not exist.
func readIsolation(r state.Reader) (*pb.StoredRecovery, error) {
	rec, found, err := state.Get(r, settingKey(isolationSetting), 0)
	if err != nil || !found {
		return nil, err
	}
	stored := &pb.StoredRecovery{}
	return stored, proto.Unmarshal(rec.Value, stored)
}

// trackIsolation creates the setting if a new leader reaches no peer, and deletes it when it reaches one.
func (f *Healer) trackIsolation(ctx context.Context) error {
	is, now := &f.isolation, time.Now()
	var stored *pb.StoredRecovery
	if err := f.here.Read(func(r state.Reader) error {
		tracks, err := tracksIsolation(r)
		if err == nil && now.Sub(is.checked) > leadGap {
			is.began, is.reached = now, !tracks
			is.at, err = state.PositionsOf(r)
		}
		if err == nil && tracks {
			stored, err = readIsolation(r)
		}
		return err
	}); err != nil {
		return err
	}
	connected := len(f.links.Up()) > 0
	is.checked, is.reached = now, is.reached || connected
	op := record.TxnOp{Type: record.TxnDelete, Key: settingKey(isolationSetting)}
	switch {
	case stored != nil && connected:
		is.mu.Lock()
		is.ended, is.endedAt = stored, now
		is.mu.Unlock()
	case stored == nil && !is.reached && now.Sub(is.began) >= isolatedAfter:
		value, err := local.Encode(&pb.StoredRecovery{IsolatedData: &is.at.Data, IsolatedSystem: &is.at.System})
		if err != nil {
			return err
		}
		op.Type, op.Value = record.TxnPut, value
	default:
		return nil
	}
	w := record.Writer{Time: f.here.Now().UnixNano(), Actor: "federation"}
	_, err := f.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Then: []record.TxnOp{op}, Writer: w}})
	if fault.Is(err, fault.Exhausted) {
		return nil // the region accepts no other writes either
	}
	return err
}

// beginIsolation notes the first start since which the region has reached no peer, if it can know that.
func (h *healing) beginIsolation(r state.Reader, from *start) error {
	is := &h.f.isolation
	stored, err := readIsolation(r)
	is.mu.Lock()
	defer is.mu.Unlock()
	if stored == nil && time.Since(is.endedAt) < h.f.here.Tuning.HealWithin {
		stored = is.ended
	}
	if stored != nil {
		h.IsolatedData, h.IsolatedSystem = stored.IsolatedData, stored.IsolatedSystem
	} else if from.tracksIsolation {
		h.IsolatedData, h.IsolatedSystem = &from.at.Data, &from.at.System
	}
	return err
}
