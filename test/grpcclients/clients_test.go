package grpcclients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/clients/raw"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testio"
)

const root = "../.."

// client is one real client: how it is started, and what is missing when it cannot be.
type client struct {
	name    string
	command func() (cmd []string, missing string)
}

func clients(t *testing.T) []client {
	return []client{
		{"grpc-go", func() ([]string, string) {
			bin, err := goClient()
			if err != nil {
				t.Fatal(err)
			}
			return []string{bin}, ""
		}},
		{"node", func() ([]string, string) {
			modules, _ := filepath.Abs(filepath.Join(root, ".tools", "node", "node_modules"))
			if _, err := os.Stat(filepath.Join(modules, "@grpc", "grpc-js-xds")); err != nil {
				return nil, "Node's @grpc/grpc-js-xds"
			}
			return []string{"env", "NODE_PATH=" + modules, "node", "testdata/client.js"}, ""
		}},
		{"python", func() ([]string, string) {
			python, _ := filepath.Abs(filepath.Join(root, ".tools", "python", "bin", "python"))
			if exec.Command(python, "-c", "import grpc").Run() != nil {
				return nil, "Python's grpcio"
			}
			return []string{python, "testdata/client.py"}, ""
		}},
	}
}

// goClient builds ./goclient, for all tests.
var goClient = sync.OnceValues(func() (string, error) {
	bin := filepath.Join(programs, "goclient")
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", bin, "../../chaos/clients/goclient").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build goclient: %w: %s", err, out)
	}
	return bin, nil
})

// A real client finds both instances of a service, and only the other one after one has left.
func TestRealGRPCClients(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	binary := serverBinary(t)
	each(t, func(t *testing.T, command []string) {
		callWeb(t, binary, command, func(ctx context.Context, conn *grpc.ClientConn) error {
			return errors.Join(register(ctx, conn, "web", "b1", backend(t, "b1")), register(ctx, conn, "web", "b2", backend(t, "b2")))
		}, func(ctx context.Context, conn *grpc.ClientConn) error {
			takesPolicy(ctx, t, conn)
			_, err := pb.NewRegistryServiceClient(conn).DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Service: "web", Id: "b1"})
			return err
		})
	})
}

// A real client shares its calls among the services that a route for it names, and follows when the shares change.
func TestRealGRPCClients_Split(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	binary := serverBinary(t)
	split := func(ctx context.Context, conn *grpc.ClientConn, web, next uint32) error {
		_, err := pb.NewRegistryServiceClient(conn).PutRoute(ctx, &pb.PutRouteRequest{Route: &pb.Route{
			Name: "split", Hosts: []string{"web"}, Backends: []*pb.Backend{{Service: "web", Weight: &web}, {Service: "next", Weight: &next}},
		}})
		return err
	}
	each(t, func(t *testing.T, command []string) {
		callWeb(t, binary, command, func(ctx context.Context, conn *grpc.ClientConn) error {
			return errors.Join(register(ctx, conn, "web", "b1", backend(t, "b1")), register(ctx, conn, "next", "b2", backend(t, "b2")), split(ctx, conn, 1, 1))
		}, func(ctx context.Context, conn *grpc.ClientConn) error { return split(ctx, conn, 0, 1) })
	})
}

func register(ctx context.Context, conn *grpc.ClientConn, service, id string, port uint32) error {
	_, err := pb.NewRegistryServiceClient(conn).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: service, Id: id, Address: "127.0.0.1", Port: port}})
	return err
}

// serverBinary is the one of SUPERCLUSTER_BINARY, or built here.
func serverBinary(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("SUPERCLUSTER_BINARY"); given != "" {
		return given
	}
	bin := filepath.Join(t.TempDir(), "supercluster")
	if out, err := exec.Command("go", "build", "-o", bin, "../../cmd/supercluster").CombinedOutput(); err != nil {
		t.Fatalf("build the server: %v: %s", err, out)
	}
	return bin
}

// callWeb starts a region and a client of its service web. begin makes two backends that answer; move, after which only the second one may,
// is called when the client has seen both.
func callWeb(t *testing.T, binary string, command []string, begin, move func(context.Context, *grpc.ClientConn) error) {
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	group, err := procs.NewGroup()
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	address, _ := startDev(ctx, t, group, binary, "")
	conns, err := procs.Dial(address, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer conns[0].Close()
	if err := begin(ctx, conns[0]); err != nil {
		t.Fatal(err)
	}
	bootstrap := filepath.Join(group.Dir, "xds.json")
	out, err := exec.CommandContext(ctx, binary, "proxy", "bootstrap", "--grpc", "my-client", "--server", address).Output()
	if err != nil {
		t.Fatalf("proxy bootstrap --grpc: %v", err)
	}
	testio.WriteFile(t, bootstrap, out)
	runClient(ctx, t, command, bootstrap, func() {
		if err := move(ctx, conns[0]); err != nil {
			t.Error(err)
		}
	})
}

// runClient starts a client, calls leave when it has seen both backends, and wants it to say that it moved.
func runClient(ctx context.Context, t *testing.T, command []string, bootstrap string, leave func()) {
	t.Helper()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "GRPC_XDS_BOOTSTRAP="+bootstrap)
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var said []string
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		said = append(said, lines.Text())
		if lines.Text() == "both" {
			leave()
		}
	}
	if err := cmd.Wait(); err != nil || len(said) == 0 || said[len(said)-1] != "moved" {
		t.Errorf("the client ended with %v and said %q, want it to end with \"moved\"", err, said)
	}
}

// backend is a gRPC server that answers calls with its id. /t.Flaky/C succeeds only as a retry, and /t.Slow/C outlasts a
// short deadline.
func backend(t *testing.T, id string) uint32 {
	t.Helper()
	l := testio.Listen(t)
	server := grpc.NewServer(grpc.ForceServerCodec(raw.Codec{}), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var request []byte
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		ctx := stream.Context()
		switch method, _ := grpc.Method(ctx); {
		case method == "/t.Flaky/C" && len(metadata.ValueFromIncomingContext(ctx, "grpc-previous-rpc-attempts")) == 0:
			return status.Error(codes.Unavailable, "try again")
		case method == "/t.Slow/C":
			select { // Python does not send the deadline of a route
			case <-ctx.Done():
				return status.FromContextError(ctx.Err()).Err()
			case <-time.After(callTimeout * 2 / 3):
			}
		}
		answer := []byte(id)
		return stream.SendMsg(&answer)
	}))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return uint32(l.Addr().(*net.TCPAddr).Port)
}

// startDev starts `supercluster dev` on free ports, its gRPC on an address if one is given, and gives that address.
func startDev(ctx context.Context, t *testing.T, group *procs.Group, binary, grpc string) (string, *procs.Process) {
	t.Helper()
	ports, err := procs.FreePorts(7)
	if err != nil {
		t.Fatal(err)
	}
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", ports[i]) }
	if grpc == "" {
		grpc = at(1)
	}
	p, err := group.Start("dev", binary, "dev", "--http", at(0), "--grpc", grpc, "--dns", at(2), "--raft", at(3), "--probe", at(4), "--admin", at(5), "--federation", at(6))
	if err != nil {
		t.Fatal(err)
	}
	err = procs.WaitUntil(ctx, "dev", func(context.Context) bool { return strings.Contains(p.Tail(), "\nready in ") }, p)
	if err != nil {
		t.Fatal(err)
	}
	return grpc, p
}
