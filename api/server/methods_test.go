//go:build integration

package server

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/api/authn"
	"supercluster/api/consul/event"
	"supercluster/api/consul/query"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testio"
)

var update = flag.Bool("update", false, "write golden files")

// withADS registers xDS and limits as the composition root does.
func withADS(t testing.TB) *Server {
	t.Helper()
	region := newFakeRegion(t)
	s, err := New(Config{Region: region, Views: &fakeViews{r: region}, Principal: authn.Dev()})
	if err != nil {
		t.Fatal(err)
	}
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, discoveryv3.UnimplementedAggregatedDiscoveryServiceServer{})
	metricsv3.RegisterMetricsServiceServer(s, metricsv3.UnimplementedMetricsServiceServer{})
	lrsv3.RegisterLoadReportingServiceServer(s, lrsv3.UnimplementedLoadReportingServiceServer{})
	pb.RegisterProxyConsumerServiceServer(s, pb.UnimplementedProxyConsumerServiceServer{})
	rlsv3.RegisterRateLimitServiceServer(s, rlsv3.UnimplementedRateLimitServiceServer{})
	extprocv3.RegisterExternalProcessorServer(s, extprocv3.UnimplementedExternalProcessorServer{})
	return s
}

// declaredRows lists the rows of the native and the external services, registered or not.
func (s *Server) declaredRows() (all []row) {
	add := func(service string, methods []rpc.Method) {
		for _, m := range methods {
			all = append(all, row{Method: m, fullName: "/" + service + "/" + m.Name})
		}
	}
	for _, svc := range append(s.native.Services(), batchService(s)) {
		add(svc.Desc.ServiceName, svc.Methods)
	}
	for _, e := range externalServices {
		add(e.name, e.methods)
	}
	return all
}

// Each method with an HTTP annotation is routed, so no service can omit its gateway.
func TestTable_EveryHTTPRouteIsServed(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Principal = as(access.RoleAnonymous) })
	variable := regexp.MustCompile(`{.*?}`)
	for route := range h.rowsByRoute() {
		method, path, _ := strings.Cut(route, " ")
		want, public := map[string]int{
			"GET /api/v1/login": http.StatusOK, "POST /api/v1/login": http.StatusBadRequest,
			"POST /api/v1/login/start": http.StatusBadRequest, "POST /api/v1/login/finish": http.StatusBadRequest,
		}[route]
		if !public {
			want = http.StatusUnauthorized
		}
		if a := h.do(t, method, variable.ReplaceAllString(path, "route"), ""); a.status != want {
			t.Errorf("%s: %d %s", route, a.status, a.text)
		}
	}
}

func TestTable_EveryRegisteredMethodHasARow(t *testing.T) {
	s := withADS(t)
	if err := s.checkTable(); err != nil {
		t.Error(err)
	}
	registered := map[string]bool{}
	for service, info := range s.GetServiceInfo() {
		for _, m := range info.Methods {
			full := "/" + service + "/" + m.Name
			registered[full] = true
			if !slices.ContainsFunc(s.declaredRows(), func(r row) bool { return r.fullName == full }) {
				t.Errorf("%s has no row", full)
			}
		}
	}
	for _, r := range s.declaredRows() {
		if !registered[r.fullName] {
			t.Errorf("the row of %s is of no registered method", r.fullName)
		}
		startsLogin := slices.Contains([]string{
			pb.LoginService_Login_FullMethodName, pb.LoginService_ListLoginProviders_FullMethodName,
			pb.LoginService_StartBrowserLogin_FullMethodName, pb.LoginService_FinishBrowserLogin_FullMethodName,
		}, r.fullName)
		if r.Public != (startsLogin || strings.HasPrefix(r.fullName, "/grpc.health.")) {
			t.Errorf("%s: public is %v; only health checks and logins need no credentials", r.fullName, r.Public)
		}
		if !r.Public && (!slices.Contains(access.Verbs(), r.Verb) || r.Kind != nil && !slices.Contains(access.Things(), r.Kind)) {
			t.Errorf("%s: verb %q or kind %q is not known to the decision function", r.fullName, r.Verb, r.Kind)
		}
		if r.MaxBytes <= 0 || r.MaxBytes > maxMessage {
			t.Errorf("%s: %d bytes is no bound below that of the listener", r.fullName, r.MaxBytes)
		}
	}
}

// A method that somebody registers without a row stops the start and is denied to everybody until then.
func TestTable_AMissingRowStopsTheStart(t *testing.T) {
	s := withADS(t)
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: "test.Extra", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: "Do", Handler: pb.TenantService_ServiceDesc.Methods[0].Handler}},
	}, struct{}{})
	_, err := s.serveUnary(t.Context(), s.unaries["/test.Extra/Do"], func(*envelope) error { return nil }, nil)
	if kind := fault.KindOf(fromGRPC(err)); kind != fault.Denied {
		t.Errorf("a method without a row answers dev with %v", err)
	}
	lis := [2]net.Listener{}
	for i := range lis {
		if lis[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Run(t.Context(), lis[0], lis[1]); err == nil || !strings.Contains(err.Error(), "/test.Extra/Do") {
		t.Errorf("Run = %v, want an error that names the method", err)
	}
}

// The whole matrix, every registered method by every role, as a golden file that people review.
func TestAuthorization_Matrix(t *testing.T) {
	roles := []access.Role{access.RoleAnonymous, access.RoleProxy, access.RoleReader, access.RoleOperator, access.RoleDev}
	var methods []string
	for _, r := range withADS(t).declaredRows() {
		methods = append(methods, r.fullName)
	}
	rows := map[string][]string{}
	for _, role := range roles {
		h := newMatrixHarness(t, role)
		for _, m := range methods {
			rows[m] = append(rows[m], h.tries(t, m))
		}
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "%-90s %-16s %-8s %-8s %-9s %s\n", "method", "anonymous", "proxy", "reader", "operator", "dev")
	for _, m := range methods {
		r := rows[m]
		fmt.Fprintf(&b, "%-90s %-16s %-8s %-8s %-9s %s\n", m, r[0], r[1], r[2], r[3], r[4])
	}
	const golden = "testdata/authorization.txt"
	if *update {
		if err := os.WriteFile(golden, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := testio.ReadFile(t, golden)
	if !bytes.Equal(want, b.Bytes()) {
		t.Errorf("the matrix changed (review it, then -update):\n%s", b.String())
	}
}

type matrixHarness struct {
	s    *Server
	conn *grpc.ClientConn
}

func newMatrixHarness(t *testing.T, role access.Role) *matrixHarness {
	h := &harness{region: newFakeRegion(t)}
	h.views = &fakeViews{r: h.region}
	s, err := New(Config{Region: h.region, Views: h.views, Principal: as(role), RegionName: "dc1", Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, discoveryv3.UnimplementedAggregatedDiscoveryServiceServer{})
	metricsv3.RegisterMetricsServiceServer(s, metricsv3.UnimplementedMetricsServiceServer{})
	lrsv3.RegisterLoadReportingServiceServer(s, lrsv3.UnimplementedLoadReportingServiceServer{})
	pb.RegisterProxyConsumerServiceServer(s, pb.UnimplementedProxyConsumerServiceServer{})
	rlsv3.RegisterRateLimitServiceServer(s, rlsv3.UnimplementedRateLimitServiceServer{})
	extprocv3.RegisterExternalProcessorServer(s, extprocv3.UnimplementedExternalProcessorServer{})
	h.Server = s
	h.serve(t)
	return &matrixHarness{s: s, conn: h.conn}
}

// tries calls a method with an empty request, over the wire, and says whether the caller got past the door. What
// is behind it may answer anything else.
func (m *matrixHarness) tries(t *testing.T, method string) string {
	t.Helper()
	var err error
	if _, unary := m.s.unaries[method]; unary {
		err = m.conn.Invoke(t.Context(), method, &emptypb.Empty{}, &emptypb.Empty{})
	} else {
		err = m.firstAnswer(t, method)
	}
	switch kind := fault.KindOf(fromGRPC(err)); {
	case err == nil:
		return "allow"
	case kind == fault.Unauthenticated:
		return "unauthenticated"
	case kind == fault.Denied:
		return "deny"
	default:
		return "allow"
	}
}

// firstAnswer opens a stream, sends one message and gives its first error, or nil for an answer.
func (m *matrixHarness) firstAnswer(t *testing.T, method string) error {
	t.Helper()
	stream, err := m.conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err != nil {
		return err
	}
	var first proto.Message = &emptypb.Empty{}
	if method == pb.WatchService_Watch_FullMethodName {
		first = &pb.WatchRequest{Tenant: "none"} // refused behind the door, where a good one would stay silent
	}
	// A server that refuses may have ended the stream before this is sent: io.EOF says only that RecvMsg tells why.
	if err := stream.SendMsg(first); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	return stream.RecvMsg(&emptypb.Empty{})
}

// The row of a kind says what calls do with it: those of the table of methods, and no others.
func TestMethods_UseTheVerbsOfKinds(t *testing.T) {
	rows := withADS(t).declaredRows()
	// Only the Consul API has calls for these kinds.
	for _, e := range slices.Concat(new(query.Queries).Endpoints(), event.Endpoints(event.Config{})) {
		rows = append(rows, row{Method: e.Row, fullName: consulService + e.Row.Name})
	}
	for _, k := range record.Kinds() {
		verbs := map[access.Verb]bool{}
		for _, r := range rows {
			forAll := strings.HasPrefix(r.fullName, "/supercluster.v1.ResourceService/")
			// Keys have their own watch. The other kinds share one, which their rows do not list.
			if (r.Verb != access.VerbWatch || k == record.KindKV) && (!forAll && r.Kind == k || forAll && slices.Contains(registry.ResourceKinds(), k.Name())) {
				verbs[r.Verb] = true
			}
		}
		want := registry.KindOf(k).Verbs
		for _, v := range want {
			if !verbs[v] {
				t.Errorf("no method does %s with a %s", v, k.Name())
			}
		}
		if len(verbs) != len(want) {
			t.Errorf("methods do %v with a %s; its row has %v", verbs, k.Name(), want)
		}
	}
}
