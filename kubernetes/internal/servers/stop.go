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

	"supercluster/internal/base/retry"
	"supercluster/region/roster"
)

const (
	// drainTime is how long a server keeps serving while Kubernetes removes it from the Services.
	drainTime = 5 * time.Second
	// leaderlessTime is how long a server must be unready to show that it is not part of a majority.
	leaderlessTime = 20 * time.Second
	// apiAttempts is how many failed calls of the Kubernetes API still count as temporary.
	apiAttempts = 10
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
	case apierrors.IsNotFound(err):
		return nil // it was deleted by force
	case err != nil:
		return s.mayStopWithoutAPI(ctx, err)
	case self.DeletionTimestamp == nil, time.Until(self.DeletionTimestamp.Time) < exitMargin:
		return nil // kubelet is about to kill the container anyway
	}
	s.apiFailures, s.apiDenials = 0, 0
	if ns, err := s.api.namespaces.Get(ctx, s.namespace, metav1.GetOptions{}); err == nil && ns.DeletionTimestamp != nil {
		return nil // Kubernetes deletes the pods of a namespace before its StatefulSets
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

// mayStopWithoutAPI decides after a failed call of the Kubernetes API. Lasting denials mean that the release was
// uninstalled. Otherwise, all voters must be ready, and the pods take turns by their ordinals.
func (s *supervisor) mayStopWithoutAPI(ctx context.Context, failure error) error {
	if s.apiFailures++; apierrors.IsUnauthorized(failure) || apierrors.IsForbidden(failure) {
		s.apiDenials++
	} else {
		s.apiDenials = 0 // an API server that keeps restarting denies a few calls each time
	}
	if s.apiDenials > apiAttempts {
		return nil
	}
	id, err := s.volume.identity()
	if _, ordinal := s.place(s.pod); id == nil || s.apiFailures <= apiAttempts*(ordinal+1) {
		return errors.Join(failure, err)
	}
	voters := id.Roster.Voters()
	if len(voters) < minVoters || slices.ContainsFunc(voters, func(m roster.Member) bool { return s.probe(ctx, m.Name) != ready }) {
		return failure
	}
	return nil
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
