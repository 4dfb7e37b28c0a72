package testxds

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func (m Mesh) ForgetIntentions() {
	var names []string
	for i := range m.r.View().Intentions(registry.NamespaceOf("", "")) {
		names = append(names, i.Message.GetName())
	}
	for _, name := range names {
		op, err := registry.DeleteResourceOp(m.r.View(), registry.RefTo(record.KindIntention, "", "", name), 0, registry.Write{})
		m.r.Write(m.t, op, err)
	}
}

// Mesh writes the policies of a mesh, and probes its sidecars.
type Mesh struct {
	t testing.TB
	r *Registry
}

// NewMesh returns the mesh of a registry.
func NewMesh(t testing.TB, r *Registry) Mesh { return Mesh{t, r} }

func WithSidecarPort(port int) func(*pb.Instance) {
	return func(in *pb.Instance) { in.SidecarPort = uint32(port) }
}

// AwaitSidecar waits until a sidecar port shows a certificate. It completes no handshake, so the
// application and the sidecar's counters see no call.
func (m Mesh) AwaitSidecar(address string, k registry.ServiceKey) {
	m.t.Helper()
	wait.For(m.t, Patience, "the sidecar at "+address+" accepts TLS", func() bool {
		shown := false
		config := &tls.Config{ServerName: ir.ServerName(k, ""), InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
			shown = true
			return net.ErrClosed
		}}
		if conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", address, config); err == nil {
			conn.Close()
		}
		return shown
	})
}

// SetMode writes the mesh policy of a service in the default namespace.
func (m Mesh) SetMode(service string, mode pb.MutualTLS) {
	m.t.Helper()
	m.r.Policy(m.t, &pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Name: service, Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: service}, Mtls: mode,
	}}})
}

// Intend writes an intention.
func (m Mesh) Intend(name, source, destination string, action pb.IntentionAction, rules ...*pb.HTTPRule) {
	m.t.Helper()
	m.r.Policy(m.t, &pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
		Name: name, Source: source, Destination: destination, Action: action, Http: rules,
	}}})
}
