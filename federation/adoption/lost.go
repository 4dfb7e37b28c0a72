package adoption

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

// noticeWithin is how long a takeover waits for a region with a silent feed to notice that it cannot commit.
const noticeWithin = 10 * time.Second

// checkLost fails unless the region's feed is silent, and its servers do not respond, cannot commit or are fenced.
// The voters check only the feed, which a server confirms only while it has a majority.
func (t *takeover) checkLost(ctx context.Context) error {
	report, responds := t.askCondition(ctx)
	lost, quiet := t.cfg.Peers.Name(t.Region), t.silence(t.Region)
	switch {
	case !responds || report.GetCannotCommit():
		return t.checkSilence(t.self(), quiet)
	case quiet < silence:
		return t.checkSilence(t.self(), quiet)
	case report.GetFenced(): // it accepts no federated writes, but may be about to recover
		return t.needsForce("region %s responds, but is healing or has a clone", lost)
	case quiet < noticeWithin:
		return busy("region %s responds, and may be electing a leader", lost)
	}
	return fault.New(fault.Conflict, "region %s is not lost: region %s still hears it, and it has a leader", lost, t.self()).
		WithHint("run `supercluster doctor` in that region; to take it over anyway, stop its servers first")
}

func (t *takeover) askCondition(ctx context.Context) (report *pb.ReachRow, responds bool) {
	body, err := t.askLost(ctx, rpc.Reach)
	if err != nil {
		return nil, false
	}
	report = &pb.ReachRow{}
	if proto.Unmarshal(body, report) != nil {
		return nil, true
	}
	return report, true
}

func (t *takeover) askLost(ctx context.Context, method rpc.Method) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second/2)
	defer cancel()
	return t.cfg.Ask(ctx, t.Region, method, nil)
}
