package builtin

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
)

func TestAdmin_IsNoBackend(t *testing.T) {
	r := newRig(t)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	admin := fmt.Sprint("127.0.0.1:", ports[0])
	r.Write("lb.yaml", "{kind: service, name: own, protocol: tcp}",
		fmt.Sprintf("{kind: instance, service: own, id: a, address: 127.0.0.1, port: %d}", ports[0]),
		fmt.Sprintf("{kind: gateway, name: edge, proxies: ['*'], listeners: [{name: raw, address: 127.0.0.1, port: %d, protocol: tcp, forward: [{service: own}]}]}", r.port))
	r.proxy("-f lb.yaml --gateway edge --admin " + admin)
	if got := fetch(&http.Transport{DisableKeepAlives: true}, "http://"+admin+"/debug/pprof/"); !strings.HasPrefix(got, "200") {
		t.Fatalf("a local client got %.100s", got)
	}
	if got := r.get("/debug/pprof/"); strings.HasPrefix(got, "200") {
		t.Error("a TCP listener forwarded a client to the profiles")
	}
}
