package heal

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// healing is the work under one fence. It can last for days, so its progress is in the store.
type healing struct {
	*pb.StoredRecovery
	f     *Healer
	row   record.Federation
	saved *pb.StoredRecovery

	// The findings of the current round.
	found  *pb.Recovery
	wasted time.Duration // spent on transfers that must be repeated
	// contained has, by channel, the newest revision that a peer offers and that the old data has too.
	contained map[uint32]uint64
	channels  []record.Channel
	// postponed has the names of the placement records of adoptions that cannot be followed yet.
	postponed []string
	// handingOver is set if one of those is a planned move away from this region.
	handingOver bool
}

func (h *healing) writer() record.Writer { return record.RecoveryWriter(h.f.here.Now().UnixNano()) }

func settingKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

const progressSetting = "recovery"

// resume returns the healing of the current fence, or nil if the region is not healing.
func (f *Healer) resume() (h *healing, err error) {
	err = f.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceHealing {
			return err
		}
		progress, saved, err := f.progress(r, &row)
		if err != nil {
			return err
		}
		h = &healing{StoredRecovery: progress, f: f, row: row, saved: saved}
		if progress == nil {
			return h.begin(r)
		}
		return nil
	})
	return h, err
}

// progress returns a copy of the progress under the current fence, or nil, and the stored progress,
// which can belong to an earlier fence.
func (f *Healer) progress(r state.Reader, row *record.Federation) (current, saved *pb.StoredRecovery, err error) {
	rec, _, err := state.Get(r, settingKey(progressSetting), 0)
	if saved = new(pb.StoredRecovery); err != nil || proto.Unmarshal(rec.Value, saved) != nil {
		return nil, nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range []*pb.StoredRecovery{f.unsaved, saved} {
		if p.GetReport() != nil && p.GetFencedAt() == row.FencedAt {
			return proto.CloneOf(p), saved, nil
		}
	}
	return nil, saved, nil
}

// BackupRevision returns the data revision of the backup from which the current healing started, or
// 0 if that is unknown or a later incarnation may undo the backup's writes.
func (f *Healer) BackupRevision(r state.Reader, row *record.Federation) uint64 {
	current, _, err := f.progress(r, row)
	if err != nil || current.GetSeen() > row.Incarnation {
		return 0
	}
	return entryOf(current.GetRecovered(), row.Incarnation).GetRevision()
}

// begin notes the state from which the healing starts.
func (h *healing) begin(r state.Reader) error {
	start := h.f.start.Load()
	if start == nil {
		return fault.New(fault.Unavailable, "this node is starting")
	}
	at, err := state.PositionsOf(r)
	if err != nil {
		return err
	}
	h.StoredRecovery = &pb.StoredRecovery{
		FencedAt: h.row.FencedAt, StartedData: start.at.Data, StartedSystem: start.at.System, Seen: h.row.Seen,
		Report: &pb.Healing{At: timestamppb.New(h.f.here.Now()), Revision: at.Data},
	}
	if err := h.beginIsolation(r, start); err != nil {
		return err
	}
	return h.beginLineage(start.fencedAt == h.row.FencedAt && !h.row.FencedItself())
}

// save stores the progress if it has changed. A full disk does not stop the healing, because the
// deletes that would make room wait for its end.
func (h *healing) save(ctx context.Context) error {
	if fitReport(h.Report); proto.Equal(h.StoredRecovery, h.saved) {
		return nil
	}
	progress := proto.CloneOf(h.StoredRecovery)
	err := h.f.putSetting(ctx, settingKey(progressSetting), progress, h.writer())
	h.f.mu.Lock()
	defer h.f.mu.Unlock()
	if h.f.unsaved = nil; fault.Is(err, fault.Exhausted) {
		h.f.unsaved = progress
		return nil
	}
	h.saved = progress
	return err
}

// Recovery returns the state of the current healing, or nil if the region is not healing.
func (f *Healer) Recovery(r state.Reader) (*pb.Recovery, error) {
	row, _, err := state.ReadFederation(r)
	if err != nil || row.Fence != record.FenceHealing {
		return nil, err
	}
	progress, _, err := f.progress(r, &row)
	status := progress.GetStatus()
	if status == nil {
		status = &pb.Recovery{}
	}
	status.Restored = progress.GetReport().GetRestored()
	return status, err
}

// Problems lists what keeps the current healing from finishing.
func (f *Healer) Problems(r state.Reader) ([]*pb.FederationProblem, error) {
	status, err := f.Recovery(r)
	return status.GetObstacles(), err
}

const (
	maxObstacles = 100
	reviewLoss   = "supercluster region unfence --dry-run"
)

// blocked notes a reason for which the fence must stay.
func (h *healing) blocked(region, command, format string, args ...any) {
	if len(h.found.Obstacles) < maxObstacles {
		h.found.Obstacles = append(h.found.Obstacles, &pb.FederationProblem{
			Code: "recovery-blocked", Region: region, Command: command,
			Summary: "this region stays fenced: " + strings.ToValidUTF8(fmt.Sprintf(format, args...), "\uFFFD"),
		})
	}
}
