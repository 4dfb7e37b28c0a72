package controller

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"supercluster/kubernetes/internal/catalog"
)

// The reasons of events, in addition to those of package catalog.
const (
	notOwned   = "NotOwned"
	syncFailed = "SyncFailed"
)

const (
	// repeatInterval is half of the time for which Kubernetes keeps an event.
	repeatInterval = 30 * time.Minute
	// maxNote is the API's limit for the text of an event.
	maxNote = 1024
)

type problemKey struct {
	object                types.UID
	name, reason, message string
}

// reported has the time of the last event for each current problem.
type reported map[problemKey]time.Time

func (p *pass) report() { p.reported = p.reportProblems(p.reported, "Register", p.plan.Problems) }

// reportProblems sends an event for each problem that is new, or whose event would soon expire.
func (r *reconciler) reportProblems(before reported, action string, all []catalog.Problem) reported {
	current := reported{}
	for _, problem := range all {
		key := problemKey{problem.Object.GetUID(), problem.Object.GetName(), problem.Reason, problem.Message}
		if _, repeated := current[key]; repeated {
			continue
		}
		problems.WithLabelValues(key.reason).Inc()
		if current[key] = before[key]; r.now().Sub(current[key]) >= repeatInterval {
			current[key] = r.now()
			note := strings.ToValidUTF8(key.message[:min(len(key.message), maxNote)], "")
			r.recorder.Eventf(problem.Object, nil, corev1.EventTypeWarning, key.reason, action, "%s", note)
		}
	}
	for key := range before {
		problems.WithLabelValues(key.reason).Dec()
	}
	return current
}
