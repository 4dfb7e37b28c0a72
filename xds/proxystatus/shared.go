package proxystatus

import (
	"context"
	"sync"
)

// sharedRuns runs each probe once at a time, so that callers cannot occupy the workers of the application.
// Unlike singleflight, it keeps nothing for a caller that has left.
type sharedRuns struct{ byKey sync.Map }

type sharedRun struct {
	done    chan struct{}
	problem string
}

// do returns the result of probe, or that of a concurrent call with the same key. It ignores the failure of
// a run that started earlier, because the kubelet may have counted that one already.
func (s *sharedRuns) do(ctx context.Context, key string, probe func() string) string {
	for first := true; ; first = false {
		value, joined := s.byKey.LoadOrStore(key, &sharedRun{done: make(chan struct{})})
		run := value.(*sharedRun)
		if !joined { // the run continues if this caller leaves
			run.problem = probe()
			s.byKey.Delete(key)
			close(run.done)
			return run.problem
		}
		select {
		case <-ctx.Done():
			return "the request was canceled"
		case <-run.done:
			if run.problem == "" || !first {
				return run.problem
			}
		}
	}
}
