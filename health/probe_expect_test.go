package health

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testio"
)

func TestHTTP_Expectations(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.WriteHeader(status)
		_, _ = io.WriteString(w, strings.Repeat(" ", maxExpectedBody-len("early"))+"early late")
	})
	for _, tt := range []struct {
		path, statuses, body string
		want                 pb.Health
		output               string
	}{
		{"/302", "200-399", "", passing, "302 Found"},
		{"/200", "401 403", "", critical, "expected 401,403"},
		{"/429", "429", "", passing, "429"},
		{"/200", "", "early", passing, "200 OK"},
		{"/200", "", "late", critical, "the body lacks the expected text"},
		{"/500", "", "early", critical, "expected 2xx"},
	} {
		out := once(t, checkAt(addr, &pb.Check{Path: tt.path, ExpectStatus: strings.Fields(tt.statuses), ExpectBody: tt.body}))
		if out.health != tt.want || !strings.Contains(out.output, tt.output) {
			t.Errorf("%+v: %v %q", tt, out.health, out.output)
		}
	}
}

func TestProbe_SendsTheProxyHeaderToTheDefaultPort(t *testing.T) {
	l := testio.Listen(t)
	defer l.Close()
	port := uint32(l.Addr().(*net.TCPAddr).Port)
	service := &pb.Service{ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V1}
	for own, want := range map[uint32]string{port: "PROXY UNKNOWN\r\n", 1: ""} {
		once(t, newTarget(service, &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP, Port: port, Timeout: seconds(30)}, "127.0.0.1", own))
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); string(got) != want {
			t.Errorf("with the default port %d: %q, %v", own, got, err)
		}
		_ = conn.Close()
	}
}
