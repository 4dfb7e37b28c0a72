//go:build full

package engines

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/workload"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// A database does not read a COPY while it waits for a lock.
func TestSidecar_PeerThatDoesNotReadKeepsItsConnection(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: outlasts a timeout of 20 s")
	}
	parallel(t)
	m, upstream := newMeshRig(t), localAddress(freePort(t))
	app, _ := greeter(t) // it stops reading while nobody reads its echo
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.serve("db", app)
	web := m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(freePort(t)), Upstreams: []string{"db=" + upstream}, CapBackoff: kernelCapsBackoff()})
	web.awaitStatus("other", "/", http.StatusNotFound)
	c := m.callerAs(t, upstream, workload.Name{})
	wait.For(t, patience, "the greeting", c.greeted)
	_ = c.conn.SetDeadline(time.Now().Add(25 * time.Second))
	sent, err := c.conn.Write(make([]byte, 256<<20))
	if err == nil {
		t.Fatal("the buffers took all data")
	}
	_ = c.conn.SetDeadline(time.Now().Add(time.Minute))
	if got, err := io.CopyN(io.Discard, c.reader, int64(sent)); err != nil {
		t.Errorf("%d of %d bytes came back: %v", got, sent, err)
	}
}

func TestSidecar_HTTPPeerThatDoesNotReadKeepsItsConnection(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: outlasts a timeout of 20 s")
	}
	parallel(t)
	m, resume := newMeshRig(t), make(chan struct{})
	m.serve("db", handler(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			<-resume
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	web := m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(freePort(t)), CapBackoff: kernelCapsBackoff()})
	web.awaitStatus("db", "/", http.StatusOK)
	c, body := m.callerAs(t, web.listen, workload.Name{}), make([]byte, 128<<20)
	c.dial()
	_ = c.conn.SetDeadline(time.Now().Add(27 * time.Second))
	_, _ = fmt.Fprintf(c.conn, "POST / HTTP/1.1\r\nHost: db\r\nContent-Length: %d\r\n\r\n", len(body))
	sent, err := c.conn.Write(body)
	if close(resume); err == nil {
		t.Fatal("the proxy took all data")
	}
	_ = c.conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := c.conn.Write(body[sent:]); err != nil || !c.exchange("", "HTTP/1.1 200 OK\r\n") {
		t.Errorf("the upload failed after %d bytes: %v", sent, err)
	}
}
