package fleet

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

const (
	// Nodes is the number of servers.
	Nodes = 3
	// patience is how long a step may make no progress at all.
	patience = 3 * time.Minute
	operator = "operator"
)

// region is the servers, and an operator's access to them.
type region struct {
	*procs.Region
	client
	group  *procs.Group
	binary string
	ca     *testca.Authority
	tls    *tls.Config
	// spent is the CPU time of the server processes that have ended.
	spent time.Duration
}

func startRegion(ctx context.Context, group *procs.Group, binary string) (*region, error) {
	r := &region{group: group, binary: binary, ca: testca.New()}
	own := r.ca.Issue(testca.Names(operator))
	testca.Write(r.file("ca"), r.ca.Certificate)
	testca.Write(r.file("server"), r.ca.Issue(testca.Names("127.0.0.1")))
	testca.Write(r.file(operator), own)
	r.tls = &tls.Config{RootCAs: r.ca.Pool(), Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS13}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it does not fail
	if err := os.WriteFile(r.file("secrets.key"), []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var err error
	r.Region, err = group.StartRegionAt(starting, binary, Nodes, procs.Place{TLS: r.tls, Settings: map[string]any{
		"tls":       map[string]string{"cert": r.file("server.pem"), "key": r.file("server.key"), "client-ca": r.file("ca.pem")},
		"secrets":   map[string]string{"key": r.file("secrets.key")},
		"operators": []string{operator},
	}})
	if err != nil {
		return nil, err
	}
	r.conns, err = r.ConnectEach()
	return r, err
}

func (r *region) file(name string) string { return filepath.Join(r.group.Dir, name) }

// leader returns the index of the node that leads, and directs further calls to it.
func (r *region) leader(ctx context.Context) (node int, err error) {
	err = r.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		answer, err := pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{})
		if err != nil {
			return err
		}
		for n, name := range r.Nodes {
			if name == answer.GetLeader() {
				node = n
				r.current.Store(int32(n))
				return nil
			}
		}
		return status.Error(codes.Unavailable, "the region has no leader")
	})
	return node, err
}

// cli runs a command as the operator, and returns its output.
func (r *region) cli(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, r.binary, append(args, "--server", strings.Join(r.GRPC, ","), "--timeout", patience.String(),
		"--ca", r.file("ca.pem"), "--cert", r.file(operator+".pem"), "--key", r.file(operator+".key"))...)
	out, err := procs.Output(cmd)
	return []byte(out), err
}

// restart starts a server whose process has ended.
func (r *region) restart(node int) error {
	ended := r.Servers[node].Cmd.ProcessState
	r.spent += ended.UserTime() + ended.SystemTime()
	return r.Restart(node)
}

// cpu returns the CPU time of all servers so far.
func (r *region) cpu() time.Duration {
	total := r.spent
	for _, p := range r.Servers {
		total += p.CPU()
	}
	return total
}

// memory returns the mean resident memory of the servers.
func (r *region) memory() (bytes int64) {
	for _, p := range r.Servers {
		bytes += p.RSS()
	}
	return bytes / Nodes
}

// alive returns an error if a server has exited.
func (r *region) alive() error {
	for _, p := range r.Servers {
		if p.Exited() {
			return fmt.Errorf("server %s has exited:\n%s", p.Name, p.Tail())
		}
	}
	return nil
}
