package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"supercluster/internal/retry"
	"supercluster/region/roster"
)

const (
	// drainTime is how long a server keeps serving while Kubernetes removes it from the Services.
	drainTime = 5 * time.Second
	// leaderlessTime is how long a server must be unready to show that it is not part of a majority.
	leaderlessTime = 20 * time.Second
	// exitMargin is the end of the grace period that is left for the server to exit.
	exitMargin = 10 * time.Second
)

// awaitStop returns when the server can stop, or ctx ends because it has exited.
func (s *supervisor) awaitStop(ctx context.Context) {
	if s.probe(ctx, s.pod) == closed || !retry.Sleep(ctx, drainTime) {
		return
	}
	for lastReady := time.Now(); ; {
		err := s.mayStop(ctx)
		if err == nil {
			return
		}
		if s.probe(ctx, s.pod) == ready {
			lastReady = time.Now()
		} else if time.Since(lastReady) > leaderlessTime {
			return
		}
		s.warn("waiting to stop the server", err)
		s.repairRollout(ctx, true)
		if !retry.Sleep(ctx, pollEvery) {
			return
		}
	}
}

// mayStop returns the reason why the server must keep running. If it is surplus, mayStop also starts its removal.
func (s *supervisor) mayStop(ctx context.Context) error {
	self, err := s.api.pods.Get(ctx, s.pod, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), apierrors.IsUnauthorized(err), apierrors.IsForbidden(err):
		return nil // the release was uninstalled, or the pod was deleted by force
	case err != nil:
		return err
	case self.DeletionTimestamp == nil, time.Until(self.DeletionTimestamp.Time) < exitMargin:
		return nil // kubelet is about to kill the container anyway
	}
	want, err := s.sizes(ctx)
	if err != nil {
		return err
	}
	if set, ordinal := s.place(s.pod); want[s.release] < minVoters && ordinal >= want[set] {
		return nil // the region is being shut down
	}
	id, err := s.volume.identity()
	if id == nil {
		return err
	}
	s.warn("cannot remove a member", s.removeDeparted(ctx, id.Roster))
	if s.surplus(s.pod, want) {
		return cmp.Or(s.remove(ctx, s.pod), errors.New("it is leaving the region"))
	}
	return s.keepsMajority(ctx, self, id.Roster, want)
}

// keepsMajority returns an error unless a majority of the voters is ready and will outlast this pod.
func (s *supervisor) keepsMajority(ctx context.Context, self *corev1.Pod, members *roster.Roster, want sizes) error {
	voters := members.Voters()
	if !slices.ContainsFunc(voters, func(m roster.Member) bool { return m.Name == s.pod && members.Has(m.Replica) }) {
		return nil
	}
	var staying []string
	for _, m := range voters {
		if set, _ := s.place(m.Name); set == "" || m.Name == s.pod || m.Leaving || !members.Has(m.Replica) || s.surplus(m.Name, want) {
			continue
		}
		if pod, err := s.api.pods.Get(ctx, m.Name, metav1.GetOptions{}); err == nil && stopsAfter(pod, self) {
			staying = append(staying, m.Name)
		}
	}
	if staying = s.serving(ctx, staying); 2*len(staying) <= len(voters) {
		return fmt.Errorf("the region would lose its majority: of %d voters, only %v would remain; see %s", len(voters), staying, guide)
	}
	return nil
}

// stopsAfter orders terminating pods by their deadlines, so that no two of them count on each other.
func stopsAfter(pod, self *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil || cmp.Or(pod.DeletionTimestamp.Compare(self.DeletionTimestamp.Time), cmp.Compare(pod.Name, self.Name)) > 0
}
