package node

import (
	"context"
	"testing"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/bubble"
)

func TestDiskProbe_WritesToTheLogOnlyWhenSlow(t *testing.T) {
	for _, c := range []struct {
		needed bool
		takes  time.Duration
		want   int
	}{{true, time.Millisecond, 0}, {true, time.Minute, 1}, {false, time.Minute, 0}} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			writes := 0
			err := diskProbe{
				needed:   func() bool { return c.needed },
				syncFile: func() error { lifecycle.Sleep(ctx, c.takes); return nil },
				writeLog: func(context.Context) error { writes++; return nil },
			}.run(ctx)
			if err != nil || writes != c.want {
				t.Errorf("%+v: %d writes, error %v", c, writes, err)
			}
		})
	}
}
