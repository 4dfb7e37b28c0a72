package core

import (
	"context"
	"errors"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

type sendFunc func()

func (sendFunc) Stands() error                  { return nil }
func (f sendFunc) Send(*pb.WatchResponse) error { f(); return nil }

func TestSender_ResumesAfterASendThatOutlastsTheWatch(t *testing.T) {
	for takes, want := range map[time.Duration]uint64{stopGrace / 2: 8, 2 * stopGrace: 7} {
		bubble.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			s := newSender(ctx, sendFunc(func() { stop(); time.Sleep(takes) }), time.Minute, 7)
			if err := s.send(&pb.WatchResponse{Revision: 7}); !errors.Is(err, context.Canceled) {
				t.Errorf("a send of %s: %v", takes, err)
			}
			if s.resume != want {
				t.Errorf("a send of %s: resume from %d, want %d", takes, s.resume, want)
			}
			s.close()
			if err := <-s.done; err != nil { // waits for a late send
				t.Error(err)
			}
		})
	}
}
