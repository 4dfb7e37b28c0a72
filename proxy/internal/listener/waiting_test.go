package listener

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"github.com/quic-go/quic-go/http3"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// waiting returns a connection that has sent text, and is neither served nor closed.
func (f fixture) waiting(address, text string) net.Conn {
	f.t.Helper()
	c := f.dial("tcp", address)
	must(io.WriteString(c, text))
	f.check(c.SetReadDeadline(time.Now().Add(50 * time.Millisecond)))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		f.t.Fatalf("the connection does not wait: %v", err)
	}
	f.check(c.SetReadDeadline(time.Now().Add(patience)))
	return c
}

func TestMaxConnections(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	address := f.put("a", freeAddress(), "TCP", toEcho)
	first := f.dial("tcp", address)
	f.check(ping(first))
	f.put("a", address, "TCP max_connections:1", toEcho)
	second := f.waiting(address, "ping")
	f.check(first.Close())
	f.check(ping(second))
	third := f.waiting(address, "ping")
	f.put("a", address, "TCP max_connections:2", toEcho)
	f.check(ping(third))
	f.waiting(address, "ping") // a full listener can stop
}

func TestMaxConnections_HTTP3(t *testing.T) {
	f, ca := newFixture(t), testca.New()
	f.certificate("c", ca.Issue(testca.Names("127.0.0.1")))
	address := f.put("a", freeAddress(), "HTTPS http3:true max_connections:1", `certificates:"c" unavailable:"test"`)
	get := func() (io.Closer, <-chan error) {
		transport, result := &http3.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}, make(chan error, 1)
		go func() {
			res, err := (&http.Client{Transport: transport, Timeout: patience}).Get("https://" + address)
			if err == nil {
				err = res.Body.Close()
			}
			result <- err
		}()
		return transport, result
	}
	first, result := get()
	f.check(<-result)
	second, result := get()
	defer second.Close()
	select {
	case err := <-result:
		t.Fatalf("the second connection does not wait: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	f.check(first.Close())
	f.check(<-result)
}

func TestForward_WaitsForRoom(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	f.check(f.config.Clusters.Put(decode(&clusterv3.Cluster{}, `name:"echo" type:EDS circuit_breakers{thresholds{max_connections{value:1} max_pending_requests{value:1}}}
		metadata{filter_metadata{key:"supercluster.bounds" value{fields{key:"queue_timeout_ms" value{number_value:60000}}}}}`)))
	address := f.put("a", freeAddress(), "TCP", toEcho)
	first := f.dial("tcp", address)
	f.check(ping(first))
	leaves := f.waiting(address, "")
	f.check(leaves.(*net.TCPConn).CloseWrite())
	f.wantClosed(leaves)
	wait.For(t, patience, "the place to be free", func() bool { return f.connections.used.Load() == 1 })
	second := f.waiting(address, "early")
	f.check(errors.Join(second.(*net.TCPConn).CloseWrite(), first.Close()))
	if got := string(must(io.ReadAll(second))); got != "early" {
		t.Errorf("received %q", got)
	}
}
