package testxds

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/pem"
	"strings"
	"time"

	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
)

func ResilienceFor(name string, target *pb.Target, requests uint32) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: name, Target: target, Bounds: &pb.Bounds{Requests: &requests}, Balance: &pb.Balance{Hash: &pb.Hash{Header: "x-user"}},
	}}}
}

// ConsumerOf has the key NAME-key and the password NAME-password.
func ConsumerOf(tenant, name, plan string) *pb.Consumer {
	hash, _ := bcrypt.GenerateFromPassword([]byte(name+"-password"), bcrypt.MinCost)
	return &pb.Consumer{
		Tenant: tenant, Namespace: "default", Name: name, Plan: plan, PasswordHash: strings.Replace(string(hash), "$2a$", "$2y$", 1), // as htpasswd has it
		Keys: []*pb.ConsumerKey{{Name: "first", Hash: registry.HashKey(name + "-key")}},
	}
}

func PEMOf(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

func RandomID() (id [16]byte) {
	_, _ = rand.Read(id[:])
	return id
}

func AtSocket(path string) func(*pb.Instance) {
	return func(in *pb.Instance) { in.Address, in.Port = "unix:"+path, 0 }
}

func FaultFor(name string, target *pb.Target, status uint32, until time.Time) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{Name: name, Target: target, Status: status, Until: timestamppb.New(until)}}}
}

func ServiceWeb() *pb.Target { return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"} }

func InNamespace(name string) func(*pb.Instance) {
	return func(in *pb.Instance) { in.Namespace = name }
}

// ReachOf returns a state for the regions with the aliases 2, 3, ..., with increasing cost.
func ReachOf(states ...plan.State) *plan.Reach {
	r := &plan.Reach{}
	for n, s := range states {
		r.Regions = append(r.Regions, plan.RegionReach{ID: [16]byte{byte(n + 2)}, State: s, Cost: time.Duration(n+1) * time.Millisecond})
	}
	return r
}

func Check(err error) {
	if err != nil {
		panic(err)
	}
}

func HTTPSListener(name string, port int, certificates ...*pb.ServedCertificate) *pb.GatewayListener {
	return &pb.GatewayListener{
		Name: name, Port: uint32(port), Address: "127.0.0.1", Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Certificates: certificates,
	}
}

func Hashing(h *pb.Hash) *pb.Resilience { return &pb.Resilience{Balance: &pb.Balance{Hash: h}} }

var Everywhere = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
