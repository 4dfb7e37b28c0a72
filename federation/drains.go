package federation

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// PublishDrains stores the drains that this region has ordered or follows in its document, unless a healing has
// replaced the old ones.
func (f *Federation) PublishDrains(ctx context.Context, old, drains []*pb.Drain) error {
	if err := f.rejectWhileHealing(); err != nil {
		return err
	}
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		if proto.Equal(&pb.Region{Drains: doc.GetDrains()}, &pb.Region{Drains: old}) {
			doc.Drains = drains
		}
		return nil
	})
	return err
}

// AskDrain sends a question to Config.Drain in a peer. Only the leader can ask, and only over a direct link.
func (f *Federation) AskDrain(ctx context.Context, region [16]byte, question []byte) ([]byte, error) {
	return f.uplinks.Ask(ctx, region, rpc.Drain, question)
}

func (f *Federation) answerDrain(ctx context.Context, from [16]byte, question []byte) ([]byte, error) {
	if f.cfg.Drain == nil {
		return nil, fault.New(fault.Unsupported, "this region does not report its traffic")
	}
	return f.cfg.Drain(ctx, from, question)
}
