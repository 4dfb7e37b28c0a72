package client_test

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

// The server of the fixture has no mesh, and would store the instance.
func TestRegister_ServerWithoutMesh(t *testing.T) {
	f := setup(t, func(*client.Config) {})
	for _, in := range []*pb.Instance{{Service: "web", Id: "a", SidecarPort: 21000}, {Service: "web", Id: "a", Proxyless: true}} {
		if _, err := f.client.Register(t.Context(), in); !fault.Is(err, fault.Unsupported) {
			t.Errorf("registering %v: %v", in, err)
		}
	}
	if _, ok := f.Registry.Instances.Load("a"); ok {
		t.Error("the instance was registered")
	}
}
