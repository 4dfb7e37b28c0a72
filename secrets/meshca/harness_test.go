package meshca

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/workload"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/testring"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var web = workload.Name{Tenant: "default", Namespace: "default", Name: "web"}

// site is a region whose leader takes a step only when the test says so.
type site struct {
	*testring.Region
	t     *testing.T
	keys  keyring.Keys
	nodes map[string]*node
}

type node struct {
	*term
	ring *testring.Node
	held []Held
}

// ownID is the ID that testring gives its region.
var ownID = hex.EncodeToString([]byte{1, 15: 0})

func newSite(t *testing.T) (*site, *node) {
	s := &site{Region: testring.NewRegion(t), t: t, keys: keyring.Keys{Key: testring.NewKey()}, nodes: map[string]*node{}}
	s.Elect("")
	return s, s.start("n1")
}

func (*site) Changed() <-chan struct{} { return nil }

func (s *site) Call(ctx context.Context, name string, _ uint8, payload []byte) ([]byte, error) {
	if s.nodes[name].ring.Down.Load() {
		return nil, fault.New(fault.Unavailable, "down")
	}
	return s.nodes[name].Handle(ctx, "", payload)
}

// start adds a node, or restarts it.
func (s *site) start(name string, adjust ...func(*Config)) *node {
	n := &node{ring: s.Start(name, s.keys)}
	cfg := Config{
		Region: s, Views: s, RegionID: ownID, Domain: "example.org", LeafTTL: time.Hour, RegionKey: n.ring.RegionKey,
		Keyless: func(context.Context) error { return nil },
		Nodes:   func() []string { return slices.Sorted(maps.Keys(s.nodes)) }, Held: func() []Held { return n.held },
		Publish: func(_ context.Context, m *pb.MeshTrust) error { s.describe(1, "dc1", m); return nil },
		Log:     slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	}
	for _, fn := range adjust {
		fn(&cfg)
	}
	a, err := New(cfg)
	s.must(err)
	n.term, s.nodes[name] = &term{Authority: a}, n
	s.sync()
	return n
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) sync() {
	for _, n := range s.nodes {
		_, err := n.refresh()
		s.must(err)
	}
}

// describe writes the document of the region whose ID starts with a byte.
func (s *site) describe(id byte, name string, mesh *pb.MeshTrust) {
	region := [16]byte{id}
	value, err := proto.Marshal(&pb.Region{Id: hex.EncodeToString(region[:]), Name: name, Mesh: mesh})
	s.Must(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: region, Value: value}}, err)
	s.sync()
}

// pass lets a node lead before and after some time.
func (s *site) pass(leader *node, d time.Duration) {
	s.t.Helper()
	for _, pause := range []time.Duration{0, d} {
		time.Sleep(pause)
		s.sync()
		s.must(leader.step(s.t.Context()))
	}
	s.sync()
}

func (s *site) issue(n *node) workload.Leaf {
	s.t.Helper()
	leaf, err := n.Issue(s.t.Context(), web)
	s.must(err)
	return leaf
}

func (s *site) rotate(n *node, req *pb.RotateMeshCARequest) *pb.RotateMeshCAResponse {
	s.t.Helper()
	resp, err := n.Rotate(s.t.Context(), req, record.Writer{})
	s.must(err)
	s.sync()
	return resp
}

// want checks the stages of the certificates, and that the status mentions some texts.
func (s *site) want(n *node, stages string, texts ...string) {
	s.t.Helper()
	status, err := n.Status(s.t.Context())
	s.must(err)
	var got []string
	for _, d := range status.GetAuthorities() {
		got = append(got, strings.ToLower(strings.TrimPrefix(d.GetState().String(), "AUTHORITY_STATE_")))
	}
	if strings.Join(got, " ") != stages || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(status.String(), text) }) {
		s.t.Fatalf("want %s with %q, got %v", stages, texts, status)
	}
}

// verify checks a chain against roots in PEM format.
func verify(chain, roots string, at time.Time) error {
	all, err := parseCertificates(chain)
	if err != nil {
		return err
	}
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: at}
	opts.Roots.AppendCertsFromPEM([]byte(roots))
	opts.Intermediates.AppendCertsFromPEM([]byte(chain))
	_, err = all[0].Verify(opts)
	return err
}

func (n *node) roots() (text string) {
	for _, d := range n.Trust().All() {
		text += d.Roots
	}
	return text
}

func domainOf(id byte) string { return hex.EncodeToString([]byte{id, 15: 0}) + ".example.org" }

// peerMesh returns what the region whose ID starts with a byte publishes.
func (s *site) peerMesh(id byte) *pb.MeshTrust {
	root, err := s.nodes["n1"].newRoot(s.t.Context(), domainOf(id), time.Now())
	s.must(err)
	return &pb.MeshTrust{Sequence: 7, Domains: []*pb.TrustDomain{{Name: domainOf(id), Roots: [][]byte{root.GetAnchor()}}}}
}
