package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// startFederation returns the controllers of dc1 and dc2. The home of their namespace is dc1.
func startFederation(t *testing.T) (all [2]*fixture) {
	offset, err := procs.FreeDevOffset(len(all))
	if err != nil {
		t.Fatal(err)
	}
	dev, err := procs.GroupFor(t).Start("dev", need.Server(t), "dev", "--regions=2", fmt.Sprint("--port-offset=", offset))
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, 2*time.Minute, "the regions", func() bool { return strings.Contains(dev.Output(), "ready in") })
	for i := range all {
		conn, err := client.New(client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", 8502+offset+10*i)}})
		f := newFixture(t, conn, "default")
		f.check(err)
		t.Cleanup(func() { _ = conn.Close() })
		f.settings.region, all[i] = fmt.Sprint("dc", i+1), f
		f.expect()
		f.put(&pb.Resource{Value: &pb.Resource_Placement{Placement: &pb.Placement{Tenant: "default", Namespace: "shop", Home: "dc1"}}})
	}
	return all
}

func TestController_SharedDefinition(t *testing.T) {
	both := startFederation(t)
	home, owner := both[0], both[1]
	account, service, pod := owner.web()
	home.web()

	service.Spec.Ports[0].AppProtocol = new("grpc")
	owner.check(owner.live.Update(t.Context(), service))
	owner.expect(webBinding, "service web GRPC", webFrontend, webInstance)
	home.expect(webBinding, "service web GRPC", webFrontend, webInstance)
	home.expectEvent(notOwned)

	wait.For(t, time.Minute, "the other region's instance", func() bool {
		response, _ := owner.region.registry.GetService(t.Context(), &pb.GetServiceRequest{Namespace: "shop", Name: "web"})
		return len(response.GetInstances()) == 2
	})
	owner.remove(account, service, pod)
	owner.expect("service web GRPC")
	home.expect(webBinding, "service web GRPC", webFrontend, webInstance)
}
