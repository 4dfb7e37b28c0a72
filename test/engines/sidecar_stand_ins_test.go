package engines

import (
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/intention"
)

// The pods that run as preview are promoted to the service active.
func TestSidecar_DeniesTheStandInsOfASource(t *testing.T) {
	p := newSharedPod(t, map[string]int{"db": rigApp(t)})
	active, preview := p.caller("active"), p.caller("preview")
	promote := func(mark string) {
		p.r.Register(t, "active", 1, withSidecarPort(2), func(in *pb.Instance) {
			in.Id, in.Identity, in.Metadata = "green", "preview", map[string]string{intention.StandInMetadata: mark}
		})
	}
	p.Intend("namespace", "default/*", "db", intention.Allow)
	p.Intend("active", "active", "db", intention.Deny)
	active.awaitStatus("db", "/", http.StatusForbidden)
	preview.awaitStatus("db", "/", http.StatusOK)
	promote("preview")
	preview.awaitStatus("db", "/", http.StatusForbidden)
	active.awaitStatus("db", "/", http.StatusForbidden)
	promote("") // like a pod with its own account
	preview.awaitStatus("db", "/", http.StatusOK)
	promote("preview")
	preview.awaitStatus("db", "/", http.StatusForbidden)
	p.Intend("preview", "preview", "db", intention.Allow)
	preview.awaitStatus("db", "/", http.StatusOK)
}
