//go:build full

package node

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/region/record"
)

// follows opens a watch, and returns a function that waits for a config entry on it.
func (s sharingSite) follows(token context.Context) (receives func(name string)) {
	stream, err := pb.NewWatchServiceClient(s.conn).Watch(token, &pb.WatchRequest{Kind: pb.Kind_KIND_CONFIG})
	s.must(err)
	_, err = stream.Header()
	s.must(err)
	return func(name string) {
		for seen := ""; !strings.Contains(seen, name); {
			m, err := stream.Recv()
			s.must(err)
			seen = m.String()
		}
	}
}

// localToken creates a token without regions, and returns a context that sends it.
func (s sharingSite) localToken(arguments string) context.Context {
	out, err := s.try("token create " + arguments)
	s.must(err)
	return metadata.AppendToOutgoingContext(s.ctx, "authorization", "Bearer "+regexp.MustCompile(`sct_\w+`).FindString(out))
}

// remembers waits until this region has a number of revocations of a peer.
func (s sharingSite) remembers(peer string, want int) {
	s.t.Helper()
	s.until(fmt.Sprintf("(%d)", want), func() string {
		var list revocations.List
		if region, ok := s.Running().Live.View().RegionNamed(peer); ok {
			list.Merge(region.Region.GetSetup())
		}
		return fmt.Sprintf("(%d)", list.Len())
	})
}

func TestSharedAccess_Takeover(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci, leaked := dc1.token("ci", "dc2,dc3"), dc1.token("leaked", "dc2,dc3")
	banned, far := dc1.token("banned", "dc2,dc3"), dc1.token("far", "dc3")
	dc1.run(dc1.applying(sharedRole("config, flag, role"), sharedBinding("ci", "deploy", "ci", "leaked", "banned", "far")))
	namesake := dc2.localToken("ci")
	dc2.run(dc2.applying("{kind: binding, name: ci, roles: [admin], subjects: [{token: ci}]}"))
	dc3.run(dc1.linkCommand() + "--accept-access --ceiling-kinds config,schema,certificate")
	first, renewed := dc1.newCertificate("shop"), dc1.newCertificate("shop")
	dc1.must(dc1.putCertificate(first, "dc2", "dc3"))
	for _, s := range []sharingSite{dc2, dc3} {
		s.lists(ci, "config", tokenAllowed)
		s.servesKey("shop", first.GetKey())
	}
	dc3.run("token revoke banned@dc1", "in dc1, run: supercluster token revoke ")
	streams := []func(string){dc2.follows(ci), dc3.follows(ci)}
	backup := t.TempDir()
	dc2.run("backup create --out " + backup)

	dc1.Stop()
	dc2.run("region peer remove dc1 --dry-run", "token default/ci@dc1", "region adopt dc1")
	dc2.run("region adopt dc1 --dry-run -o json", `"deploy@dc1"`, `"default/shop"`)
	dc2.run("!delete binding ci@dc1", "has not taken over")
	dc2.run("region adopt dc1", "4 shared tokens of tenant default: banned@dc1, ci@dc1", "not taken over: 1 shared certificate")
	dc2.run("region adopt dc1", "4 shared tokens")
	for _, s := range []sharingSite{dc2, dc3} {
		if out, err := s.try("region peer remove dc1 --yes"); err != nil || strings.Contains(out, "shared access") {
			t.Fatal(err, out)
		}
	}
	dc2.run("config put afterwards 1")
	for _, receives := range streams {
		receives("afterwards")
	}
	dc2.must(dc2.putCertificate(renewed, "dc3"))
	dc3.servesKey("shop", renewed.GetKey())
	dc2.run("token revoke leaked@dc1")
	dc2.run(dc2.applying("{kind: role, name: deploy@dc1, regions: [dc3], rules: [{verbs: ['*'], kinds: [schema, flag, role]}]}"))
	dc3.run("!delete binding ci@dc1", `is region "dc2"`)
	dc2.run("!delete role deploy@dc1", "is used by")
	document, err := dc2.try("get binding ci@dc1 -o yaml")
	dc2.must(err)
	dc2.run(dc2.applying(document))
	check := func(sites ...sharingSite) {
		t.Helper()
		for _, s := range sites {
			s.lists(ci, "schema", tokenAllowed)
			s.lists(ci, "config", tokenDenied)
			s.lists(ci, "role", tokenDenied)
			s.lists(leaked, "schema", tokenRejected)
		}
		dc3.lists(ci, "flag", tokenDenied)
		dc3.lists(banned, "schema", tokenRejected)
		dc3.lists(far, "schema", tokenAllowed)
	}
	check(dc2, dc3)
	dc2.lists(far, "schema", tokenRejected)
	dc2.lists(namesake, "role", tokenAllowed)
	dc2.restoreFrom(backup)
	check(dc2, dc3)

	dc2.Stop()
	dc3.run("region adopt dc2 --force", "ci@dc1")
	dc3.run("region peer remove dc2 --yes")
	check(dc3)
	dc3.run("delete binding ci@dc1")
	dc3.lists(ci, "schema", tokenDenied)
}

func TestSharedAccess_OriginReturns(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci, leaked, late := dc1.token("ci", "dc2,dc3"), dc1.token("leaked", "dc2,dc3"), dc1.token("late", "dc2,dc3")
	dc1.run(dc1.applying(sharedRole("config"), sharedBinding("ci", "deploy", "ci"), sharedBinding("more", "reader", "ci")))
	dc1.run("secret put far a=b --regions dc3")
	dc3.prints("secret list", "far")
	dc1.run(dc1.applying(sharedBinding("gone", "reader", "ci")))
	dc2.holds("binding/", 3)
	dc3.holds("binding/", 3)
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc2.restart(func() {
		dc3.restart(func() {
			dc1.run("token revoke late") // no peer learns of this before the takeover
			dc1.run("delete binding gone")
			dc1.Stop()
		})
	})
	dc2.prints("region adopt dc1", "late@dc1")
	dc2.run("region adopt dc1", "not taken over: 1 shared secret of tenant default: default/far (")
	dc2.run("token revoke leaked@dc1")
	dc2.run("delete binding more@dc1")
	check := func() {
		t.Helper()
		dc1.prints("get binding more", "there is no binding")
		for _, s := range []sharingSite{dc1, dc2, dc3} {
			s.lists(leaked, "config", tokenRejected)
			s.lists(late, "config", tokenRejected)
			s.lists(ci, "flag", tokenDenied)
			s.lists(ci, "config", tokenAllowed)
		}
	}
	dc1.must(dc1.Start(dc1.ctx))
	if _, err := pb.NewRBACServiceClient(dc1.conn).WhoAmI(leaked, &pb.WhoAmIRequest{}); err == nil {
		t.Error("the returning origin accepts a token that its new home has revoked")
	}
	check()
	dc1.restoreFrom(backup)
	check()

	// A new token of the same name has nothing in common with the adopted one.
	second := dc1.token("ci", "dc2,dc3")
	dc2.lists(second, "config", tokenDenied)
	dc2.run("!token revoke ci@dc1", "use the accessor")
	dc1.Stop()
	dc2.run("region adopt dc1", "ci@dc1-2")
	dc2.run("token revoke ci@dc1-2")
	dc3.lists(second, "config", tokenRejected)
	dc3.lists(ci, "config", tokenAllowed)
}

func TestSharedAccess_NotAcceptedIsLeft(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci := dc1.token("ci", "dc2,dc3")
	dc2.lists(ci, "config", tokenDenied)
	link := dc1.linkCommand()
	dc3.run(dc2.linkCommand() + "--accept-access=false")
	dc1.run("region retire dc1 --to dc2 --dry-run", "region dc3 does not accept shared access from the new home", "requires --force")
	dc1.run("!region retire dc1 --to dc2", "would stop working")
	dc1.run("config put unmoved 1 --no-forward")
	dc2.run(link + "--accept-access=false")
	dc1.run("region retire dc1 --to dc2 --dry-run", "not taken over: 1 shared token", "requires --force")
	dc1.run("!region retire dc1 --to dc2", "does not accept shared access")
	dc1.Stop()
	dc2.run("region adopt dc1", "not taken over: 1 shared token of tenant default: ci@dc1")
	dc2.lists(ci, "config", tokenRejected)
	dc2.run(link + "--accept-access")
	dc2.run("region adopt dc1", "to this region: 1 shared token", "region dc3 has not followed")
	dc2.run("token revoke ci@dc1", "repeat this command in dc3")
	dc3.run("!region peer remove dc1 --everywhere", "still the home of tokens")
}

func TestRestore_RevivesNoLocalToken(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	kept, revoked := dc1.localToken("kept"), dc1.localToken("revoked")
	root, wide := dc1.localToken("root --region-wide"), dc1.localToken("wide --region-wide")
	dc1.run(dc1.applying("{kind: binding, tenant: '*', name: root, roles: [admin], subjects: [{token: root}]}"))
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.run("token revoke revoked")
	dc1.run("token revoke wide --region-wide")
	dc2.remembers("dc1", 2)
	check := func() {
		t.Helper()
		dc1.lists(kept, "config", tokenDenied)
		dc1.lists(revoked, "config", tokenRejected)
		dc1.lists(wide, "config", tokenRejected)
	}
	dc3.restart(func() {
		dc2.restart(func() {
			dc1.restoreFrom(backup)
			dc1.lists(revoked, "config", "have yet to confirm")
			dc1.lists(root, "config", "have yet to confirm")
			_, err := pb.NewFederationServiceClient(dc1.conn).GetFederation(root, &pb.GetFederationRequest{})
			dc1.must(err)
			dc1.lists(dc1.localToken("new"), "config", tokenDenied)
			dc1.run("token revoke new")
		})
		dc1.lists(revoked, "config", tokenRejected)
		dc1.lists(kept, "config", "have yet to confirm") // dc3 may know more than dc2
	})
	check()
	dc1.prints("federation status", "access that was removed applies again")
	dc2.remembers("dc1", 3)
	dc1.restoreFrom(backup)
	check()
}

func TestRestore_WhileAPeerIsLost(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t, "vault")
	dc1.run(dc2.linkCommand() + "--accept-access")
	dc3.run(dc2.linkCommand() + "--accept-access")
	banned, kept := dc2.token("banned", "dc1,dc3"), dc2.token("kept", "dc1,dc3")
	dc1.lists(kept, "config", tokenDenied)
	vault, consul := dc1.Config.Listen.Vault+"/v1/", dc1.Config.Listen.HTTP+"/v1/acl/token"
	responds := func(want, method, url, token, body string) (got string) {
		t.Helper()
		dc1.until(want, func() string {
			got = dc1.compatible(method, url, token, body)
			return got
		})
		return got
	}
	const accessor, secret = "11111111-2222-4333-8444-555555555555", "61111111-2222-4333-8444-555555555555"
	responds("200 OK", "PUT", consul, "dev", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q}`, accessor, secret))
	created := responds("200 OK", "POST", vault+"auth/token/create-orphan", "dev", `{"policies": ["default"]}`)
	login := regexp.MustCompile(`"client_token": ?"([^"]+)`).FindStringSubmatch(created)[1]
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.run("token revoke banned@dc2")
	responds("200 OK", "DELETE", consul+"/"+accessor, "dev", "")
	responds("204 No", "POST", vault+"auth/token/revoke-self", login, "")
	dc3.remembers("dc1", 3)
	dc2.Stop()
	dc3.restart(func() {
		dc1.restoreFrom(backup)
		responds("have yet to confirm", "GET", consul+"/self", secret, "")
		responds("have yet to confirm", "GET", vault+"auth/token/lookup-self", login, "")
	})
	dc1.lists(banned, "config", tokenRejected)
	dc1.lists(kept, "config", "have yet to confirm")
	dc1.prints("region unfence --yes", "incarnation")
	dc1.lists(kept, "config", tokenDenied)
	dc1.lists(banned, "config", tokenRejected)
	dc3.lists(banned, "config", tokenDenied)
	responds("403 Forbidden", "GET", vault+"auth/token/lookup-self", login, "")
	if dc1.Running().Live.View().Policy().Lookup(secret) != nil {
		t.Error("the Consul token is valid again")
	}
}

func TestRestore_ForgottenRevocationsNeedAReview(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	revoked, wide := dc1.localToken("revoked"), dc1.localToken("wide --region-wide")
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.run("token revoke revoked")
	var flood revocations.List
	for i := range revocations.Limit {
		flood.Add(&pb.StoredToken{Hash: fmt.Append(nil, i), TenantId: 1})
	}
	txn := &record.Txn{Then: []record.TxnOp{flood.Note(time.Now())}}
	_, err := dc1.Running().Region.Propose(dc1.ctx, record.Op{Type: record.OpTxn, Txn: txn})
	dc1.must(err)
	dc2.remembers("dc1", revocations.Limit)
	dc3.remembers("dc1", revocations.Limit)
	dc1.restoreFrom(backup)
	dc1.prints("federation status", "1 restored tokens are suspended")
	dc1.lists(wide, "config", tokenDenied)
	dc1.lists(revoked, "config", "may have forgotten")
	dc1.run("token revoke revoked")
	dc1.prints("config put healed 1", "healed: revision")
}

func TestIsolated_VaultAndPlacementsWarn(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t, "vault")
	dc1.run("secret put db a=b --regions dc2")
	dc2.Stop()
	dc3.Stop()
	dc1.until("has no copy", func() string {
		return dc1.compatible("POST", dc1.Config.Listen.Vault+"/v1/secret/data/db", "dev", `{"data": {"a": "c"}}`)
	})
	dc1.run("placement put web/ --home dc1", "has no copy")
	dc1.run("placement delete web/", "has no copy")
}
