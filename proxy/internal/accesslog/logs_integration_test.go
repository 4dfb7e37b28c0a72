//go:build integration

package accesslog

import (
	"errors"
	"fmt"
	"net"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"google.golang.org/grpc"

	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/must"
)

func TestOTLP(t *testing.T) {
	server, l, c := grpc.NewServer(), must.Value(net.Listen("tcp", "127.0.0.1:0")), &testCollector{records: make(chan string, 2)}
	collectorv1.RegisterLogsServiceServer(server, c)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	clusters := upstream.NewSet(certs.NewStore(), nil, quiet)
	defer finish(clusters.Run)
	const options = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
	must.Value(0, errors.Join(
		clusters.Put(decode(&clusterv3.Cluster{}, `name:"c" type:EDS typed_extension_protocol_options{key:"`+options+
			`" value{[type.googleapis.com/`+options+`]{explicit_http_config{http2_protocol_options{}}}}}`)),
		clusters.PutEndpoints(decode(&endpointv3.ClusterLoadAssignment{}, fmt.Sprintf(
			`cluster_name:"c" endpoints{lb_endpoints{endpoint{address{socket_address{address:"127.0.0.1" port_value:%d}}}}}`, l.Addr().(*net.TCPAddr).Port)))))
	s := NewSet(clusters, quiet)
	logs := open(s, `source:"edge" log{otlp{service:"c"} fields{key:"a" value:"{user_agent} {header:x-bad}"}}`, "")
	logs.Request(exchange())
	logs.Request(exchange())
	finish(s.Run)
	if len(c.records) != 2 {
		t.Fatalf("the collector has %d records", len(c.records))
	}
	if got, want := <-c.records, `edge|GET /a\x20b 200|x"\ ?`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
