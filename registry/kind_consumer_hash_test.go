package registry

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestConsumer_HashLengths(t *testing.T) {
	for extra := -1; extra <= 1; extra++ {
		for _, m := range []*pb.Consumer{
			{Name: "ann", PasswordHash: "$2b$10$" + strings.Repeat("a", 53+extra)},
			{Name: "ann", Keys: []*pb.ConsumerKey{{Name: "k", Hash: "sha256:" + strings.Repeat("a", 64+extra)}}},
		} {
			if err := normalConsumer(m); (err == nil) != (extra == 0) {
				t.Errorf("%v: got %v", m, err)
			}
		}
	}
}
