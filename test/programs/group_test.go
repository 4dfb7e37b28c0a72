//go:build full

package programs

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// groupSession is the test of a program in a namespace that survives its region. Each region has one server and a network of its
// own, at a round trip of 80 ms from the others. The session has no single region, and its etcd client is that of eu.
type groupSession struct {
	*session
	fleet           *fleet.Fleet
	ca              *testca.Authority
	eu, us, witness *fleet.Region
}

// newGroupSession grants rules to the certificate and the token `default` in each region.
func newGroupSession(t *testing.T, rules string) *groupSession {
	if os.Getenv("SUPERCLUSTER_THIRD_PARTY") == "" {
		t.Skip("SKIP: requires Patroni and other programs; run tools/third-party.sh")
	}
	if err := wan.Unavailable(); err != nil {
		need.Missing(t, "cannot create network namespaces: %v", err)
	}
	names := []string{"eu", "us", "ap"}
	w, err := wan.New(names...)
	check(t, err)
	t.Cleanup(w.Close)
	s := &groupSession{session: &session{Shell: newShell(t), tenant: defaultTenant}, ca: testca.New()}
	testca.Write(s.Path("ca"), s.ca.Certificate)
	testca.Write(s.Path("client"), s.ca.Issue(testca.Names(defaultTenant)))
	testca.Write(s.Path(operator), s.ca.Issue(testca.Names(operator)))
	sites := fleet.GroupSites(names, 1, 1, 1)
	for i, site := range sites {
		w.Both(site.Name, names[(i+1)%len(names)], wan.Line{Delay: 40 * time.Millisecond})
		sites[i].Adjust = func(p *procs.Place) {
			site.Adjust(p)
			p.Host, p.CA = w.IP(site.Name), s.ca
		}
	}
	s.fleet, err = fleet.StartSites(s.ctx(), w, os.Getenv("SUPERCLUSTER_BINARY"), sites)
	s.Must(err)
	t.Cleanup(s.close)
	s.eu, s.us, s.witness = s.fleet.Regions[0], s.fleet.Regions[1], s.fleet.Regions[2]
	s.Must(s.fleet.JoinMembers(s.ctx()))
	s.lead(s.eu)
	for _, r := range s.fleet.Regions {
		s.cli(r, fmt.Sprintf(binding, defaultTenant, rules), "apply", "-f", "-")
	}
	s.etcd = s.clientIn(s.eu, clientv3.Config{Endpoints: s.eu.Etcd})
	return s
}

func (s *groupSession) close() {
	for _, r := range s.fleet.Regions {
		if s.Failed() {
			s.Logf("log of %s:\n%s", r.Name, r.Servers[0].Tail())
		}
		_ = r.Servers[0].Kill() // an orderly shutdown would wait for a quorum
	}
	s.fleet.Close()
}

func (s *groupSession) tlsConfig(name string) *tls.Config {
	return &tls.Config{RootCAs: s.ca.Pool(), Certificates: []tls.Certificate{s.ca.Issue(testca.Names(name))}}
}

func (s *groupSession) place(r *fleet.Region) procs.Place { return fleet.PlaceOf(s.fleet.WAN, r.Name) }

// clientIn returns an etcd client that runs in a region.
func (s *groupSession) clientIn(r *fleet.Region, config clientv3.Config) *clientv3.Client {
	config.TLS, config.Logger = s.tlsConfig(defaultTenant), zap.NewNop()
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(s.place(r).Dial)}
	client, err := clientv3.New(config)
	s.Must(err)
	s.Cleanup(func() { _ = client.Close() })
	return client
}

// cli runs a command of the operator in a region, and returns its output.
func (s *groupSession) cli(r *fleet.Region, input string, args ...string) string {
	s.Helper()
	there := s.Shell
	there.Enter, there.Env = s.place(r).Inside, []string{
		"HOME=" + s.Group.Dir, "SUPERCLUSTER_SERVER=" + r.GRPC[0], "SUPERCLUSTER_CA=ca.pem",
		"SUPERCLUSTER_CERT=" + operator + ".pem", "SUPERCLUSTER_KEY=" + operator + ".key",
	}
	out, err := there.Exec(input, append([]string{os.Getenv("SUPERCLUSTER_BINARY")}, args...)...)
	s.Must(err)
	return out
}

// lead makes a region the leader of the group, and waits until the group could lose any region.
func (s *groupSession) lead(r *fleet.Region) {
	s.Helper()
	s.Must(s.fleet.Survive(s.ctx(), r))
	s.eventually(r.Name+" to lead the group", func(ctx context.Context) error {
		leader, _, err := r.AwaitGroup(ctx, len(s.fleet.Regions))
		if err != nil {
			return err
		}
		return same(leader, r.Name)
	})
}

// setCut cuts a region off from the others, or connects it again.
func (s *groupSession) setCut(r *fleet.Region, cut bool) {
	for _, other := range s.fleet.Regions {
		if other != r {
			s.fleet.WAN.Change(r.Name, other.Name, func(l *wan.Line) { l.Cut = cut })
		}
	}
}

// lose kills the server of a region. Its network is silent too, so no connection is reset.
func (s *groupSession) lose(r *fleet.Region) {
	s.setCut(r, true)
	s.Must(r.Servers[0].Kill())
}

// restart brings a region back, and waits until it votes.
func (s *groupSession) restart(r *fleet.Region) {
	s.Helper()
	s.setCut(r, false)
	s.Must(r.Restart(0))
	_, _, err := r.AwaitGroup(s.ctx(), len(s.fleet.Regions))
	s.Must(err)
}
