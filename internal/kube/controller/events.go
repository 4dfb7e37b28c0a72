package controller

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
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
	object          types.UID
	reason, message string
}

// report sends an event for each problem that is new, or whose event would soon expire.
func (p *pass) report() {
	current := map[problemKey]time.Time{}
	for _, problem := range p.plan.Problems {
		key := problemKey{problem.Object.GetUID(), problem.Reason, problem.Message}
		if _, repeated := current[key]; repeated {
			continue
		}
		problems.WithLabelValues(key.reason).Inc()
		if current[key] = p.reported[key]; p.now().Sub(current[key]) >= repeatInterval {
			current[key] = p.now()
			note := strings.ToValidUTF8(key.message[:min(len(key.message), maxNote)], "")
			p.recorder.Eventf(problem.Object, nil, corev1.EventTypeWarning, key.reason, "Register", "%s", note)
		}
	}
	for key := range p.reported {
		problems.WithLabelValues(key.reason).Dec()
	}
	p.reported = current
}
