package engines

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// sink responds with the size of the request body.
func sink(t *testing.T) int {
	return handler(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n)
	})
}

func testBodySize(t *testing.T, s *contentSite) {
	s.Attach(t, pb.TargetKind_TARGET_KIND_SERVICE, "sink", &pb.Transform{MaxBodySize: proto.Uint64(1050)})
	s.Routing(t, "small", &pb.Route{Prefix: "/small", Service: "sink"})
	s.Routing(t, "split", &pb.Route{
		Prefix: "/split", Backends: []*pb.Backend{{Service: "sink"}, {Service: "echo", Weight: proto.Uint32(0)}},
	})
	s.transform(t, "large", "sink", &pb.Transform{MaxBodySize: proto.Uint64(3 << 20)})
	s.transform(t, "unlimited", "sink", &pb.Transform{MaxBodySize: proto.Uint64(0)})
	s.sync(t)
	h2 := s.overHTTP2(t).client
	for _, c := range []struct {
		path         string
		size, status int
	}{
		{"/small", 0, 200},
		{"/small", 1050, 200},
		{"/small", 1051, 413},
		{"/split", 1051, 413},
		{"/large", 3 << 20, 200},
		{"/unlimited", 5000, 200},
	} {
		for _, client := range []*http.Client{s.client, h2} {
			for _, length := range []int{c.size, -1} {
				req, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.listen+c.path, strings.NewReader(strings.Repeat("a", c.size)))
				check(err)
				req.Host, req.ContentLength = "shop.example", int64(length)
				res, err := client.Do(req)
				if err != nil {
					t.Fatalf("%+v with length %d: %v", c, length, err)
				}
				body, _ := io.ReadAll(res.Body)
				res.Body.Close()
				if res.StatusCode != c.status || c.status == 200 && string(body) != fmt.Sprint(c.size) {
					t.Errorf("%+v over %s with length %d: %d %s", c, res.Proto, length, res.StatusCode, body)
				}
			}
		}
	}
	for size, want := range map[int]string{1050: "200", 1051: "413"} {
		if got := s.endInData(t, "POST", "/small", size); got != want {
			t.Errorf("%d bytes of unknown length in the last frame: status %s", size, got)
		}
	}
	s.transform(t, "huge", "sink", &pb.Transform{MaxBodySize: proto.Uint64(5 << 30)})
	s.sync(t)
	if res, _ := s.raw(t, "POST /huge HTTP/1.1\r\nhost: shop.example\r\ncontent-length: 5368709121\r\n\r\n"); res.StatusCode != 413 {
		t.Errorf("a declared length above 5 GiB: status %d", res.StatusCode)
	}
	if _, body := s.exchange("POST", "/huge", "abc"); body != "3" {
		t.Errorf("under a limit above 4 GiB: %s", body)
	}
	body := "\r\ncontent-length: 1051\r\n\r\n" + strings.Repeat("a", 1051)
	for _, claim := range []string{"upgrade: websocket", "upgrade: websocket\r\nconnection: upgrade", "upgrade: h2c\r\nconnection: upgrade", "upgrade: TLS/1.2\r\nconnection: upgrade"} {
		if res, text := s.raw(t, "POST /small HTTP/1.1\r\nhost: shop.example\r\n"+claim+body); res.StatusCode < 400 {
			t.Errorf("with %q the service received a large body: %d %s", claim, res.StatusCode, text)
		}
	}
}

// endInData sends a body without a length in the frame that ends an HTTP/2 stream, and returns the status.
func (s *contentSite) endInData(t *testing.T, method, path string, size int) string {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.listen)
	check(err)
	defer conn.Close()
	check(conn.SetDeadline(time.Now().Add(10 * time.Second)))
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for name, value := range map[string]string{":method": method, ":scheme": "http", ":authority": "shop.example", ":path": path} {
		check(encoder.WriteField(hpack.HeaderField{Name: name, Value: value}))
	}
	fmt.Fprint(conn, http2.ClientPreface)
	frames := http2.NewFramer(conn, conn)
	frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	check(frames.WriteSettings())
	check(frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true}))
	check(frames.WriteData(1, true, make([]byte, size)))
	for {
		frame, err := frames.ReadFrame()
		check(err)
		if headers, ok := frame.(*http2.MetaHeadersFrame); ok {
			return headers.PseudoValue("status")
		}
	}
}

func testBodySizeOfStreams(t *testing.T, s *contentSite) {
	s.Register(t, "socket", handler(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, stream, err := http.NewResponseController(w).Hijack()
		check(err)
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, stream)
	}))
	s.Routing(t, "hold", &pb.Route{Prefix: "/hold", Service: "socket", Files: &pb.Files{Root: s.allowed}})
	s.Attach(t, onRoute, "hold", &pb.Transform{
		MaxBodySize: proto.Uint64(10), Cache: &pb.Cache{Enabled: proto.Bool(true)}, ErrorPages: []*pb.ErrorPage{{Statuses: []uint32{503}, Body: "page"}},
	})
	s.sync(t)
	status, socket := s.hold("shop.example", true)
	if status != 101 {
		t.Fatalf("the upgrade has status %d", status)
	}
	line := strings.Repeat("a", 100) + "\n"
	fmt.Fprint(socket.(io.Writer), line)
	if got, err := bufio.NewReader(socket).ReadString('\n'); got != line {
		t.Errorf("the WebSocket returned %q, %v", got, err)
	}
	res, _ := s.overHTTP2(t).exchange("POST", "/small", strings.Repeat("a", 2000), "content-type: application/grpc")
	if res.Header.Get("grpc-status") == "" || s.old && res.Header.Get("grpc-status") != "14" {
		t.Errorf("a large call has the headers %v", res.Header)
	}
}
