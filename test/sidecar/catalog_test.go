package sidecar

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

func (u *user) registerInstance(in *pb.Instance, opts ...client.RegisterOption) *client.Registration {
	u.Helper()
	in.Id, in.Address, in.Port = "one", "127.0.0.1", 80
	r, err := u.client.Register(u.Context(), in, opts...)
	u.Must(err)
	return r
}

func TestAgent_TagsMetadataAndServices(t *testing.T) {
	u := newUser(t)
	u.registerInstance(&pb.Instance{Service: "web", Tags: []string{"public"}, Metadata: map[string]string{"version": "1"}})
	u.Write("in", `<{{range services}}{{.Name}}{{.Tags}}{{range service .Name}} {{.Tags | contains "public"}} `+
		`{{fieldOrDefault "version" "none" .Metadata}};{{end}}{{end}}>`)
	u.start("agent", "--template", "in:out")
	u.await("out", `<web["public"] true 1;>`)
	u.registerInstance(&pb.Instance{Service: "web", Tags: []string{"public"}, Metadata: map[string]string{"version": "2"}})
	u.await("out", `<web["public"] true 2;>`)
	api := u.registerInstance(&pb.Instance{Service: "api"})
	u.await("out", `<api[] false none;web["public"] true 2;>`)
	u.Must(api.Close(t.Context()))
	u.await("out", `<web["public"] true 2;>`)

	// A credential for lookups alone reads neither.
	u.Write("access.yaml", fmt.Sprintf("{kind: role, name: %s, rules: [{verbs: [discover], kinds: [service]}]}\n---\n"+
		"{kind: binding, name: %[1]s, roles: [%[1]s], subjects: [{token: %[1]s}]}", u.namespace))
	u.Must(u.command("sh", "-c", `"$SC" token create "$SUPERCLUSTER_NAMESPACE" > token`).Run())
	u.expect(0, "", "apply", "-f", "access.yaml")
	u.Env = append(u.Env, "SUPERCLUSTER_TOKEN="+strings.TrimSpace(u.Read("token")))
	for text, code := range map[string]int{`{{service "web"}}`: 0, `{{range service "web"}}{{.Metadata.version}}{{end}}`: 3, `{{services}}`: 3} {
		u.Write("limited", text)
		u.expect(code, "", "agent", "--once", "--template", "limited:other")
	}
}

func TestRegister_AnotherProcessEndsTheDrain(t *testing.T) {
	u := newUser(t)
	old := u.registerInstance(&pb.Instance{Service: "web"}, client.TTL(time.Second), client.Drain(time.Hour))
	u.registerInstance(&pb.Instance{Service: "web"}, client.TTL(time.Second))
	u.Must(old.Close(t.Context()))
	u.until("the endpoint", func() bool {
		s, err := u.client.Lookup(t.Context(), "web")
		return err == nil && len(s.Endpoints) == 1
	})
}
