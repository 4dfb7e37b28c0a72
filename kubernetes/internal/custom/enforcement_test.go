package custom

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/test/testutil/wait"
)

// expectEnforced waits until the condition Enforced starts with a text, or is "absent".
func (f *fixture) expectEnforced(kind, name, want string) {
	f.t.Helper()
	f.check(wait.Poll(f.t.Context(), time.Minute, 5*time.Millisecond, func() error {
		in, err := f.in(kind).Get(f.t.Context(), name, metav1.GetOptions{})
		f.check(err)
		var o object
		o.observe(in)
		got := "absent"
		if c := meta.FindStatusCondition(o.status.Conditions, enforced); c != nil {
			got = fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message)
		}
		if !strings.HasPrefix(got, want) {
			return fmt.Errorf("the condition Enforced of %s is %q, want %q", name, got, want)
		}
		return nil
	}))
}

func testEnforced(f *fixture) {
	f.unguarded.Store("the pod a has no sidecar")
	f.accept("AccessPolicy", "p", forService+internal+"}")
	f.expectEnforced("AccessPolicy", "p", "False NoSidecar: not enforced at the destination, because the pod a has no sidecar")
	f.expect("AccessPolicy", "p", "True Accepted: not enforced")
	f.unguarded.Store("")
	f.expectEnforced("AccessPolicy", "p", "True Enforced")
	f.restartQuietly("AccessPolicy")

	f.accept("AccessPolicy", "record", "{target: {kind: service, name: db}, "+internal+"}")
	f.accept("LimitPolicy", "slow", forService+"rates: [{requests: 1, per: 1s}]}")
	f.expectEnforced("AccessPolicy", "record", "False CallersOnly")
	f.expectEnforced("LimitPolicy", "slow", "False CallersOnly")
	if !f.stored("access", "p").GetAccess().GetAtDestination() || f.stored("access", "record").GetAccess().GetAtDestination() {
		f.t.Error("only a policy for a Service is enforced at the destination")
	}
	f.apply("AccessPolicy", "p", forService+"external: {service: gate, namespace: other}}")
	f.expect("AccessPolicy", "p", "False Invalid: external.namespace")
	f.expectEnforced("AccessPolicy", "p", "absent")
}

func testRenamed(f *fixture) {
	const next = "a.example"
	f.accept("AccessPolicy", "old", forService+internal+"}")
	f.apply("AccessPolicy", next, forService+"allow: [{clients: [192.0.2.0/24]}]}")
	f.expect("AccessPolicy", next, "False Conflicted: the target already has the policy old, which stays in effect until it is deleted [")
	const bothOpen = next + ":Service/web/:false old:Service/web/:false"
	f.expectPolicies(bothOpen)
	f.regionDown.Store(true) // so that only the statuses tell
	f.start(0)
	f.expectPolicies(bothOpen)
	f.regionDown.Store(false)

	f.remove("AccessPolicy", "old")
	f.expect("AccessPolicy", next, "True Accepted")
	if got := f.stored("access", catalog.Label(next)).GetAccess(); got.GetTarget().GetName() != "web" || f.stored("access", "old") != nil {
		f.t.Errorf("the new record is %v", got)
	}
}

func testReadOnly(f *fixture) {
	f.accept("AccessPolicy", "service", forService+internal+"}")
	f.apply("AccessPolicy", "route", "{target: {kind: Ingress, name: web}, "+internal+"}")
	f.apply("FaultPolicy", "unused", "{target: {kind: Ingress, name: web}, status: 500, duration: 1m}")
	f.stop()
	f.check(f.cluster.Resource(definitions).Delete(f.t.Context(), f.kind("WAFPolicy").Definition(), metav1.DeleteOptions{}))
	writes := f.writes.Load()
	f.ReadOnly = true
	f.start(1)
	f.expectPolicies("route:Ingress/web/:false service:Service/web/:false")
	f.remove("AccessPolicy", "service")
	f.expectPolicies("route:Ingress/web/:false")
	f.stop()
	if f.writes.Load() != writes || f.stored("access", "service") == nil {
		f.t.Error("the controller has changed a record or a status")
	}
}
