package engines

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// The Host header names a service of another namespace for as long as an intention names the caller's.
func TestSidecar_CallsAnotherNamespaceByHost(t *testing.T) {
	envoyBinary(t)
	m := newMeshRig(t)
	m.r.AddNamespace(t, 1, "back", 7)
	m.serve("db", rigApp(t), func(in *pb.Instance) { in.Namespace = "back" })
	m.r.Register(t, "db", runBackend(t, "own").Port)
	web := m.caller("web")
	web.awaitStatus("db", "/", http.StatusOK)
	web.awaitStatus("db.back", "/", http.StatusNotFound)

	intend := func(action pb.IntentionAction) {
		m.r.Policy(t, &pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
			Namespace: "back", Name: "web", Source: "default/web", Destination: "db", Action: action,
		}}})
	}
	intend(pb.IntentionAction_INTENTION_ACTION_ALLOW)
	for _, host := range []string{"db.back", "db.back:8080"} {
		if got := web.awaitStatus(host, "/", http.StatusOK); !strings.Contains(got, "/ns/default/service/web") {
			t.Errorf("%s: the application saw the caller %q", host, got)
		}
	}
	if got := web.awaitStatus("db", "/", http.StatusOK); !strings.Contains(got, "own") {
		t.Errorf("the service of the own namespace answered %q", got)
	}

	for n, target := range []*pb.Target{{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, {Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "db"}} {
		open := []string{"/a", "/b"}[n:]
		m.r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
			Namespace: "back", Name: fmt.Sprint("p", n), Target: target, Allow: []*pb.AccessRule{{Paths: open}},
		}}})
		web.awaitStatus("db.back", []string{"/", "/a"}[n], http.StatusForbidden)
		web.awaitStatus("db.back", "/b", http.StatusOK)
	}

	intend(pb.IntentionAction_INTENTION_ACTION_DENY)
	web.awaitStatus("db.back", "/b", http.StatusForbidden)
	op, err := registry.DeleteResourceOp(m.r.View(), registry.RefTo(record.KindIntention, "", "back", "web"), 0, registry.Write{})
	m.r.Write(t, op, err)
	web.awaitStatus("db.back", "/b", http.StatusNotFound)
}
