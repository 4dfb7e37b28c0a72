package engines

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// An upgrade of the servers gives each Envoy a listener with more filters. Envoy changes it in place: no request fails, and one that
// is under way goes on.
func TestEnvoy_MoreFiltersEndNoRequest(t *testing.T) {
	dir := t.TempDir()
	lines := make(chan string)
	port := handler(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/long" {
			for line := range lines {
				fmt.Fprintln(w, line)
				_ = http.NewResponseController(w).Flush()
			}
		}
	})
	address := fmt.Sprintf("127.0.0.1:%d", freePort(t))
	listen := func(server string, filters int) {
		testio.WriteFile(t, filepath.Join(dir, "new"), listenerFile(t, address, server, filters))
		if err := os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, "listener.json")); err != nil { // Envoy looks for that
			t.Fatal(err)
		}
	}
	listen("old", 1)
	config := fmt.Sprintf(`{node: {id: a, cluster: a}, dynamic_resources: {lds_config: {path_config_source: {path: %s/listener.json}}}, static_resources: {clusters: [
{name: web, type: STATIC, load_assignment: {cluster_name: web, endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: %d}}}}]}]}}]}}`, dir, port)
	e := startEnvoy(t, address, []byte(config))
	e.client.Timeout = 0 // one response lasts for the whole test
	servedBy := func(server string) func() bool {
		return func() bool {
			res, err := e.client.Get("http://" + e.listen)
			if err != nil {
				return false
			}
			defer res.Body.Close()
			return res.Header.Get("server") == server
		}
	}
	wait.For(t, patience, "the first answer", servedBy("old"))
	go func() { lines <- "one" }()
	long, err := e.client.Get("http://" + e.listen + "/long")
	if err != nil {
		t.Fatal(err)
	}
	defer long.Body.Close()
	defer close(lines)
	p := e.press("any.example", 4)
	listen("new", 100)
	wait.For(t, patience, "the new listener", servedBy("new"))
	p.Stop()
	go func() { lines <- "two" }()
	in := bufio.NewReader(long.Body)
	one, _ := in.ReadString('\n')
	if two, err := in.ReadString('\n'); one+two != "one\ntwo\n" || err != nil {
		t.Errorf("a long answer is %q%q, %v", one, two, err)
	}
	if p.Failed.Load() > 0 || p.Sent.Load() == 0 {
		t.Errorf("%d of %d requests failed; the first: %s\n%s", p.Failed.Load(), p.Sent.Load(), p.First, e.process.Output())
	}
}

// listenerFile is the golden listener at an address, with at most some of its filters, the last ones.
func listenerFile(t *testing.T, address, server string, filters int) []byte {
	t.Helper()
	l := listenerWith(t, &routev3.RouteConfiguration{VirtualHosts: []*routev3.VirtualHost{{Name: "all", Domains: []string{"*"}, Routes: []*routev3.Route{{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: "web"}}},
	}}}}})
	port, err := strconv.Atoi(address[strings.LastIndexByte(address, ':')+1:])
	if err != nil {
		t.Fatal(err)
	}
	l.GetAddress().GetSocketAddress().PortSpecifier = &corev3.SocketAddress_PortValue{PortValue: uint32(port)}
	filter := l.GetFilterChains()[0].GetFilters()[0]
	var m hcmv3.HttpConnectionManager
	if err := filter.GetTypedConfig().UnmarshalTo(&m); err != nil {
		t.Fatal(err)
	}
	m.ServerName, m.HttpFilters = server, m.GetHttpFilters()[max(0, len(m.GetHttpFilters())-filters):]
	packed, err := anypb.New(&m)
	if err != nil {
		t.Fatal(err)
	}
	filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: packed}
	text, err := protojson.Marshal(l)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Appendf(nil, `{"resources": [{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", %s]}`, text[1:])
}
