//go:build full

package builtin

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

func TestDeadBackends_OneOfManyIsEnough(t *testing.T) {
	r := newRig(t)
	docs := []string{route("all", "/", "web"), backendAt("web", r.handling(func(http.ResponseWriter, *http.Request) {}), "")}
	ports, err := procs.FreePorts(20)
	r.Must(err)
	for _, port := range ports {
		docs = append(docs, backendAt("web", port, ""))
	}
	r.Write("lb.yaml", docs...)
	r.proxy("-f lb.yaml")
	for n := range 50 {
		if got := r.get("/"); !strings.HasPrefix(got, "200") {
			t.Fatalf("request %d: got %s", n, got)
		}
	}
}

func TestDeadBackends_AHungOneIsReported(t *testing.T) {
	r := newRig(t)
	port := r.freePort()
	admin := fmt.Sprint("127.0.0.1:", port)
	hung := r.handling(func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() })
	r.Write("lb.yaml", route("all", "/hung", "web"), backendAt("web", hung, ""),
		fmt.Sprintf("{kind: route, name: status, hosts: ['*'], to: ['%s'], rewrite: {prefix: /status}}", admin))
	p := r.proxy("-f lb.yaml --admin " + admin)
	for range 2 {
		if res, err := (&http.Client{Timeout: 2 * time.Second}).Get("http://" + r.address + "/hung"); err == nil {
			_ = res.Body.Close()
			t.Fatalf("got status %d", res.StatusCode)
		}
	}
	r.matches(r.adminText(r.address, "/", "application/json"), `"service":"web",[^}]*"stalled"`)
	r.matches(p.Output, `a backend does not respond" service=web`)
}
