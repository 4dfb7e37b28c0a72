package replica

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"go.opentelemetry.io/otel/metric/noop"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestLacksKey(t *testing.T) {
	self, _ := testRegion(t, 2)
	sealed, err := origin{name: "db"}.seal(&pb.StoredSecretReplica{}, 1, &pb.SecretValue{}, []recipient{self})
	if err != nil {
		t.Fatal(err)
	}
	own, other := bytes.Repeat([]byte{2}, 32), bytes.Repeat([]byte{3}, 32)
	for name, c := range map[string]struct {
		current []byte
		former  [][]byte
		err     error
		want    bool
	}{
		"the current key":   {current: own},
		"a former key":      {current: other, former: [][]byte{own}},
		"a lost key":        {current: other, want: true},
		"an unreadable key": {err: errors.New("sealed"), want: true},
	} {
		r, err := New(Config{
			Self: self.id, Meter: noop.Meter{},
			RegionKey:     func(context.Context, string) ([]byte, error) { return c.current, c.err },
			FormerKeys:    func(context.Context, string) ([][]byte, error) { return c.former, nil },
			PublishFormer: func(context.Context, [][]byte) error { return nil },
			Publish:       func(context.Context, []byte) error { return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := r.lacksKey(t.Context(), decode(sealed)); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
