package registry

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func TestIdentity_IsValidated(t *testing.T) {
	s := newStore(t)
	s.register(t, &pb.Instance{Service: "db", Id: "pod", Address: "192.0.2.1", Port: 1, SidecarPort: 9})
	for text, want := range map[string]string{
		`id: "pod" sidecar_port: 9 identity: "db"`:     "",
		`id: "other" sidecar_port: 9 identity: "db"`:   "already used",
		`id: "pod" sidecar_port: 9 identity: "web"`:    "already used",
		`id: "pod" sidecar_port: 9 identity: "db-rw"`:  "already used",
		`id: "pod" identity: "db"`:                     "requires `sidecar_port`",
		`id: "pod" sidecar_port: 8 identity: "global"`: "instance.identity",
	} {
		_, _, err := RegisterOp(s.view, testgrpc.FromText(t, &pb.Instance{}, `service: "db-rw" address: "192.0.2.1" port: 1 `+text), Write{})
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestBindingOfPod_IsValidated(t *testing.T) {
	for account, want := range map[string]bool{"shop/web": true, "shop/web/1f-2e": true, "shop/web/": false, "shop/web/1/2": false} {
		text := `binding {name: "b" services: "web" subjects {kubernetes {cluster: "c" account: "` + account + `"}}}`
		_, _, err := PutResourceOp(newStore(t).view, testgrpc.FromText(t, &pb.Resource{}, text), Condition{}, Write{})
		if (err == nil) != want {
			t.Errorf("%s: got %v, want it accepted: %t", account, err, want)
		}
	}
}
