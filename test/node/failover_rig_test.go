package node

import (
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	miekg "codeberg.org/miekg/dns"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	grpcxds "google.golang.org/grpc/xds"

	library "supercluster/client"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// regionCaller makes one call to the service web, and returns the region that it reached, or "".
type regionCaller func() string

// startWeb starts three regions in which the service web has one instance, at 127.0.0.N in dcN. Each rejects
// the requests above a rate.
func startWeb(t *testing.T, capacity rate.Limit) (all [3]meshRegion) {
	needEnvoy(t)
	d, _ := startRegions(t, 3, nil)
	for n := range all {
		r := meshRegion{d.All[n], t}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:0", n+1))
		if err != nil {
			t.Fatal(err)
		}
		rpc, limit := grpc.NewServer(), rate.NewLimiter(capacity, 50)
		healthpb.RegisterHealthServer(rpc, health.NewServer())
		s := &http.Server{Protocols: &http.Protocols{}, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if !limit.Allow() {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			w.Header().Set("Region", r.Config.Region)
			if req.Method == http.MethodPost {
				rpc.ServeHTTP(w, req)
			}
		})}
		s.Protocols.SetHTTP1(true)
		s.Protocols.SetUnencryptedHTTP2(true)
		go func() { _ = s.Serve(l) }()
		t.Cleanup(func() { _ = s.Close() })
		r.do("service register web --id one --address 127.0.0.%d --port %d", n+1, l.Addr().(*net.TCPAddr).Port)
		all[n] = r
	}
	all[0].do("region cost set dc2 10ms")
	all[0].do("region cost set dc3 900ms")
	all[0].shows("lookup web", `"dc2" 1 of 1, "dc3" 1 of 1`)
	return all
}

// viaEnvoy starts a sidecar. edits are pairs of old and new text in its bootstrap.
func (r meshRegion) viaEnvoy(id string, edits ...string) regionCaller {
	address := fmt.Sprint("127.0.0.1:", r.port())
	procs.RunEnvoy(r.t, envoyBinary(), strings.NewReplacer(edits...).Replace(r.do("proxy bootstrap %s --role sidecar --listen %s", id, address)))
	c := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}
	r.t.Cleanup(c.CloseIdleConnections)
	return func() string {
		req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "http://"+address, nil)
		req.Host = "web"
		req.Header.Set("X-User", fmt.Sprint(time.Now().UnixNano()))
		resp, err := c.Do(req)
		if err != nil {
			return ""
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		return resp.Header.Get("Region")
	}
}

func (r meshRegion) viaGRPC() regionCaller {
	resolver, err := grpcxds.NewXDSResolverWithConfigForTesting([]byte(r.do("proxy bootstrap app --grpc")))
	if err != nil {
		r.t.Fatal(err)
	}
	conn := testgrpc.Dial(r.t, "xds:///web", grpc.WithResolvers(resolver))
	return func() string {
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
		defer cancel()
		var header metadata.MD
		_, _ = healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Header(&header))
		return strings.Join(header.Get("region"), "")
	}
}

// viaDNS returns the regions of all addresses in a response.
func (r meshRegion) viaDNS(name string) regionCaller {
	return func() (regions string) {
		answer, err := miekg.Exchange(context.Background(), miekg.NewMsg(name, miekg.TypeA), "udp", r.Config.Listen.DNS)
		if err != nil {
			return err.Error()
		}
		for _, record := range answer.Answer {
			regions += fmt.Sprint("dc", record.(*miekg.A).Addr.As4()[3])
		}
		return regions
	}
}

func (r meshRegion) viaLibrary(servers ...string) regionCaller {
	c, err := library.New(library.Config{Servers: servers})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	web, err := c.WatchService(r.t.Context(), "web", library.ServiceOptions{})
	if err != nil {
		r.t.Fatal(err)
	}
	return func() string {
		e, _ := web.Pick()
		return e.Region
	}
}

// awaitShares waits until 1,000 calls of each caller come within 5 points of some percentages, and reach no
// other region. 50 calls are enough for a single region.
func awaitShares(t *testing.T, callers map[string]regionCaller, want map[string]float64) {
	t.Helper()
	calls := 1000
	if len(want) == 1 {
		calls = 50
	}
	for name, call := range callers {
		var got map[string]float64
		if !wait.Until(time.Minute, 50*time.Millisecond, func() bool {
			got = map[string]float64{}
			for range calls {
				region := call()
				if got[region] += 100 / float64(calls); want[region] == 0 {
					return false
				}
			}
			for region := range want {
				if math.Abs(got[region]-want[region]) > 5 {
					return false
				}
			}
			return true
		}) {
			t.Fatalf("%s: got %v, want %v", name, got, want)
		}
	}
}
