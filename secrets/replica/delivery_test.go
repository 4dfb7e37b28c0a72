package replica

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func TestDelivery(t *testing.T) {
	const unknown, behind = -1, "may not have received version 2"
	now := time.Now()
	current := &pb.SecretVersion{Version: 2, Created: timestamppb.New(now.Add(-time.Minute))}
	removed, excluded := destination{obstacle: "removed", removed: true}, destination{obstacle: "no channel"}
	for name, c := range map[string]struct {
		to            destination
		sent          uint64
		age           time.Duration
		failure, want string
	}{
		"in step":                     {sent: 2},
		"unreachable after delivery":  {sent: 2, age: 30 * time.Second},
		"unreachable since the write": {sent: 2, age: time.Minute - time.Millisecond, want: behind},
		"never heard":                 {sent: 2, age: unknown, want: behind},
		"not sent yet":                {sent: 1, want: behind},
		"removed peer":                {to: removed, sent: 2, want: "is no longer a peer"},
		"removed peer without a copy": {to: removed, age: unknown},
		"failed send":                 {sent: 1, failure: "any text", want: "has a copy, but any text"},
		"failed first send":           {failure: "any text"},
		"excluded":                    {to: excluded, sent: 1, failure: "no channel"},
		"excluded while unreachable":  {to: excluded, sent: 1, failure: "no channel", age: time.Hour, want: behind},
	} {
		s := &sending{
			Runner:       &Runner{cfg: Config{Age: func([16]byte) (time.Duration, bool) { return c.age, c.age != unknown }}},
			destinations: []destination{c.to},
			secret:       &registry.SecretView{},
		}
		s.secret.Message = &pb.Secret{Status: &pb.SecretStatus{Replicas: []*pb.SecretReplicaStatus{{Region: "dc2", Version: c.sent, Error: c.failure}}}}
		if err := cmp.Or(s.checkSendable(), s.checkDelivered(current, now)); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
