package core

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
)

// seenFrom100 knows the revision of a home from revision 100 of this region on.
type seenFrom100 struct {
	embeddedHomes
	there uint64
}

func (s seenFrom100) Seen(_ [16]byte, here uint64) uint64 {
	if here < 100 {
		return 0
	}
	return s.there
}

func TestExactlyOnce_OldRequestStaysOld(t *testing.T) {
	for _, c := range []struct{ there, seen, want uint64 }{
		{7, 0, 7}, {7, 100, 7}, {7, 99, SeenLongAgo}, {7, SeenLongAgo, SeenLongAgo}, {0, SeenLongAgo, SeenLongAgo}, {0, 0, 0}, {0, 100, 0},
	} {
		f, o := &Forwards{cfg: Config{Homes: seenFrom100{there: c.there}}}, &pb.WriteOptions{RequestId: "id", SeenRevision: c.seen}
		if f.exactlyOnce(&o, federation.Home{}); o.GetSeenRevision() != c.want {
			t.Errorf("%+v: got %d", c, o.GetSeenRevision())
		}
	}
}

// embeddedHomes keeps the embedded field from hiding the method Homes.
type embeddedHomes = Homes
