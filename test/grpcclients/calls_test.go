package grpcclients

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	xdsclient "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/clients/raw"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// callTimeout is also in the programs in testdata. It is less than the 15 s for which clients wait for a missing resource.
const callTimeout = 12 * time.Second

// caller repeats a call, which is "TARGET PATH [NAME=VALUE...]". A # in a value stands for the number of the repetition.
// Each result is the ID of a backend, or a status code.
type caller func(call string, count int) (results []string)

// shares are the fractions of calls with each result.
type shares map[string]float64

func (c caller) shares(call string, count int) shares {
	all := shares{}
	for _, result := range c(call, count) {
		if code, err := strconv.Atoi(result); err == nil {
			result = codes.Code(code).String()
		}
		all[result] += 1 / float64(count)
	}
	return all
}

// like reports whether both have the same results, in about the same shares.
func (s shares) like(o shares) bool {
	for result, share := range s {
		if o[result] == 0 || math.Abs(share-o[result]) > 0.1 {
			return false
		}
	}
	return len(s) == len(o)
}

// callerOf returns a caller in this process, which keeps a channel for each target.
func callerOf(t *testing.T, dial func(target string) (string, grpc.DialOption)) caller {
	channels := map[string]*grpc.ClientConn{}
	return func(call string, count int) (results []string) {
		words := strings.Fields(call)
		if channels[words[0]] == nil {
			address, option := dial(words[0])
			conn := testgrpc.Dial(t, address, option)
			channels[words[0]] = conn
		}
		for n := range count {
			ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
			for _, header := range words[2:] {
				name, value, _ := strings.Cut(strings.ReplaceAll(header, "#", strconv.Itoa(n)), "=")
				ctx = metadata.AppendToOutgoingContext(ctx, name, value)
			}
			var id []byte
			if err := channels[words[0]].Invoke(ctx, words[1], &[]byte{}, &id, grpc.ForceCodec(raw.Codec{})); err != nil {
				id = []byte(strconv.Itoa(int(status.Code(err))))
			}
			cancel()
			results = append(results, string(id))
		}
		return results
	}
}

// programCaller starts a program that reads "TARGET PATH COUNT [NAME=VALUE...]" and prints the results, a line each.
func programCaller(t *testing.T, bootstrap string, command ...string) caller {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "GRPC_XDS_BOOTSTRAP="+bootstrap), os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	lines := bufio.NewScanner(out)
	return func(call string, count int) []string {
		_, err := fmt.Fprintln(in, strings.Join(slices.Insert(strings.Fields(call), 2, strconv.Itoa(count)), " "))
		if err != nil || !lines.Scan() {
			t.Fatalf("the client has ended: %v", cmp.Or(err, lines.Err()))
		}
		return strings.Fields(lines.Text())
	}
}

// mesh is a region, and the namespace of its clients.
type mesh struct {
	region
	t                 *testing.T
	binary, namespace string
	// flags are the credential of commands, and proxyFlags what a bootstrap needs besides.
	flags, proxyFlags []string
}

func startMesh(t *testing.T) mesh {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	m := mesh{t: t, binary: serverBinary(t), namespace: "staging"}
	m.region = startRegion(t.Context(), t, newGroup(t), m.binary, "")
	m.run("namespace", "create", "staging")
	return m
}

func (m mesh) run(args ...string) string {
	m.t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(m.t.Context(), m.binary, slices.Concat(args, m.flags, []string{"--server", m.address})...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		m.t.Fatalf("%v: %v: %s", args, err, &stderr)
	}
	return string(out)
}

// put writes a resource in the text format, by default to the namespace of the clients.
func (m mesh) put(format string, args ...any) {
	m.t.Helper()
	text, r := fmt.Sprintf(format, args...), &pb.Resource{}
	if !strings.Contains(text, `{namespace:`) {
		text = strings.Replace(text, "{", fmt.Sprintf("{namespace: %q ", m.namespace), 1)
	}
	if err := prototext.Unmarshal([]byte(strings.ReplaceAll(text, "kind: ", "kind: TARGET_KIND_")), r); err != nil {
		m.t.Fatalf("%s: %v", text, err)
	}
	if f := r.GetFault(); f != nil {
		f.Until = timestamppb.New(time.Now().Add(time.Hour))
	}
	if _, err := pb.NewResourceServiceClient(m.conn).PutResource(m.t.Context(), &pb.PutResourceRequest{Resource: r}); err != nil {
		m.t.Fatalf("%s: %v", text, err)
	}
}

// serve defines a gRPC service, with an instance for each weight. Their IDs are the prefix and 1, 2 and so on.
func (m mesh) serve(namespace, service, prefix string, weights ...uint32) {
	m.t.Helper()
	m.put(`service {namespace: %q name: %q protocol: PROTOCOL_GRPC}`, namespace, service)
	for n, weight := range weights {
		id := prefix + strconv.Itoa(n+1)
		m.add(&pb.Instance{Namespace: namespace, Service: service, Id: id, Port: backend(m.t, id), Weight: weight})
	}
}

func (m mesh) add(i *pb.Instance) {
	m.t.Helper()
	i.Address = "127.0.0.1"
	if _, err := pb.NewRegistryServiceClient(m.conn).RegisterInstance(m.t.Context(), &pb.RegisterInstanceRequest{Instance: i}); err != nil {
		m.t.Fatal(err)
	}
}

// client starts a gRPC client with a new bootstrap.
func (m mesh) client(t *testing.T, language string) caller {
	flags := slices.Concat(m.flags, m.proxyFlags, []string{"--server", m.address, "-n", m.namespace})
	return startClient(t, language, writeBootstrap(t.Context(), t, m.binary, strings.TrimSpace, flags...))
}

func startClient(t *testing.T, language, bootstrap string) caller {
	switch language {
	case "grpc-go":
		text, readErr := os.ReadFile(bootstrap)
		resolver, err := xdsclient.NewXDSResolverWithConfigForTesting(text)
		if err := cmp.Or(readErr, err); err != nil {
			t.Fatal(err)
		}
		return callerOf(t, func(target string) (string, grpc.DialOption) { return "xds:///" + target, grpc.WithResolvers(resolver) })
	case "java":
		jars := filepath.Join(cmp.Or(os.Getenv("SUPERCLUSTER_THIRD_PARTY"), filepath.Join(root, ".tools", "third-party")), "grpc-xds")
		if _, err := os.Stat(jars); err != nil {
			need.Missing(t, "gRPC for Java is missing: run tools/third-party.sh install")
		}
		return programCaller(t, bootstrap, "java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"), "testdata/Calls.java")
	}
	all := clients(t)
	command, missing := all[slices.IndexFunc(all, func(c client) bool { return c.name == language })].command()
	if missing != "" {
		need.Missing(t, "%s is missing: run tools/install.sh --all", missing)
	}
	command[len(command)-1] = strings.Replace(command[len(command)-1], "client", "calls", 1)
	return programCaller(t, bootstrap, command...)
}

// sidecar starts an Envoy, and returns a caller that sends each target to it as the authority.
func (m mesh) sidecar() caller {
	listen := testxds.LocalAddress(procs.FreePort(m.t))
	args := []string{"proxy", "bootstrap", "envoy-" + m.namespace, "--role", "sidecar", "--services", "all", "--listen", listen}
	bootstrap := m.run(slices.Concat(args, m.proxyFlags, []string{"-n", m.namespace})...)
	procs.RunEnvoy(m.t, testxds.EnvoyBinary(m.t), bootstrap)
	wait.For(m.t, testxds.Patience, "Envoy to listen", func() bool {
		conn, err := net.Dial("tcp", listen)
		return err == nil && conn.Close() == nil
	})
	return callerOf(m.t, func(target string) (string, grpc.DialOption) { return listen, grpc.WithAuthority(target) })
}

func (m mesh) requireNoRejections(t *testing.T) {
	t.Helper()
	list, err := pb.NewProxyServiceClient(m.conn).ListProxies(t.Context(), &pb.ListProxiesRequest{})
	if err != nil || len(list.GetProxies()) == 0 {
		t.Fatalf("the clients are %v, %v", list, err)
	}
	for _, p := range list.GetProxies() {
		for _, of := range p.GetTypes() {
			if of.GetNacks() > 0 {
				t.Fatalf("%s rejects a %s: %s", p.GetUserAgent(), of.GetType(), of.GetNack())
			}
		}
	}
}
