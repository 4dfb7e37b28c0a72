package engines

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// everything is a policy with each kind of change.
func everything() *pb.Transform {
	change := func() *pb.MessageChange {
		return &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"x-t-all": "1"}}, Body: &pb.BodyChange{Drop: []string{"a"}}}
	}
	return &pb.Transform{
		Request: change(), Response: change(), Cors: &pb.Cors{Origins: []string{"*"}},
		Compress: &pb.Compress{With: []pb.Compression{pb.Compression_COMPRESSION_GZIP}, MinSize: proto.Uint32(0)},
		Lua:      "function envoy_on_request(h) h:headers():add('x-t-lua', '1') end",
		ExtProc:  &pb.ExtProc{Service: "filter"},
	}
}

// Where requests and responses are changed, what is no JSON still passes as it comes: the client and the service take turns, each
// waiting for the line of the other.
func TestEnvoy_ATransformHoldsNoStream(t *testing.T) {
	r := newRegistry(t)
	envoyBinary(t)
	r.Register(t, "web", handler(t, func(w http.ResponseWriter, r *http.Request) {
		conn, rw, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		if r.Header.Get("upgrade") != "" {
			fmt.Fprint(rw, "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
		} else {
			fmt.Fprintf(rw, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: %s\r\n\r\n", r.Header.Get("content-type"))
		}
		_ = rw.Flush()
		for {
			line, err := rw.ReadString('!')
			if err != nil {
				return
			}
			fmt.Fprint(rw, "heard "+line[strings.LastIndexByte(line, '\n')+1:])
			_ = rw.Flush()
		}
	}))
	r.filter(t)
	changes := everything()
	if !onEnvoy(t) {
		changes.Lua, changes.ExtProc = "", nil
	}
	r.transform(t, "all", "web", changes)
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the route", func() bool { code, _ := e.get("shop.example", "/"); return code == 404 })
	for _, headers := range []string{
		"content-type: application/grpc+json", "content-type: text/event-stream", "content-type: application/octet-stream",
		"content-type: text/plain", "connection: upgrade\r\nupgrade: websocket",
	} {
		t.Run(headers, func(t *testing.T) {
			conn, err := net.Dial("tcp", e.listen)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
				t.Fatal(err)
			}
			say := func(text string) string { return text }
			if !strings.Contains(headers, "upgrade") {
				headers += "\r\ntransfer-encoding: chunked"
				say = func(text string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(text), text) }
			}
			fmt.Fprintf(conn, "POST /all HTTP/1.1\r\nhost: shop.example\r\n%s\r\n\r\n", headers)
			in := bufio.NewReader(conn)
			fmt.Fprint(conn, say("one!"))
			res, err := http.ReadResponse(in, nil)
			if err != nil || res.StatusCode > 200 {
				t.Fatalf("%v, %v", res, err)
			}
			body := io.Reader(res.Body)
			if res.StatusCode == http.StatusSwitchingProtocols {
				body = in
			}
			for _, word := range []string{"one!", "two!"} {
				got := make([]byte, len("heard ")+len(word))
				if _, err := io.ReadFull(body, got); err != nil || string(got) != "heard "+word {
					t.Fatalf("%q, %v", got, err)
				}
				fmt.Fprint(conn, say("two!"))
			}
		})
	}
	requireNoNacks(t, s)
}
