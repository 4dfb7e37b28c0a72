package replica

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

func TestDelivery(t *testing.T) {
	const unknown, behind = -1, "may not have received version 2"
	noLink := fault.New(fault.Unavailable, "no link")
	now := time.Now()
	current := &pb.SecretVersion{Version: 2, Created: timestamppb.New(now.Add(-time.Minute))}
	removed, excluded := destination{obstacle: "removed", removed: true}, destination{obstacle: "no channel"}
	for name, c := range map[string]struct {
		to            destination
		sent          uint64
		age           time.Duration
		failure, want string
		outdated      bool
		unanswered    error
		waiting       []uint64
		last          answer
	}{
		"in step":                         {sent: 2},
		"unreachable after delivery":      {sent: 2, age: 30 * time.Second, unanswered: noLink},
		"unreachable since the write":     {sent: 2, age: time.Minute - time.Millisecond, want: behind},
		"never heard":                     {sent: 2, age: unknown, want: behind},
		"not sent yet":                    {sent: 1, want: behind},
		"removed peer":                    {to: removed, sent: 2, want: "is no longer a peer"},
		"removed peer without a copy":     {to: removed, age: unknown},
		"failed send":                     {sent: 1, failure: "any text", want: "has a copy, but any text"},
		"failed first send":               {failure: "any text"},
		"excluded":                        {to: excluded, sent: 1, failure: "no channel"},
		"excluded while unreachable":      {to: excluded, sent: 1, failure: "no channel", age: time.Hour, want: behind},
		"sent but not stored":             {sent: 2, outdated: true, want: "has not stored version 2"},
		"no response":                     {sent: 2, unanswered: fault.New(fault.OutcomeUnknown, "timeout"), want: behind},
		"rejected call":                   {sent: 2, unanswered: fault.New(fault.Unsupported, "call 13"), want: behind},
		"behind a relay":                  {sent: 2, unanswered: noLink, waiting: []uint64{1}},
		"lost while it was outdated":      {sent: 2, age: 30 * time.Second, unanswered: noLink, waiting: []uint64{1}, want: behind},
		"lost just after it was outdated": {sent: 2, unanswered: noLink, last: answer{outdated: true}, want: behind},
		"current after it was outdated":   {sent: 2, last: answer{outdated: true}},
		"lost after it confirmed":         {sent: 2, age: 30 * time.Second, unanswered: noLink, waiting: []uint64{1}, last: answer{confirmed: current.GetCreated()}},
		"confirmed another version":       {sent: 2, outdated: true, last: answer{confirmed: timestamppb.New(now.Add(-time.Hour))}, want: "has not stored"},
	} {
		s := &sending{
			Runner: &Runner{cfg: Config{
				Age: func([16]byte) (time.Duration, bool) { return c.age, c.age != unknown },
				AskOutdated: func(_ context.Context, _ [16]byte, _ uint32, m *pb.Secret) (bool, error) {
					if c.to.obstacle != "" && m.GetStatus().GetVersions()[0].GetCreated() != nil {
						t.Errorf("%s: the region learns of a version", name)
					}
					return c.outdated, c.unanswered
				},
			}},
			destinations: []destination{c.to},
			secret:       &registry.SecretView{},
		}
		s.secret.Message = &pb.Secret{Status: &pb.SecretStatus{Replicas: []*pb.SecretReplicaStatus{{Region: "dc2", Version: c.sent, Error: c.failure}}}}
		s.answers.set(s.id, c.to.id, c.last)
		s.secret.Message.Status.Rotation = &pb.SecretRotationStatus{WaitingVersions: c.waiting}
		if err := cmp.Or(s.checkSendable(), s.checkDelivered(t.Context(), current, now)); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
