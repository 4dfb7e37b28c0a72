package standalone

import (
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/test/testutil/testca"
)

const testDirectory = "https://127.0.0.1:1/dir"

// issue stores the only ACME certificate of a site as if the CA had issued it, and returns the chain.
func (s *site) issue(until time.Time) string {
	r := s.start()
	m := proto.CloneOf(r.current.acme[0])
	leaf := testca.New().Issue(testca.Names(m.GetAcme().GetHosts()...), testca.Valid(until.Add(-48*time.Hour), until))
	m.Chain, m.Expires = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Certificate[0]})), timestamppb.New(until)
	m.Status = &pb.ACMEStatus{State: pb.ACMEState_ACME_STATE_ISSUED, IssuedFor: acmespec.Digest(m.GetAcme())}
	state := acmespec.State{Certificate: m, Secrets: &pb.StoredACMESecrets{Key: "key", AccountKey: "account"}}
	s.expect("write", acmeRegion{r}.dir().write(state), "")
	return m.GetChain()
}

// served starts a site, and returns the state of the certificate for a.example.
func (s *site) served() acmespec.State {
	r := s.start()
	r.serveACME(nil)
	r.store.replace(r.current, func(record.Key) bool { return false })
	c, _ := registry.AutomaticCertificate(r.store.latest.View(), s.Proxy.Namespace, "a.example")
	state, err := registry.OpenACME(r.key, c.Message)
	s.expect("open", err, "")
	return state
}

func (s *site) useACME(directory string) {
	s.Proxy.Gateway, s.Proxy.Site = SiteGateway, &Site{Email: "ops@example.org", Directory: directory}
}

func TestStored_OtherPaths(t *testing.T) {
	for name, c := range map[string]struct {
		directory      string
		left           time.Duration
		explicit, want bool
	}{
		"same CA": {testDirectory, time.Hour, false, true}, "other CA": {testDirectory + "2", time.Hour, false, false},
		"expired": {testDirectory, -time.Hour, false, false}, "--data-dir": {testDirectory, time.Hour, true, false},
	} {
		first, second, state := newSite(t), newSite(t), t.TempDir()
		for _, s := range []*site{first, second} {
			s.DataDir = filepath.Join(state, DefaultID(s.Paths))
			s.write("a.yaml", admin, web)
		}
		if c.explicit {
			second.DataDir = filepath.Join(state, "data")
		}
		first.useACME(testDirectory)
		second.useACME(c.directory)
		chain, got := first.issue(time.Now().Add(c.left)), second.served()
		if (got.Certificate.GetChain() == chain) != c.want || acmespec.Issued(got.Certificate) != c.want ||
			(got.Secrets.GetAccountKey() == "account") != c.want {
			t.Errorf("%s: the status is %v", name, got.Certificate.GetStatus())
		}
	}
}

func TestStored_DocumentBecomesAutomatic(t *testing.T) {
	for hosts, issued := range map[string]bool{"a.example": true, "a.example, b.example": false} {
		s := newSite(t)
		s.write("a.yaml", admin, web,
			fmt.Sprintf("{kind: certificate, name: c, acme: {hosts: [%s], accept_terms: true, directory: %q}}", hosts, testDirectory))
		chain := s.issue(time.Now().Add(time.Hour))
		s.write("a.yaml", admin, web)
		s.useACME(testDirectory)
		if got := s.served().Certificate; got.GetChain() != chain || acmespec.Issued(got) != issued {
			t.Errorf("%s: the certificate is %v", hosts, got)
		}
	}
}

func TestProblems_HostsWithoutHTTPS(t *testing.T) {
	s := newSite(t)
	s.useACME(testDirectory)
	s.write("a.yaml", admin, web,
		route("l", "hosts: [localhost], service: web"), route("p", "hosts: [p.example], service: web, listeners: [http]"))
	r := s.start()
	r.reloads.note(Report{}, fmt.Errorf("a rejected edit"))
	got := r.LastReload().Problems
	if len(got) != 2 || !strings.Contains(got[0], "no certificate for localhost") || !strings.Contains(got[1], "redirects p.example") ||
		!strings.Contains(fmt.Sprint(r.current.Warnings), strings.TrimPrefix(got[1], "A host has no HTTPS: ")) {
		t.Errorf("problems %q, warnings %q", got, r.current.Warnings)
	}
}
