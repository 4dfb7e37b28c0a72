package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// slowViews shows a position that many milliseconds after it is asked to.
type slowViews struct{}

func (slowViews) Wait(_ context.Context, at int) error {
	time.Sleep(time.Duration(at) * time.Millisecond)
	return nil
}

func TestQueue_Schedules(t *testing.T) {
	const ms = time.Millisecond
	// A step takes 10 ms, and those of the key F fail four times. Keys in upper case are urgent. want has the times at which steps start.
	for name, c := range map[string]struct {
		cfg                 Config[rune, int]
		scanned, committed  string
		position, takeLimit int
		want                string
	}{
		"workers":                 {scanned: "ABC", want: "0 0 10"},
		"a change during a step":  {scanned: "A", committed: "A", want: "0 10"},
		"a view that lags":        {committed: "A", position: 30, want: "35"},
		"the limit of a pass":     {scanned: "abc", takeLimit: 1, want: "0 10 20"},
		"urgent keys exceed it":   {scanned: "AB", takeLimit: 1, want: "0 0"},
		"backoff":                 {cfg: Config[rune, int]{MaxBackoff: 400 * ms}, scanned: "F", takeLimit: 1, want: "0 110 320 730 1140"},
		"a pause for each failed": {cfg: Config[rune, int]{PerFailure: ms}, scanned: "F", takeLimit: 1, want: "0 111 222 333 444"},
	} {
		bubble.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var q *Queue[rune, rune, int]
			var starts []string
			began, cfg := time.Now(), c.cfg
			step := func(_ context.Context, key rune) error {
				mu.Lock()
				starts = append(starts, fmt.Sprint(time.Since(began).Milliseconds()))
				fails := key == 'F' && len(starts) <= 4
				mu.Unlock()
				time.Sleep(10 * ms)
				if fails {
					return errors.New("failed")
				}
				return nil
			}
			cfg.Lock, cfg.Views, cfg.Workers, cfg.Period = &mu, slowViews{}, 2, 100*ms
			cfg.Note = func(keys []rune) {
				for _, key := range keys {
					q.Mark(key, key < 'a')
				}
			}
			cfg.Pass = func(ctx context.Context) (bool, error) {
				mu.Lock()
				keys := q.Take(c.takeLimit)
				_, idle := q.Idle()
				mu.Unlock()
				if idle {
					t.Errorf("%s: idle during a pass", name)
				}
				return false, q.Reconcile(ctx, maps.Keys(keys), step)
			}
			q = New[rune](cfg)
			cfg.Note([]rune(c.scanned))
			ended := errors.New("the stream has ended")
			err := q.Run(t.Context(), 0, func(_ context.Context, _ int, _ time.Duration, note func([]rune, int) error) error {
				time.Sleep(5 * ms)
				err := note([]rune(c.committed), c.position)
				time.Sleep(time.Minute)
				return errors.Join(err, ended)
			})
			if got := strings.Join(starts, " "); got != c.want || !errors.Is(err, ended) {
				t.Errorf("%s: steps start at %s, want %s; error %v", name, got, c.want, err)
			}
			if at, idle := q.Idle(); at != c.position || !idle || !q.Settled(func(error) bool { return true }) {
				t.Errorf("%s: not settled at the end: position %d, idle %t", name, at, idle)
			}
		})
	}
}
