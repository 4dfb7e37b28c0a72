package builtin

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const operator = "--cert ops.pem --key ops.key "

// region starts a server with TLS and a route to a backend, and writes edge.token, edge.pem and edge.key for a proxy.
func (r *rig) region() *procs.Region {
	if testing.Short() {
		r.Skip("SKIP: it takes several seconds: run it without -short")
	}
	ca := testca.New()
	testca.Write(r.Path("edge"), ca.Issue(testca.Names("edge.example")))
	testca.Write(r.Path("unlisted"), ca.Issue(testca.Names("unlisted.example")))
	place := procs.Place{CA: ca, Settings: map[string]any{"proxies": []string{"edge.example"}}}
	region, err := r.Group.StartRegionAt(r.Context(), r.binary, 1, place)
	r.Must(err)
	r.Env = append(r.Env, "SUPERCLUSTER_SERVER="+region.Leader, "SUPERCLUSTER_CA=ca.pem")
	r.Write("all.yaml", r.backend("a").as("web"), route("site", "/", "web"),
		"{kind: binding, name: edge, roles: [proxy], subjects: [{token: edge}]}")
	r.run(operator+"apply -f all.yaml", 0)
	r.Write("edge.token", regexp.MustCompile(`sct_\S+`).FindString(r.run(operator+"token create edge", 0)))
	return region
}

func (r *rig) eventually(want string) {
	r.Helper()
	wait.WithBackoff(patience, func() bool { return r.get("/") == want })
	r.expect("/", want)
}

func TestRegion_CommandsSeeTheProxy(t *testing.T) {
	r := newRig(t)
	r.region()
	r.proxy("--engine builtin --cert edge.pem --key edge.key")
	r.eventually("200 a")
	r.run(operator+"proxy status -o json "+r.id, 0, `"client": "builtin"`)
	r.run(operator+"explain route --host shop.example", 0, "site")
	if !wait.WithBackoff(patience, func() bool {
		r.expect("/", "200 a")
		return strings.Contains(r.run(operator+"traffic top --by route --once", 0), "site")
	}) {
		t.Error("`traffic top` does not show the route")
	}
}

func TestRegion_RestartsWithoutServers(t *testing.T) {
	r := newRig(t)
	region := r.region()
	const flags = "--engine builtin --token-file edge.token --data-dir saved"
	p := r.proxy(flags)
	r.eventually("200 a")
	for _, fail := range []func() error{region.Servers[0].Pause, region.Servers[0].Kill} {
		r.Must(fail())
		r.expect("/", "200 a")
		p.Stop()
		r.Exits(p, 0)
		p = r.proxy(flags)
		r.expect("/", "200 a")
	}
	r.Must(region.Restart(0))
	r.Write("next.yaml", respond("next"))
	wait.WithBackoff(patience, func() bool {
		apply := r.start(operator + "apply -f next.yaml")
		<-apply.Ended()
		return apply.Cmd.ProcessState.Success()
	})
	r.eventually("200 next")
	p.Stop()
	files, err := os.ReadDir(r.Path("saved"))
	r.Must(err)
	for _, f := range files {
		data, err := os.ReadFile(r.Path("saved/" + f.Name()))
		r.Must(err)
		if strings.Contains(string(data), "sct_") {
			t.Errorf("%s contains the token", f.Name())
		}
	}
	r.run(operator+"token revoke edge", 0)
	r.run("proxy run "+r.id+" --listen "+r.address+" "+flags, 3)
}
