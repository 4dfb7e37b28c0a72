package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	pb "supercluster/api/gen/supercluster/v1"
	sdk "supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/migrate/etcd"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
)

// importRegion is a region that is imported into. Its helpers use one namespace.
type importRegion struct {
	t                              *testing.T
	server, etcd, vault, namespace string
	conn                           *sdk.Client
	env                            map[string]string
}

// importOK returns the result of a step that cannot fail in a working test.
func importOK[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startImportRegion(t *testing.T) importRegion {
	need.Server(t)
	flags, byName, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	if byName["etcd"] == "" {
		byName["etcd"] = fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0])
		flags = append(flags, "--etcd", byName["etcd"])
	}
	var output lockedBuffer
	dir, ready, ended := t.TempDir(), &untilReady{ready: make(chan struct{})}, make(chan struct{})
	go func() {
		defer close(ended)
		testcli.Run(t.Context(), append([]string{"dev", "--data-dir", dir}, flags...), strings.NewReader(""), ready, &output)
	}()
	t.Cleanup(func() { <-ended })
	select {
	case <-ready.ready:
	case <-ended:
		t.Fatalf("dev has ended: %s", output.String())
	}
	r := importRegion{t: t, server: byName["grpc"], etcd: byName["etcd"], vault: byName["vault"], namespace: "default", env: map[string]string{"HOME": t.TempDir()}}
	r.conn = importOK(sdk.New(sdk.Config{Servers: []string{r.server}}))
	t.Cleanup(func() { _ = r.conn.Close() })
	return r
}

// in returns the region with a new namespace.
func (r importRegion) in(t *testing.T, namespace string) importRegion {
	r.t = t
	r.expect(0, "", "namespace create "+namespace)
	r.namespace = namespace
	return r
}

func (r importRegion) exec(ctx context.Context, out, errOut io.Writer, line string) int {
	root := testcli.Root(&cli.App{In: strings.NewReader(""), Out: out, Err: errOut, Getenv: func(name string) string { return r.env[name] }})
	if !strings.Contains(line, "--timeout") {
		line += " --timeout 1m"
	}
	root.SetArgs(append([]string{"--server", r.server}, strings.Fields(line)...))
	return cli.Report(errOut, root.ExecuteContext(ctx))
}

// expect runs a command whose output must contain a text. A code of -1 is any failure.
func (r importRegion) expect(code int, text, line string) string {
	r.t.Helper()
	var out, errOut bytes.Buffer
	got := r.exec(r.t.Context(), &out, &errOut, line)
	all := out.String() + errOut.String()
	if got != code && (code != -1 || got == 0) || !strings.Contains(all, text) || strings.Contains(all, "CANARY") {
		r.t.Fatalf("%s: exit %d, want %d and %q\n%s", line, got, code, text, all)
	}
	return out.String()
}

func (r importRegion) imports(code int, flags string) (report etcd.Report) {
	r.t.Helper()
	if err := json.Unmarshal([]byte(r.expect(code, "source_digest", "import etcd -o json -n "+r.namespace+" "+flags)), &report); err != nil {
		r.t.Fatal(err)
	}
	return report
}

func (r importRegion) rejects(text, flags string) {
	r.t.Helper()
	before := r.list("").GetHeader().GetRevision()
	r.expect(-1, text, "import etcd -n "+r.namespace+" "+flags)
	if after := r.list("").GetHeader().GetRevision(); after != before {
		r.t.Errorf("%s moved the revision from %d to %d", flags, before, after)
	}
}

// library runs an import without the command, for tests that act at a certain step.
func (r importRegion) library(ctx context.Context, endpoints []string, o etcd.Options) (*etcd.Report, error) {
	source := importOK(etcd.NewCluster(etcd.Settings{Endpoints: endpoints, Timeout: time.Minute}))
	defer source.Close()
	return etcd.Import(ctx, source, etcd.Target{Conn: r.conn, Namespace: r.namespace, Timeout: time.Minute, PrepareWrite: r.conn.PrepareWrite}, o)
}

func (r importRegion) list(prefix string) *pb.ListKeysResponse {
	return importOK(pb.NewKVServiceClient(r.conn).ListKeys(r.t.Context(), &pb.ListKeysRequest{
		Namespace: r.namespace, Range: &pb.KeyRange{Key: []byte(prefix), Prefix: true}, PageSize: 5000,
	}))
}

func (r importRegion) put(key, value string) {
	importOK(pb.NewKVServiceClient(r.conn).PutKey(r.t.Context(), &pb.PutKeyRequest{Namespace: r.namespace, Put: &pb.KeyPut{Key: []byte(key), Value: []byte(value)}}))
}

// key returns nil if the key does not exist.
func (r importRegion) key(name string) *pb.KeyValue {
	response, _ := pb.NewKVServiceClient(r.conn).GetKey(r.t.Context(), &pb.GetKeyRequest{Namespace: r.namespace, Key: []byte(name)})
	return response.GetKv()
}

// ttl returns 0 if the lease does not exist.
func (r importRegion) ttl(id clientv3.LeaseID) time.Duration {
	response, _ := pb.NewLeaseServiceClient(r.conn).GetLease(r.t.Context(), &pb.GetLeaseRequest{Namespace: r.namespace, Id: int64(id)})
	return response.GetLease().GetTtl().AsDuration()
}

func (r importRegion) wantOrder(names ...string) {
	r.t.Helper()
	for i := 1; i < len(names); i++ {
		if a, b := r.key(names[i-1]), r.key(names[i]); a == nil || a.GetCreateRevision() >= b.GetCreateRevision() {
			r.t.Errorf("%v must have been created before %v", a, b)
		}
	}
}

// importLink forwards connections, except while it is cut.
type importLink struct {
	address string
	mu      sync.Mutex
	down    bool
	conns   []net.Conn
}

func startImportLink(t *testing.T, to string) *importLink {
	listener := importOK(net.Listen("tcp", "127.0.0.1:0"))
	l := &importLink{address: listener.Addr().String()}
	var running sync.WaitGroup
	running.Go(func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			l.mu.Lock()
			if out, err := net.Dial("tcp", to); err == nil {
				l.conns = append(l.conns, in, out)
				if !l.down {
					running.Go(func() { _, _ = io.Copy(in, out) })
					running.Go(func() { _, _ = io.Copy(out, in) })
				}
			}
			if l.down {
				_ = in.Close()
			}
			l.mu.Unlock()
		}
	})
	t.Cleanup(func() { _ = listener.Close(); l.cut(true); running.Wait() })
	return l
}

func (l *importLink) cut(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	l.down, l.conns = down, nil
}
