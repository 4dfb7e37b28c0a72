package servers

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// settleTime is how long a pod must run, or fail to, before that says something about its revision.
const settleTime = 15 * time.Second

// repairRollout deletes the outdated pods that are down. Kubernetes updates pods in a fixed order, and would never reach
// them while this pod waits for them. A pod does this only if it is holding up its own stop, or has the new revision
// and keeps running, so that a broken revision does not spread.
func (s *supervisor) repairRollout(ctx context.Context, stopping bool) {
	if s.isReplica() || !stopping && time.Since(s.started) < settleTime {
		return
	}
	set, err := s.api.sets.Get(ctx, s.release, metav1.GetOptions{})
	if err != nil || set.Status.ObservedGeneration != set.Generation || set.Status.UpdatedReplicas == set.Status.Replicas {
		return // the caller has logged any problem with the API
	}
	var stuck []*corev1.Pod
	updated, anyStarted := false, false
	for _, name := range podNames(s.release, min(int(*set.Spec.Replicas), maxVoters)) {
		pod, err := s.api.pods.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			continue
		}
		switch anyStarted = anyStarted || hasStarted(pod); {
		case pod.Labels[appsv1.StatefulSetRevisionLabel] == set.Status.UpdateRevision:
			updated = updated || name == s.pod
		case isDown(pod):
			stuck = append(stuck, pod)
		}
	}
	if !stopping && !updated {
		return
	}
	for _, pod := range stuck {
		// A running server may be about to complete the majority, so only a proven revision replaces it.
		if serverStatus(pod).State.Running != nil && anyStarted && (!updated || s.probe(ctx, s.pod) != ready) {
			continue
		}
		s.log.Info("updating a pod out of turn, because it is down", "pod", pod.Name)
		s.warn("cannot delete a pod", s.api.pods.Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID))))
	}
}

// isDown reports whether a pod has been pending, crashing or waiting for the region for some time.
func isDown(pod *corev1.Pod) bool {
	since := pod.CreationTimestamp
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			since = c.LastTransitionTime
		}
	}
	return pod.DeletionTimestamp == nil && time.Since(since.Time) > settleTime && !hasStarted(pod)
}

func hasStarted(pod *corev1.Pod) bool {
	started := serverStatus(pod).Started
	return started != nil && *started
}

func serverStatus(pod *corev1.Pod) corev1.ContainerStatus {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == "server" {
			return c
		}
	}
	return corev1.ContainerStatus{}
}
