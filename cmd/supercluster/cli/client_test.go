package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/federation"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/cmd/supercluster/cli/traffic"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testio"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fake is a server that answers puts as a test says.
type fake struct {
	pb.UnimplementedConfigServiceServer
	pb.UnimplementedTenantServiceServer
	pb.UnimplementedWatchServiceServer

	mu      sync.Mutex
	puts    []*pb.PutConfigRequest
	answers []error // of puts, in order; then success
	watch   func(*pb.WatchRequest, grpc.ServerStreamingServer[pb.WatchResponse]) error
	// revision is the newest that it tells, 0: 41; duplicate: it knows every request id.
	revision  uint64
	duplicate bool
	hang      bool // puts are not answered
}

func (f *fake) ListTenants(context.Context, *pb.ListTenantsRequest) (*pb.ListTenantsResponse, error) {
	return &pb.ListTenantsResponse{Header: &pb.ReadHeader{Revision: cmp.Or(f.revision, 41)}}, nil
}

func (f *fake) PutConfig(ctx context.Context, r *pb.PutConfigRequest) (*pb.PutConfigResponse, error) {
	if f.hang {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.puts = append(f.puts, r)
	if len(f.answers) > 0 {
		err := f.answers[0]
		f.answers = f.answers[1:]
		return nil, status.ToGRPC(err)
	}
	return &pb.PutConfigResponse{Header: &pb.WriteHeader{Revision: 42, Duplicate: f.duplicate}}, nil
}

func (f *fake) Watch(r *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
	return f.watch(r, stream)
}

func (f *fake) got() []*pb.PutConfigRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.puts)
}

func (f *fake) start(t *testing.T, opts ...grpc.ServerOption) string {
	t.Helper()
	s := grpc.NewServer(opts...)
	pb.RegisterConfigServiceServer(s, f)
	pb.RegisterTenantServiceServer(s, f)
	pb.RegisterWatchServiceServer(s, f)
	return testgrpc.Serve(t, s).String()
}

// runCLI runs a command line and returns its standard output, standard error and exit code.
func runCLI(t *testing.T, env map[string]string, args ...string) (out, errOut string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	app := &cli.App{In: strings.NewReader(""), Out: &o, Err: &e, Getenv: func(name string) string { return env[name] }, Version: "test"}
	root := cli.New(app, cli.Commands{Resources: append(resource.KindCommands(app, nil),
		resource.ApplyCommand(app), resource.ConfigCommand(app),
		traffic.TrafficCommand(app), federation.FederationCommand(app))})
	root.SetArgs(args)
	err := root.ExecuteContext(t.Context())
	code = cli.Report(&e, err)
	return o.String(), e.String(), code
}

func TestInvoke_RetriesWithTheSameRequestID(t *testing.T) {
	unknown := fault.New(fault.OutcomeUnknown, "no answer")
	f := &fake{answers: []error{unknown, fault.New(fault.Unavailable, "no leader"), fault.New(fault.Busy, "queue is full")}}
	out, _, code := runCLI(t, map[string]string{"SUPERCLUSTER_SERVER": f.start(t)}, "config", "put", "a", "1")
	if code != 0 || out != "a: revision 42\n" {
		t.Fatalf("exit code %d, output %q", code, out)
	}
	puts := f.got()
	if len(puts) != 4 {
		t.Fatalf("the server got %d puts, want 4", len(puts))
	}
	first := puts[0].GetOptions()
	if first.GetRequestId() == "" || first.GetSeenRevision() != 41 {
		t.Errorf("options = %v, want a request id and what was seen before", first)
	}
	for _, p := range puts {
		if p.GetOptions().GetRequestId() != first.GetRequestId() {
			t.Errorf("a retry had another request id")
		}
	}
}

func TestInvoke_WhatCannotSucceedIsNotSentAgain(t *testing.T) {
	for _, kind := range []fault.Kind{fault.Invalid, fault.Denied, fault.Conflict, fault.IdempotencyExpired, fault.Exhausted, fault.Internal} {
		f := &fake{answers: []error{fault.New(kind, "no")}}
		_, errOut, code := runCLI(t, map[string]string{"SUPERCLUSTER_SERVER": f.start(t)}, "config", "put", "a", "1")
		if code != status.ExitCode(kind) || len(f.got()) != 1 || errOut != "error: no\n" {
			t.Errorf("%v: exit code %d, %d puts, error output %q", kind, code, len(f.got()), errOut)
		}
	}
}

func TestInvoke_GoesToTheNextServer(t *testing.T) {
	down, leaderless, good := "127.0.0.1:1", &fake{answers: slices.Repeat([]error{fault.New(fault.Unavailable, "no leader")}, 9)}, &fake{}
	servers := strings.Join([]string{down, leaderless.start(t), good.start(t)}, ",")
	_, errOut, code := runCLI(t, nil, "--server", servers, "config", "put", "a", "1")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, errOut)
	}
	if len(leaderless.got()) != 1 || len(good.got()) != 1 {
		t.Errorf("puts: %d at the server without a leader, %d at the good one; want one each", len(leaderless.got()), len(good.got()))
	}
}

func TestInvoke_GivesUpWithinTheTimeout(t *testing.T) {
	f := &fake{answers: slices.Repeat([]error{fault.New(fault.Unavailable, "no leader")}, 1000)}
	began := time.Now()
	_, errOut, code := runCLI(t, nil, "--server", f.start(t), "--timeout", "300ms", "config", "put", "a", "1")
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("gave up after %v", took)
	}
	// Where the time ended during a call, that one's outcome is not known.
	if code != status.ExitCode(fault.Unavailable) && code != status.ExitCode(fault.OutcomeUnknown) || !strings.HasPrefix(errOut, "error: ") {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
	if n := len(f.got()); n < 2 || n > 20 {
		t.Errorf("%d attempts in 300 ms: the pauses do not grow", n)
	}
}

func TestInvoke_AnUnknownOutcomeStaysUnknown(t *testing.T) {
	f := &fake{answers: append([]error{fault.New(fault.OutcomeUnknown, "who knows")}, slices.Repeat([]error{fault.New(fault.Unavailable, "no leader")}, 1000)...)}
	_, errOut, code := runCLI(t, nil, "--server", f.start(t), "--timeout", "200ms", "config", "put", "a", "1")
	id := f.got()[0].GetOptions().GetRequestId()
	if code != status.ExitCode(fault.OutcomeUnknown) || errOut != "error: who knows (repeat the command with --request-id "+id+": changes that were already applied are not applied twice)\n" {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
}

// After an unknown outcome only the region's answer to the request id settles it.
func TestInvoke_WhatSettlesAnUnknownOutcome(t *testing.T) {
	for kind, settles := range map[fault.Kind]bool{
		fault.Conflict: true, fault.Exists: true, fault.NotFound: true, fault.Exhausted: true, fault.IdempotencyExpired: true,
		fault.Unauthenticated: false, fault.Denied: false, fault.Unsupported: false, fault.Internal: false,
	} {
		f := &fake{answers: []error{fault.New(fault.OutcomeUnknown, "who knows"), fault.New(kind, "no")}}
		_, errOut, code := runCLI(t, nil, "--server", f.start(t), "config", "put", "a", "1")
		want, text := fault.OutcomeUnknown, "error: who knows ("
		if settles {
			want, text = kind, "error: no"
		}
		if code != status.ExitCode(want) || !strings.HasPrefix(errOut, text) {
			t.Errorf("%v: exit code %d, error output %q", kind, code, errOut)
		}
	}
}

// A server that took a read without a certificate of the client wants none: a write that it does not answer may have been applied.
func TestInvoke_AnUnknownOutcomeIsNoRefusedCertificate(t *testing.T) {
	cert := httptest.NewUnstartedServer(nil)
	cert.StartTLS()
	defer cert.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	testio.WriteFile(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate().Raw}))
	f := &fake{hang: true}
	server := f.start(t, grpc.Creds(credentials.NewServerTLSFromCert(&cert.TLS.Certificates[0])))
	_, errOut, code := runCLI(t, nil, "--server", server, "--ca", ca, "--timeout", "1s", "config", "put", "a", "1")
	if code != status.ExitCode(fault.OutcomeUnknown) || !strings.Contains(errOut, "--request-id") {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
}

// A command that is run again with the id that its error named is the same write: same id, and first sent when the first one was.
func TestRequestID(t *testing.T) {
	f := &fake{revision: 41, duplicate: true}
	server := f.start(t)
	run := func(args ...string) string {
		t.Helper()
		_, errOut, code := runCLI(t, nil, append(args, "--server", server)...)
		if code != 0 {
			t.Fatalf("%v: exit code %d: %s", args, code, errOut)
		}
		return errOut
	}
	run("config", "put", "a", "1")
	minted := f.got()[0].GetOptions().GetRequestId()
	f.revision = 99
	for _, tt := range []struct {
		id   string
		seen uint64
	}{{minted, 41}, {"release-7", 99}} {
		errOut := run("config", "put", "a", "1", "--request-id", tt.id)
		puts := f.got()
		if o := puts[len(puts)-1].GetOptions(); o.GetRequestId() != tt.id || o.GetSeenRevision() != tt.seen {
			t.Errorf("options %v, want id %s first sent at %d", o, tt.id, tt.seen)
		}
		if want := fmt.Sprintf("request id %q was already applied at revision 42: nothing was written\n", tt.id); errOut != want {
			t.Errorf("said %q, want %q", errOut, want)
		}
	}
}

// A kind of a later version is refused before anything of the file is written.
func TestApply_AKindOfALaterVersion(t *testing.T) {
	f := &fake{}
	file := filepath.Join(t.TempDir(), "all.yaml")
	testio.WriteFile(t, file, "kind: config\nname: a\nvalue: x\n---\nkind: zone\nname: b\n")
	_, errOut, code := runCLI(t, nil, "apply", "-f", file, "--server", f.start(t))
	if want := `all.yaml:5: unknown kind "zone"; this version supports tenant, `; code == 0 || !strings.Contains(errOut, want) || len(f.got()) != 0 {
		t.Errorf("exit code %d, %d writes, %q, want %q", code, len(f.got()), errOut, want)
	}
}

func TestInvoke_NobodyThere(t *testing.T) {
	_, errOut, code := runCLI(t, nil, "--server", "127.0.0.1:1", "config", "get", "a")
	if code != status.ExitCode(fault.Unavailable) || !strings.Contains(errOut, "cannot reach 127.0.0.1:1") || !strings.Contains(errOut, "supercluster dev") {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
}

// A server that is cut off from its region begins no watch after the newest revision; the next one does.
func TestFollow_BeginsAtTheNextServer(t *testing.T) {
	watch := func(kind fault.Kind, text string) *fake {
		return &fake{watch: func(*pb.WatchRequest, grpc.ServerStreamingServer[pb.WatchResponse]) error {
			return status.ToGRPC(fault.New(kind, "%s", text))
		}}
	}
	servers := watch(fault.Unavailable, "no leader").start(t) + "," + watch(fault.Denied, "the next one").start(t)
	if _, errOut, _ := runCLI(t, nil, "--server", servers, "config", "watch"); errOut != "error: the next one\n" {
		t.Errorf("error output %q", errOut)
	}
}

func TestFollow_ResumesWhereItStood(t *testing.T) {
	var mu sync.Mutex
	var from, lives []uint64
	f := &fake{watch: func(r *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
		mu.Lock()
		from, lives = append(from, r.GetFromRevision()), append(lives, r.GetFromIncarnation())
		n := len(from)
		mu.Unlock()
		if n == 3 {
			return status.ToGRPC(fault.New(fault.Compacted, "history is gone"))
		}
		event := &pb.Event{Type: pb.Event_TYPE_PUT, Kind: pb.Kind_KIND_CONFIG, Name: "a", Value: &pb.Event_Config{Config: &pb.Config{}}}
		if err := stream.Send(&pb.WatchResponse{Events: []*pb.Event{event}, Revision: uint64(10 * n), Incarnation: uint64(n + 6)}); err != nil {
			return err
		}
		return status.ToGRPC(fault.New(fault.Unavailable, "stopping"))
	}}
	out, errOut, code := runCLI(t, nil, "--server", f.start(t), "config", "watch", "--from-revision", "5", "--from-incarnation", "6")
	if code != status.ExitCode(fault.Compacted) || errOut != "error: history is gone\n" {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
	if !slices.Equal(from, []uint64{5, 11, 21}) || !slices.Equal(lives, []uint64{6, 7, 8}) {
		t.Errorf("the watch was opened from %v of the incarnations %v", from, lives)
	}
	if want := "10  put     config        a  text, 0 bytes\n20  put     config        a  text, 0 bytes\n"; out != want {
		t.Errorf("output %q, want %q", out, want)
	}
}
