package node

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/node/devmode"
	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
)

// secretSite is one of several regions, with the clients and the namespace that a test uses.
type secretSite struct {
	*devmode.Region
	t         *testing.T
	ctx       context.Context
	all       *testdev.Regions
	secrets   pb.SecretServiceClient
	resources pb.ResourceServiceClient
	tenant    string
	conn      *grpc.ClientConn
}

func startSecretSites(t *testing.T, listeners ...string) (dc1, dc2, dc3 secretSite) {
	t.Helper()
	need.Server(t)
	flags := map[string][]string{}
	for _, name := range listeners {
		port, err := procs.FreeDevPort(3)
		if err != nil {
			t.Fatal(err)
		}
		flags[name] = []string{fmt.Sprint("127.0.0.1:", port)}
	}
	d, _ := startRegions(t, 3, flags)
	ctx := within(t, 5*time.Minute)
	site := func(r *devmode.Region) secretSite {
		conn, err := grpc.NewClient(r.Config.Listen.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.WaitForReady(true)),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, MaxDelay: 20 * time.Millisecond}, MinConnectTimeout: time.Minute}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return secretSite{r, t, ctx, d, pb.NewSecretServiceClient(conn), pb.NewResourceServiceClient(conn), "default", conn}
	}
	return site(d.All[0]), site(d.All[1]), site(d.All[2])
}

func (s secretSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.Config.Region, err)
	}
}

// try runs a command against the region, and returns its output.
func (s secretSite) try(line string) (string, error) {
	out, err := exec.CommandContext(s.ctx, "supercluster", append(strings.Fields(line), "--server", s.Config.Listen.GRPC)...).CombinedOutput()
	return string(out), err
}

// run runs a command that must succeed, or fail if it starts with "!", and whose output must contain
// some texts.
func (s secretSite) run(line string, texts ...string) {
	s.t.Helper()
	line, fails := strings.CutPrefix(line, "!")
	out, err := s.try(line)
	if fails != (err != nil) {
		s.t.Fatalf("%s: %s: %v\n%s", s.Config.Region, line, err, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.t.Fatalf("%s: %s: the output lacks %q:\n%s", s.Config.Region, line, text, out)
		}
	}
}

// until waits until the text that got returns contains want.
func (s secretSite) until(want string, got func() string) {
	s.t.Helper()
	if !wait.Until(time.Minute, 10*time.Millisecond, func() bool { return strings.Contains(got(), want) }) {
		s.t.Fatalf("%s: got %.300s, want %.300s", s.Config.Region, got(), want)
	}
}

// put writes a version, and sets the regions if there are any.
func (s secretSite) put(name, value string, regions ...string) {
	s.t.Helper()
	req := &pb.PutSecretRequest{Tenant: s.tenant, Name: name, Value: &pb.SecretValue{Fields: map[string]string{"password": value}}}
	if len(regions) > 0 {
		req.Settings, req.Update = &pb.SecretSettings{Regions: regions}, []string{"regions"}
	}
	_, err := s.secrets.PutSecret(s.ctx, req)
	s.must(err)
}

// reads waits until reading a version returns a value, or an error with that text.
func (s secretSite) reads(name string, version uint64, want string) {
	s.t.Helper()
	s.until(want, func() string {
		r, err := s.secrets.RevealSecret(s.ctx, &pb.RevealSecretRequest{Tenant: s.tenant, Name: name, Version: version})
		return fmt.Sprint(r.GetValue().GetFields()["password"], err)
	})
}

// secret returns the metadata of a secret, or nil.
func (s secretSite) secret(name string) *pb.Secret {
	r, _ := s.resources.GetResource(s.ctx, &pb.GetResourceRequest{Kind: "secret", Tenant: s.tenant, Name: name})
	return r.GetResource().GetSecret()
}

// reports waits until the status of a secret has a problem or an error for a region with a text.
func (s secretSite) reports(name, want string) {
	s.t.Helper()
	s.until(want, func() string {
		status := s.secret(name).GetStatus()
		text := "problem=" + status.GetReplicationProblem() + ";"
		for _, r := range status.GetReplicas() {
			text += fmt.Sprintf("%s@%d=%s;", r.GetRegion(), r.GetVersion(), r.GetError())
		}
		return text
	})
}

// records returns the records of a kind in the store of the region.
func (s secretSite) records(kind record.Kind) (all []record.Record) {
	s.t.Helper()
	_, err := s.Running().Region.Load(s.ctx, func(r record.Record) error {
		all = append(all, r)
		return nil
	}, kind)
	s.must(err)
	return all
}

// restart stops the region, calls down, and starts the region again.
func (s secretSite) restart(down func()) {
	s.t.Helper()
	s.Stop()
	down()
	s.must(s.Start(s.ctx))
}
