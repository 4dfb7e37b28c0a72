package controller

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// policyState is what a policySource returns.
type policyState struct {
	all       []gatewayapi.Policy
	err       error
	unwritten map[string]bool
}

type policySource struct {
	mu sync.Mutex
	policyState
	next chan struct{}
	wake func()
}

func (f *gatewayFixture) usePolicies(state policyState) *policySource {
	s := &policySource{policyState: state, next: make(chan struct{})}
	f.policies = s
	return s
}

func (s *policySource) set(state policyState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.next)
	s.policyState, s.next = state, make(chan struct{})
	s.wake()
}

func (s *policySource) Policies() ([]gatewayapi.Policy, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all, s.err
}

func (s *policySource) Unwritten() (map[string]bool, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unwritten, s.next
}

func (s *policySource) OnChange(wake func()) { s.wake = wake }

func (s *policySource) SetStatuses(map[gatewayapi.Reference]*gatewayapi.Status) {}

func testUnlistedPolicies(f *gatewayFixture) {
	source := f.usePolicies(policyState{err: errors.New("cannot list wafpolicies")})
	f.installCRDs("v1.6.3")
	f.gateway("shop")
	f.start()
	f.eventually("true", func() string {
		return fmt.Sprint(strings.Contains(f.allEvents(), "SyncFailed No change is applied to any gateway or route: cannot list wafpolicies"))
	})
	source.set(policyState{})
	f.expectDocuments("gateway", "shop", 1)
}

func testUnwrittenPolicy(f *gatewayFixture) {
	source := f.usePolicies(policyState{})
	f.serve()
	var exposed atomic.Bool
	f.reject(func(request any) error {
		exposed.CompareAndSwap(false, mentions(request, "b.test"))
		return nil
	})
	source.set(policyState{unwritten: map[string]bool{"shop": true}})
	f.route("shop", "b")
	f.gateway("blog")
	f.route("blog", "c")
	f.expectDocuments("route", "blog", 1)
	if exposed.Load() {
		f.t.Error("the route was written before the policy of its Service")
	}
	source.set(policyState{})
	f.expectDocuments("route", "shop", 2)
}

func testConsumers(f *gatewayFixture) {
	source := f.usePolicies(policyState{})
	f.serve()
	// granted lists what the proxies may do beyond the role proxy.
	granted := func() string {
		var all []string
		for _, r := range []*pb.CheckAccessRequest{
			{Namespace: "shop", Verb: "discover", Kind: "consumer"},
			{Namespace: "default", Verb: "discover", Kind: "consumer"},
			{Namespace: "shop", Verb: "put", Kind: "instance", Name: "auth/a"},
		} {
			r.Tenant = f.Tenant
			r.Subjects = []*pb.Subject{{Type: &pb.Subject_Kubernetes{Kubernetes: &pb.KubernetesSubject{Cluster: f.Tenant, Account: edgeFleet}}}}
			response, err := f.region.rbac.CheckAccess(f.t.Context(), r)
			if f.check(err); response.GetAllowed() {
				all = append(all, r.GetNamespace()+"/"+r.GetKind())
			}
		}
		return strings.Join(all, " ")
	}
	f.eventually("", granted)
	source.set(policyState{all: []gatewayapi.Policy{{
		Reference: policyName, Target: gatewayapi.Reference{Group: gatewayGroup, Kind: "HTTPRoute", Namespace: "shop", Name: "a"},
		Message: &pb.Access{ApiKey: &pb.ApiKey{}},
	}}})
	f.eventually("shop/consumer", granted)
	source.set(policyState{})
	f.eventually("", granted)
}
