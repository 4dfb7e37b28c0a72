// Command linearcache is go-control-plane's LinearCache behind its own server, as the peer of the xDS benchmark:
// the endpoint resources of a file, one of which is set again when POST /set?name=...&port=... asks for it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"net"
	"net/http"
	_ "net/http/pprof" //nolint:gosec // the benchmark reads the size of the heap, on loopback
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:18000", "gRPC address")
	control := flag.String("control", "127.0.0.1:18001", "HTTP address that takes changes")
	file := flag.String("resources", "", "file with a DiscoveryResponse that has the endpoint resources")
	backends := flag.String("backends", "", "host:port list of one cluster `web`, in place of the others; /weight sets the first one's weight")
	flag.Parse()

	var resources map[string]types.Resource
	if *backends != "" {
		resources = map[string]types.Resource{"web": weighted(strings.Split(*backends, ","), 100)}
	} else {
		resources = read(*file)
	}
	linear := cache.NewLinearCache(resource.EndpointType, cache.WithInitialResources(maps.Clone(resources)))
	mux := &cache.MuxCache{
		Classify:      func(r *cache.Request) string { return r.GetTypeUrl() },
		ClassifyDelta: func(r *cache.DeltaRequest) string { return r.GetTypeUrl() },
		Caches:        map[string]cache.Cache{resource.EndpointType: linear},
	}
	http.HandleFunc("POST /set", func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("name")
		port, err := strconv.Atoi(r.URL.Query().Get("port"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		before, ok := resources[name].(*endpointv3.ClusterLoadAssignment)
		if !ok {
			http.NotFound(w, r)
			return
		}
		if err := linear.UpdateResource(name, withPort(before, uint32(port))); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	http.HandleFunc("POST /weight", func(w http.ResponseWriter, r *http.Request) {
		weight, err := strconv.Atoi(r.URL.Query().Get("weight"))
		if err == nil {
			err = linear.UpdateResource("web", weighted(strings.Split(*backends, ","), uint32(weight)))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	// /acked answers how many acknowledgements came and when the last one did, in Unix nanoseconds.
	var acks, last atomic.Int64
	http.HandleFunc("GET /acked", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, acks.Load(), " ", last.Load()) })
	go func() { log.Fatal(http.ListenAndServe(*control, nil)) }()
	callbacks := server.CallbackFuncs{StreamDeltaRequestFunc: func(_ context.Context, _ int64, r *discoveryv3.DeltaDiscoveryRequest) error {
		if r.ResponseNonce != "" && r.ErrorDetail == nil {
			last.Store(time.Now().UnixNano())
			acks.Add(1)
		}
		return nil
	}}

	l, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	s := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, server.NewServer(context.Background(), mux, callbacks))
	log.Fatal(s.Serve(l))
}

// read returns the resources in a file by name.
func read(path string) map[string]types.Resource {
	var all discoveryv3.DiscoveryResponse
	b, err := os.ReadFile(path)
	if err == nil {
		err = proto.Unmarshal(b, &all)
	}
	if err != nil {
		log.Fatalf("cannot read -resources: %v", err)
	}
	resources := map[string]types.Resource{}
	for _, r := range all.Resources {
		a := &endpointv3.ClusterLoadAssignment{}
		if err := r.UnmarshalTo(a); err != nil {
			log.Fatalf("cannot read -resources: %v", err)
		}
		resources[a.ClusterName] = a
	}
	return resources
}

// withPort returns a copy of an assignment whose first endpoint has another port.
func withPort(a *endpointv3.ClusterLoadAssignment, port uint32) *endpointv3.ClusterLoadAssignment {
	a = proto.CloneOf(a)
	a.Endpoints[0].LbEndpoints[0].GetEndpoint().GetAddress().GetSocketAddress().PortSpecifier = &corev3.SocketAddress_PortValue{PortValue: port}
	return a
}

// weighted is the cluster `web` with given backends; the first one's weight carries the change.
func weighted(backends []string, weight uint32) *endpointv3.ClusterLoadAssignment {
	locality := &endpointv3.LocalityLbEndpoints{Locality: &corev3.Locality{Region: "dc1"}}
	for i, backend := range backends {
		host, port, _ := strings.Cut(backend, ":")
		number, err := strconv.Atoi(port)
		if err != nil {
			log.Fatalf("cannot read the backend %q: %v", backend, err)
		}
		share := uint32(100)
		if i == 0 {
			share = weight
		}
		locality.LbEndpoints = append(locality.LbEndpoints, &endpointv3.LbEndpoint{
			HealthStatus:        corev3.HealthStatus_HEALTHY,
			LoadBalancingWeight: wrapperspb.UInt32(share),
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: &corev3.Address{Address: &corev3.Address_SocketAddress{
				SocketAddress: &corev3.SocketAddress{Address: host, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(number)}},
			}}}},
		})
	}
	return &endpointv3.ClusterLoadAssignment{ClusterName: "web", Endpoints: []*endpointv3.LocalityLbEndpoints{locality}}
}
