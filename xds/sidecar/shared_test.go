package sidecar

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
)

// sharing returns the policy of a sidecar that runs as db, and also serves db-rw on port 1 and metrics on port 2.
func (w *guardWorld) sharing() intention.Policy {
	v := w.region.View()
	own, _ := v.Instance(registry.ServiceOf("", "", "db-rw").Instance("pod"))
	return intention.ForSidecar(v, w.trust, w.policy(), registry.BorrowersOf(v, own))
}

func TestShared_ObeysAllDenies(t *testing.T) {
	random := rand.New(rand.NewPCG(9, 5))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	callers := []string{""}
	for _, name := range []string{"default/web", "default/api", "prod/web", "prod/api", "other/api"} {
		callers = append(callers, spiffe("d1/default/"+name))
	}
	w := newGuardWorld(t)
	for n, service := range []string{"db-rw", "metrics"} {
		key := guardKey(1, record.KindInstance, registry.InstanceName(service, "pod"))
		key.Scope = record.ScopeRegion
		w.put(key, 0, w.encode(&pb.Instance{
			Service: service, Id: "pod", Address: "192.0.2.1", Port: uint32(n + 1), SidecarPort: 9, Identity: "db",
		}))
	}
	for round := range 600 {
		before, action := w.sharing(), pb.IntentionAction(1+random.IntN(3))
		if round%7 == 0 {
			w.mesh("m", 0, action)
		} else {
			w.put(guardKey(1, record.KindIntention, fmt.Sprint("i", random.IntN(6))), 0, w.encode(&pb.Intention{
				Source: pick("*", "web", "default/*", "prod/*", "prod/web"), Destination: pick("db", "db-rw", "metrics"), Action: action,
			}))
		}
		now, loses := w.sharing(), false
		for port, services := range map[uint16][]string{1: {"db", "db-rw"}, 2: {"db", "metrics"}, 3: {"db"}} {
			p := now.OnPort(port)
			for _, id := range callers {
				var named []bool
				for _, service := range services {
					if d := intention.For(w.region.View(), w.trust, registry.ServiceOf("", "", service)).Decide(id, nil); d.Rule != nil {
						named = append(named, d.Allowed)
					}
				}
				want := !slices.Contains(named, false) && (len(named) > 0 || w.policy().DefaultAction != intention.Deny)
				rejectedBy := rbacCall{names: []string{id}}.first(denied(p, p.Effective()))
				if got := p.Decide(id, nil).Allowed; got != want || (rejectedBy == "") != want {
					t.Fatalf("round %d, port %d, caller %q: allowed %v, rejected by %q, want %v", round, port, id, got, rejectedBy, want)
				}
				loses = loses || !want && before.OnPort(port).Decide(id, nil).Allowed
			}
		}
		if now.Narrows(before) != loses {
			t.Fatalf("round %d: a caller loses access: %v, but Narrows disagrees", round, loses)
		}
	}
}

func TestShared_DeselectedIdentity(t *testing.T) {
	w := newGuardWorld(t)
	for n, pair := range [][2]string{{"web", "db"}, {"api", "db-rw"}} {
		w.put(guardKey(1, record.KindIntention, fmt.Sprint("i", n)), 0, w.encode(&pb.Intention{
			Source: pair[0], Destination: pair[1], Action: intention.Deny,
		}))
	}
	key := guardKey(1, record.KindInstance, registry.InstanceName("db-rw", "pod"))
	key.Scope = record.ScopeRegion
	for _, mark := range []string{"", "db", "other"} {
		w.put(key, 0, w.encode(&pb.Instance{
			Service: "db-rw", Id: "pod", Address: "192.0.2.1", Port: 1, SidecarPort: 9, Identity: "db",
			Metadata: map[string]string{registry.DeselectedMetadata: mark},
		}))
		allowed := func(caller string, port uint16) bool {
			return w.sharing().OnPort(port).Decide(spiffe("d1/default/default/"+caller), nil).Allowed
		}
		if allowed("web", 1) != (mark == "db") || allowed("web", 2) || allowed("api", 1) {
			t.Errorf("mark %q: web on the shared port %v and on another %v, api %v", mark, allowed("web", 1), allowed("web", 2), allowed("api", 1))
		}
	}
}

// share registers a pod that runs as db with its port 1, and in db-rw with its port 2.
func (w *guardWorld) share(marks map[string]string) {
	for _, in := range []*pb.Instance{{Service: "db", Port: 1}, {Service: "db-rw", Port: 2, Identity: "db", Metadata: marks}} {
		key := guardKey(1, record.KindInstance, registry.InstanceName(in.GetService(), "pod"))
		key.Scope, in.Id, in.Address, in.SidecarPort = record.ScopeRegion, "pod", "192.0.2.1", 9
		w.put(key, 0, w.encode(in))
	}
}

func TestShared_SettingsOfABorrowedName(t *testing.T) {
	modes := map[bool]pb.MutualTLS{true: pb.MutualTLS_MUTUAL_TLS_STRICT, false: pb.MutualTLS_MUTUAL_TLS_PERMISSIVE}
	actions := map[bool]pb.IntentionAction{true: intention.Deny, false: intention.Allow}
	for _, mark := range []string{intention.StandInMetadata, registry.DeselectedMetadata, registry.ControllerMetadata} {
		for _, closed := range []bool{true, false} {
			w := newGuardWorld(t).mesh("tenant", modes[!closed], actions[!closed])
			w.put(guardKey(1, record.KindMesh, "db"), 0, w.encode(&pb.MeshPolicy{
				Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "db"}, Mtls: modes[closed], DefaultAction: actions[closed],
			}))
			w.share(map[string]string{mark: "db"})
			// The settings of a pod's own identity cover all its ports.
			for port, want := range map[uint16]bool{1: closed, 2: closed == (mark == registry.ControllerMetadata)} {
				if p := w.sharing().OnPort(port); p.Strict != want || p.DefaultAction != actions[want] {
					t.Errorf("%s, db closed %v: port %d is strict %v with the default %v", mark, closed, port, p.Strict, p.DefaultAction)
				}
			}
		}
	}
}

func TestShared_HTTPRulesSpareTheTCPPortOfAnotherService(t *testing.T) {
	w := newGuardWorld(t).intend("admin", "*", intention.Deny, &pb.HTTPRule{Prefix: "/admin"}).intend("web", "web", intention.Deny)
	w.share(map[string]string{registry.ControllerMetadata: "dc1/kubernetes"})
	for _, protocol := range []pb.Protocol{pb.Protocol_PROTOCOL_HTTP, pb.Protocol_PROTOCOL_TCP} {
		w.put(guardKey(1, record.KindService, "db-rw"), 0, w.encode(&pb.Service{Protocol: protocol}))
		allowed := func(caller string, port uint16) bool {
			return w.sharing().OnPort(port).ForConnections().Decide(spiffe("d1/default/default/"+caller), nil).Allowed
		}
		if allowed("api", 2) != (protocol == pb.Protocol_PROTOCOL_TCP) || allowed("api", 1) || allowed("web", 2) {
			t.Errorf("%v: api on the other port %v and on that of db %v, web %v", protocol, allowed("api", 2), allowed("api", 1), allowed("web", 2))
		}
	}
}
