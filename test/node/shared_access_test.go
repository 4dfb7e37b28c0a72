package node

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/need"
)

const (
	tokenRejected = "not valid in this region"
	tokenDenied   = "missing permission"
	tokenAllowed  = "<nil>"
)

// sharingSite is a region in the tests of shared access.
type sharingSite struct{ secretSite }

// startSharingSites starts three regions, of which dc2 and dc3 accept the access that dc1 shares.
func startSharingSites(t *testing.T, listeners ...string) (dc1, dc2, dc3 sharingSite) {
	need.Server(t)
	a, b, c := startSecretSites(t, listeners...)
	id := a.Running().Identity.RegionID
	for _, s := range []secretSite{b, c} {
		tenant, _, err := s.Running().DefaultIDs(s.ctx)
		s.must(err)
		_, err = s.Running().Region.Propose(s.ctx, rbac.AcceptSharedOp(id, id, tenant, record.Writer{Actor: "test"}))
		s.must(err)
	}
	return sharingSite{a}, sharingSite{b}, sharingSite{c}
}

// linkCommand returns the command that links the tenant of this region in another one.
func (s sharingSite) linkCommand() string {
	return fmt.Sprintf("tenant link %x --region %s --as default ", s.Running().Identity.RegionID, s.Config.Region)
}

// applying returns the command that applies some documents.
func (s sharingSite) applying(documents ...string) string {
	file := filepath.Join(s.t.TempDir(), "documents.yaml")
	s.must(os.WriteFile(file, []byte(strings.Join(documents, "\n---\n")), 0o600))
	return "apply -f " + file
}

func (s sharingSite) prints(line, want string) {
	s.t.Helper()
	s.until(want, func() string { out, _ := s.try(line); return out })
}

// token creates a shared token, and returns a context that sends it.
func (s sharingSite) token(name, regions string) context.Context {
	s.t.Helper()
	out, err := s.try("token create " + name + " --regions " + regions)
	if err != nil {
		s.t.Fatal(err, out)
	}
	return metadata.AppendToOutgoingContext(s.ctx, "authorization", "Bearer "+regexp.MustCompile(`sct_\w+`).FindString(out))
}

// lists waits until listing a kind with a token has a result.
func (s sharingSite) lists(token context.Context, kind, want string) {
	s.t.Helper()
	s.until(want, func() string {
		_, err := s.resources.ListResources(token, &pb.ListResourcesRequest{Kind: kind})
		return fmt.Sprint(err)
	})
}

// watch opens a stream, and returns a function that waits until a revocation ends it.
func (s sharingSite) watch(token context.Context) (ended func()) {
	conn, err := grpc.NewClient(s.Config.Listen.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()))
	s.must(err)
	s.t.Cleanup(func() { _ = conn.Close() })
	stream, err := pb.NewWatchServiceClient(conn).Watch(token, &pb.WatchRequest{Kind: pb.Kind_KIND_CONFIG})
	s.must(err)
	_, err = stream.Header()
	s.must(err)
	return func() {
		for err == nil {
			_, err = stream.Recv()
		}
		requireKind(s.t, status.FromGRPC(err), fault.Unauthenticated, "was revoked")
	}
}

func sharedBinding(name, role string, tokens ...string) string {
	return fmt.Sprintf("{kind: binding, name: %s, regions: [dc2, dc3], roles: [%s], subjects: [{token: %s}]}", name, role, strings.Join(tokens, "}, {token: "))
}

func sharedRole(kinds string) string {
	return "{kind: role, name: deploy, regions: [dc2, dc3], rules: [{verbs: ['*'], kinds: [" + kinds + "]}]}"
}

func TestSharedAccess_Tokens(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	link := dc1.linkCommand()
	dc2.run(link+"--accept-access=false", "not accepted")
	ci, other := dc1.token("ci", "dc2,dc3"), dc1.token("other", "dc2")
	apply := dc1.applying(sharedRole("config, role"), sharedBinding("ci", "deploy", "ci", "other"))
	dc1.run(apply)
	dc1.run("get binding ci -o yaml", "- dc3")
	dc2.prints("rbac shared -o yaml", "bindings: 1")
	dc2.lists(ci, "config", tokenRejected)
	dc2.run(link + "--accept-access")
	dc2.run(link) // keeps the setting
	for _, s := range []sharingSite{dc1, dc2, dc3} {
		s.lists(ci, "config", tokenAllowed)
	}
	dc3.lists(other, "config", tokenRejected)
	dc2.run("token list", "ci@dc1", "deploy@dc1", "dc2,dc3")
	dc2.lists(ci, "role", tokenDenied)
	dc2.run(link + "--accept-access --ceiling-kinds *")
	dc2.lists(ci, "role", tokenAllowed)
	checkSharingErrors(dc1, dc2)

	ended := dc2.watch(ci)
	dc1.restart(func() {
		dc2.lists(ci, "config", tokenAllowed)
		dc2.run("token revoke ci@dc1", "only to this region")
		ended()
		const byName = "tenant link default --region dc1 --as default "
		dc2.run(byName + "--accept-access --ceiling-kinds flag")
		dc2.lists(other, "config", tokenDenied)
		dc2.run(byName + "--accept-access=false")
		dc2.lists(other, "config", tokenRejected)
		dc2.run(link + "--accept-access")
	})
	dc1.token("later", "dc3")
	dc3.prints("token list", "later@dc1")
	dc2.lists(ci, "config", tokenRejected)
	ended = dc3.watch(ci)
	began := time.Now()
	dc1.run("token revoke ci")
	ended()
	t.Logf("the revocation ended a stream in another region after %s", time.Since(began))
	ci = dc1.token("ci", "dc2,dc3")
	dc2.lists(ci, "config", tokenAllowed)

	dc2.run(link + "--remove --yes")
	dc2.lists(ci, "config", tokenRejected)
	dc2.run(link)
	dc2.prints("rbac shared", "not accepted")
	dc2.lists(ci, "config", tokenRejected)
	dc3.lists(ci, "config", tokenAllowed)
	dc3.run("region peer remove dc1 --yes")
	dc3.lists(ci, "config", tokenRejected)
	dc3.until("found: false", func() string { // peering again must not bring the opt-in back
		setting := rbac.Item{Tenant: 1, Type: rbac.ItemLink, Name: fmt.Sprintf("%x", dc1.Running().Identity.RegionID)}
		_, found := dc3.Running().Live.View().Policy().Setting(setting.Key().Name)
		return fmt.Sprint("found: ", found)
	})
}

func checkSharingErrors(dc1, dc2 sharingSite) {
	const rules, subjects = "rules: [{verbs: [get], kinds: [config]}]}", "subjects: [{token: ci}]}"
	dc1.run(dc1.applying("{kind: role, tenant: '*', name: wide, "+rules, "{kind: role, name: local, "+rules))
	for document, want := range map[string]string{
		"{kind: binding, tenant: '*', name: bad, regions: [dc2], roles: [admin], " + subjects:      "region-wide access cannot be shared",
		"{kind: role, tenant: '*', name: bad, regions: [dc2], " + rules:                            "region-wide access cannot be shared",
		"{kind: binding, name: bad, regions: [dc2], roles: [admin], subjects: [{certificate: a}]}": "must be a token",
		sharedBinding("bad", "wide", "ci"):                                                         "is a region-wide role",
		sharedBinding("bad", "local", "ci"):                                                        `is not shared with region "dc2"`,
	} {
		dc1.run("!"+dc1.applying(document), want)
	}
	dc1.run("!get binding bad", "there is no binding")
	dc1.run("!token create bad --region-wide --regions dc2", "region-wide access cannot be shared")
	dc1.run("!token create bad --regions dc9", "is not a peer")
	dc1.run("!token create bad --regions dc1", "is the local region")
	dc2.run("!"+dc1.linkCommand()+"--ceiling-verbs get", "--accept-access")
	dc2.run("!"+dc1.linkCommand()+"--accept-access --ceiling-kinds cluster", "affects the whole region")
	dc2.run("!"+dc1.linkCommand()+"--accept-access --remove", "not valid with remove")
}

func (s sharingSite) newCertificate(name string) *pb.TLSCertificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	template := &x509.Certificate{DNSNames: []string{"shop.example"}, NotAfter: time.Now().Add(time.Hour)}
	leaf, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	return &pb.TLSCertificate{
		Name: name, Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf})),
		Key: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
	}
}

func (s sharingSite) putCertificate(m *pb.TLSCertificate, regions ...string) error {
	m.Regions = regions
	_, err := s.resources.PutResource(s.ctx, &pb.PutResourceRequest{Resource: registry.ResourceOf(record.KindCertificate, m)})
	return status.FromGRPC(err)
}

// servesKey waits until gateways would get a private key for a certificate, or "none".
func (s sharingSite) servesKey(name, want string) {
	s.t.Helper()
	s.until("key: "+want, func() string {
		in := registry.NamespaceOf("", "")
		c, ok := s.Running().Live.View().Certificate(in, name)
		if !ok {
			return "key: none"
		}
		key, err := registry.OpenKey(s.Running().Secrets.Ring.Envelope(), in, c.Message)
		return fmt.Sprint("key: ", key, err)
	})
}

func TestSharedAccess_Certificates(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	first, renewed, own := dc1.newCertificate("shop"), dc1.newCertificate("shop"), dc1.newCertificate("shop")
	dc2.run(dc1.linkCommand() + "--accept-access --ceiling-kinds config")
	dc1.must(dc1.putCertificate(first, "dc2"))
	dc1.prints("federation status", "must accept shared access")
	dc2.servesKey("shop", "none")
	dc2.run(dc1.linkCommand() + "--accept-access")
	dc2.servesKey("shop", first.GetKey())
	dc2.run("get certificate shop -o yaml", "origin: dc1")
	sent, rec := dc1.records(record.KindCertificateReplica)[0].Value, &pb.StoredSecretReplica{}
	if dc1.must(proto.Unmarshal(sent, rec)); len(rec.GetRecipients()) != 1 || bytes.Contains(sent, []byte("PRIVATE KEY")) {
		t.Error("the key is not encrypted for dc2 alone")
	}
	keyless := &pb.TLSCertificate{Name: "shop", Chain: first.GetChain()}
	requireKind(t, dc1.putCertificate(keyless, "dc2", "dc3"), fault.Invalid, "required to add a region")
	requireKind(t, dc2.putCertificate(keyless), fault.Invalid, "required to replace a copy")

	dc3.must(dc3.putCertificate(own))
	dc1.must(dc1.putCertificate(renewed, "dc2", "dc3"))
	dc2.servesKey("shop", renewed.GetKey())
	dc3.prints("federation status", "it hides the certificate")
	dc3.servesKey("shop", own.GetKey())
	dc3.run("delete certificate shop")
	dc3.servesKey("shop", renewed.GetKey())
	dc1.must(dc1.putCertificate(renewed, "dc2"))
	dc3.servesKey("shop", "none")

	dc3.run(dc1.linkCommand() + "--accept-access --ceiling-kinds certificate --ceiling-verbs put")
	dc1.must(dc1.putCertificate(renewed, "dc2", "dc3"))
	dc3.servesKey("shop", renewed.GetKey())
	dc3.run(dc1.linkCommand() + "--accept-access --ceiling-verbs get,list")
	dc3.prints("federation status", "no longer follows its origin")

	dc2.run("region peer remove dc1 --yes")
	dc2.prints("federation status", "no longer follows its origin")
	dc2.servesKey("shop", renewed.GetKey())
}

func TestSharedAccess_Restore(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	kept, revoked, replaced, local := dc1.token("kept", "dc2"), dc1.token("revoked", "dc2"), dc1.token("replaced", "dc2"), dc1.token("local", "dc2")
	dc1.run(dc1.applying(sharedRole("config, flag, schema"), sharedBinding("all", "deploy", "kept", "replaced", "local"), sharedBinding("more", "reader", "kept")))
	certificate := dc1.newCertificate("shop")
	dc1.must(dc1.putCertificate(certificate, "dc2"))
	dc2.servesKey("shop", certificate.GetKey())
	dc2.lists(kept, "route", tokenAllowed)
	dc2.lists(local, "flag", tokenAllowed)
	backup1, backup2 := t.TempDir(), t.TempDir()
	dc1.run("backup create --out " + backup1)
	dc2.run("backup create --out " + backup2)

	dc2.run("token revoke local@dc1")
	dc2.run(dc1.linkCommand() + "--accept-access --ceiling-kinds config,flag,route,certificate")
	dc1.run("token revoke revoked")
	dc1.run("token revoke replaced")
	dc1.run("delete binding more")
	dc1.run("delete certificate shop")
	dc1.run(dc1.applying(sharedRole("config, schema")))
	successor := dc1.token("replaced", "dc2")
	check := func() {
		t.Helper()
		for _, s := range []sharingSite{dc1, dc2} {
			s.lists(successor, "config", tokenAllowed)
			s.lists(successor, "flag", tokenDenied)
			s.lists(revoked, "config", tokenRejected)
			s.lists(replaced, "config", tokenRejected)
			s.lists(kept, "config", tokenAllowed)
		}
		dc2.lists(kept, "route", tokenDenied)
		dc2.lists(kept, "schema", tokenDenied)
		dc2.lists(local, "config", tokenRejected)
		dc2.servesKey("shop", "none")
	}
	check()

	dc1.restoreFrom(backup1)
	dc1.prints("federation status", "after the restored backup")
	dc1.token("marker", "dc2,dc3")
	dc2.prints("token list", "marker@dc1")
	dc3.prints("token list", "marker@dc1")
	check()
	dc2.restoreFrom(backup2)
	check()
}

// holds waits until the region has a number of access replicas whose names start with a prefix.
func (s sharingSite) holds(prefix string, want int) {
	s.t.Helper()
	s.until(fmt.Sprintf("(%d)", want), func() string {
		n := 0
		_, err := s.Running().Region.Load(s.ctx, func(r record.Record) error {
			if strings.HasPrefix(r.Key.Name, prefix) {
				n++
			}
			return nil
		}, record.KindAccessReplica)
		return fmt.Sprintf("(%d) %v", n, err)
	})
}

// hasSettings waits until exactly some links have an access setting, given as REGION=ACCEPTS.
func (s sharingSite) hasSettings(want ...string) {
	s.t.Helper()
	s.until(fmt.Sprint(want), func() string {
		var got []string
		for _, link := range s.Running().Live.View().Policy().SharedAccess(1) {
			got = append(got, fmt.Sprint(link.GetRegion(), "=", link.GetAccess().GetAccept()))
		}
		return fmt.Sprint(got)
	})
}

// No replica shows these withdrawals: dc2 shares nothing, and the channel does not carry the setting for dc3.
func TestSharedAccess_UnsentWithdrawalsSurviveARestore(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	dc1.hasSettings("dc2=true", "dc3=true")
	dc1.run("federation channel put all --class config --select config")
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.run(dc2.linkCommand() + "--remove --yes")
	dc1.run(dc2.linkCommand())
	dc1.run(dc3.linkCommand() + "--accept-access=false")
	dc2.until("[false]", func() string {
		peers, _ := dc2.Running().Federation.Homes().List()
		var published []bool
		for _, p := range peers[0].Doc.GetSetup().GetPeers() {
			published = slices.AppendSeq(published, maps.Values(p.GetAcceptsAccess()))
		}
		return fmt.Sprint(published)
	})
	dc1.restoreFrom(backup)
	dc1.hasSettings("dc3=false")
}

func TestSharedAccess_WithdrawalsAroundARestore(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	link, setting := dc2.linkCommand(), fmt.Sprintf("link/%x", dc2.Running().Identity.RegionID)
	dc1.run(link + "--accept-access --ceiling-verbs *")
	dc2.holds(setting, 1)
	dc1.run(dc1.applying("{kind: binding, name: ci, roles: [reader], subjects: [{token: ci}]}"))
	certificates := []*pb.TLSCertificate{dc1.newCertificate("deleted"), dc1.newCertificate("replaced"), dc1.newCertificate("kept")}
	for _, c := range certificates {
		dc1.must(dc1.putCertificate(c))
	}
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)

	dc1.run(link + "--remove --yes")
	dc1.run(link)
	dc2.holds(setting, 0)
	dc1.run(dc1.applying(sharedBinding("ci", "reader", "ci")))
	dc2.holds("binding/ci", 1)
	for _, c := range certificates {
		dc1.must(dc1.putCertificate(c, "dc2"))
		dc2.servesKey(c.GetName(), c.GetKey())
	}
	dc3.restart(func() { // it keeps dc1 healing
		dc1.restoreFrom(backup)
		dc1.run("delete binding ci")
	})
	dc2.holds("binding/ci", 0)
	dc1.run("!get binding ci", "there is no binding")
	dc1.hasSettings("dc3=true") // from the join

	dc1.prints("federation status", "3 of the shared certificates")
	dc1.must(dc1.putCertificate(certificates[2]))
	dc1.run("delete certificate deleted")
	dc1.must(dc1.putCertificate(dc1.newCertificate("replaced")))
	dc2.servesKey("deleted", "none")
	dc2.servesKey("replaced", "none")
	dc1.prints("federation status", "1 of the shared certificates")
	dc2.servesKey("kept", certificates[2].GetKey())

	dc3.run("federation channel put all --class config --select config")
	dc3.run(dc1.linkCommand() + "--accept-access=false")
	dc3.prints("federation status", "link settings cannot be sent")
}
