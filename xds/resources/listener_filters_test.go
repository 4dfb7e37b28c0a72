package resources

import (
	"bytes"
	"testing"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/xds/ir"
)

// Envoy drains a chain that changes, so the weights may appear only in the filter.
func TestSplitFilters_WeightsChangeOnlyTheFilter(t *testing.T) {
	for _, logs := range [][]*accesslogv3.AccessLog{nil, {{Name: "log"}}} {
		split := func(second ir.Share) (listener, filter []byte) {
			proxy := &tcpv3.TcpProxy{StatPrefix: "db", AccessLog: logs}
			shareConnections(proxy, []ir.Share{{Cluster: "db", Weight: 9}, second})
			f, err := NetworkFilter("envoy.filters.network.tcp_proxy", proxy)
			if err != nil {
				t.Fatal(err)
			}
			message, err := proto.Marshal(&listenerv3.Listener{FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{f}}}})
			if err != nil {
				t.Fatal(err)
			}
			listener, filters, err := SplitFilters(message, 1)
			if err != nil || len(filters) != 1 {
				t.Fatalf("%d filters, error %v", len(filters), err)
			}
			for _, r := range filters {
				filter = r.Message
			}
			return listener, filter
		}
		listener, filter := split(ir.Share{Cluster: "next", Weight: 1})
		if l, f := split(ir.Share{Cluster: "next", Weight: 5}); !bytes.Equal(l, listener) || bytes.Equal(f, filter) {
			t.Errorf("with %d logs and another weight: same listener %v, same filter %v", len(logs), bytes.Equal(l, listener), bytes.Equal(f, filter))
		}
		if l, _ := split(ir.Share{Cluster: "other", Weight: 1}); bytes.Equal(l, listener) {
			t.Errorf("with %d logs, another destination keeps the chain", len(logs))
		}
	}
}
