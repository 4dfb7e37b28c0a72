package wait

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

type recorder struct{ failure string }

func (*recorder) Helper()                             {}
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestFor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for needs, want := range map[time.Duration]string{time.Second: "", 2 * time.Second: "timed out after 1s waiting for: a leader"} {
			r, began := &recorder{}, time.Now()
			For(r, time.Second, "a leader", func() bool { return time.Since(began) >= needs })
			if r.failure != want {
				t.Errorf("a condition that needs %v: got %q, want %q", needs, r.failure, want)
			}
		}
	})
}

func TestWithBackoff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, needs := range []time.Duration{0, 40 * time.Millisecond, 5 * time.Second} {
			checks, began := 0, time.Now()
			held := WithBackoff(time.Minute, func() bool { checks++; return time.Since(began) >= needs })
			if late := time.Since(began) - needs; !held || checks > 30 || late > min(needs/2, 250*time.Millisecond) {
				t.Errorf("a condition that needs %v: got %v after %d checks, %v late", needs, held, checks, late)
			}
		}
		if WithBackoff(time.Second, func() bool { return false }) {
			t.Error("a condition that never holds did not time out")
		}
	})
}

func TestPoll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first := errors.New("first attempt")
		for name, c := range map[string]struct {
			later   func(context.Context) error
			want    error
			seconds int
		}{
			"success":      {func(context.Context) error { return nil }, nil, 2},
			"timeout":      {func(context.Context) error { return io.EOF }, io.EOF, 6},
			"stop":         {func(context.Context) error { return Stop(io.EOF) }, io.EOF, 2},
			"cancellation": {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, first, 60},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			began := time.Now()
			err := Poll(ctx, 5*time.Second, 2*time.Second, func() error {
				if time.Since(began) == 0 {
					return first
				}
				return c.later(ctx)
			})
			cancel()
			if took := time.Since(began); !errors.Is(err, c.want) || int(took.Seconds()) != c.seconds {
				t.Errorf("%s: got %v after %v, want %v after %d s", name, err, took, c.want, c.seconds)
			}
		}
	})
}
