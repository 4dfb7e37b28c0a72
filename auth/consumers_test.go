package auth

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestUpdate_OutdatedNamespaces(t *testing.T) {
	var s Server
	for _, step := range []struct{ what, covers, sent, want string }{
		{"a new follower takes the list", "t/a t/b", "a/ a/1 b/1", "a/1 b/1"},
		{"only a marked namespace is kept", "t/a t/b", "a/ a/2 b/2", "a/1 b/2"},
		{"a change applies", "", "a/3", "a/1 a/3 b/2"},
		{"a new namespace is taken", "t/a t/c", "a/ c/ a/2 c/1", "a/1 a/3 c/1"},
		{"the region has healed", "t/a", "a/2", "a/2"},
	} {
		sent := strings.Fields(step.sent)
		for n, path := range sent {
			c := &pb.Consumer{Tenant: "t"}
			if c.Namespace, c.Name, _ = strings.Cut(path, "/"); c.GetName() != "" {
				c.Keys = []*pb.ConsumerKey{{Hash: path}}
			}
			s.UpdateWithin(&pb.FollowProxyConsumersResponse{
				Namespaces: strings.Fields(step.covers),
				Update:     &pb.FollowConsumersResponse{Replace: n == 0 && step.covers != "", Consumers: []*pb.Consumer{c}, More: n < len(sent)-1},
			})
		}
		var got []string
		for _, c := range s.Snapshot().GetUpdate().GetConsumers() {
			got = append(got, c.GetNamespace()+"/"+c.GetName())
		}
		if slices.Sort(got); strings.Join(got, " ") != step.want {
			t.Errorf("%s: %v, want %s", step.what, got, step.want)
		}
	}
}
