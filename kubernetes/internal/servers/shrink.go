package servers

import (
	"context"
	"errors"
	"io"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"supercluster/region/roster"
)

// sizes has the desired number of pods of each StatefulSet.
type sizes map[string]int

func (s *supervisor) sizes(ctx context.Context) (sizes, error) {
	voters, err := s.api.size(ctx, s.release)
	if err != nil {
		return nil, err
	}
	replicas, err := s.api.size(ctx, s.replicaSet())
	return sizes{s.release: voters, s.replicaSet(): replicas}, err
}

// surplus reports whether a member is to leave the region. Scaling below minVoters only stops pods.
func (s *settings) surplus(member string, want sizes) bool {
	set, ordinal := s.place(member)
	return set != "" && want[s.release] >= minVoters && ordinal >= want[set]
}

// removeDeparted removes the surplus members that cannot remove themselves, because they are not running.
func (s *supervisor) removeDeparted(ctx context.Context, members *roster.Roster) error {
	want, err := s.sizes(ctx)
	if err != nil {
		return err
	}
	for _, m := range members.Current() {
		if m.Leaving || !s.surplus(m.Name, want) || s.probe(ctx, s.pod) != ready {
			continue
		}
		pod, missing := s.api.pods.Get(ctx, m.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(missing) || missing == nil && pod.DeletionTimestamp != nil && s.probe(ctx, m.Name) != ready {
			err = errors.Join(err, s.remove(ctx, m.Name))
		}
	}
	return err
}

// remove starts the removal of a member. The region rejects it if the other voters have no majority.
func (s *supervisor) remove(ctx context.Context, member string) error {
	return s.cli(ctx, "", io.Discard, "members", "remove", member, "--wait", "0")
}
