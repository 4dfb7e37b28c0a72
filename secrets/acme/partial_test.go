package acme

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

// rewind changes the status of a certificate as if time had passed.
func (r *rig) rewind(m *pb.TLSCertificate, change func(*pb.ACMEStatus)) {
	r.stop()
	for key, c := range registry.ACMECertificates(r.View()) {
		next := proto.CloneOf(r.stored(m))
		change(next.GetStatus())
		value, err := proto.Marshal(next)
		r.must(err)
		_, err = (&Config{Region: r}).commit(r.Context(), c.ModifyRevision, "", record.TxnOp{Type: record.TxnPut, Key: key, Value: value})
		r.must(err)
	}
	r.lead()
}

func TestRenewsTheHostsThatValidate(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	m := r.document("shop")
	m.Acme.Hosts = append(m.Acme.Hosts, "gone.example")
	m = r.issue(m)
	r.ca.DNS.SetGone("gone.example.", true)
	retry := func(s *pb.ACMEStatus) { s.NextAttempt = nil }
	r.rewind(m, func(s *pb.ACMEStatus) { s.RenewAt = nil })
	m = r.issued(m)
	if s := m.GetStatus(); !slices.Equal(m.GetNames(), []string{"shop.example"}) ||
		!slices.Equal(s.GetMissingHosts(), []string{"gone.example"}) ||
		time.Until(s.GetNextAttempt().AsTime()) <= 0 || s.GetLastError() == "" {
		t.Fatalf("the certificate is for %v with the status %v", m.GetNames(), s)
	}
	r.rewind(m, retry)
	r.await(m, func(now *pb.TLSCertificate) bool { return now.GetStatus().GetFailures() == 2 })
	r.requested(testacme.Finalize, 2)
	r.ca.DNS.SetGone("gone.example.", false)
	r.rewind(m, retry)
	if m = r.issued(m); len(m.GetNames()) != 2 || m.GetStatus().GetMissingHosts() != nil || m.GetStatus().GetLastError() != "" {
		t.Errorf("the certificate is for %v with the status %v", m.GetNames(), m.GetStatus())
	}
}

func TestAutomaticCertificatesFollowTheHosts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	route := func(hosts ...string) {
		r.must(r.try(registry.ResourceOf(record.KindRoute, &pb.Route{Name: "site", Hosts: hosts, Service: "web"})))
	}
	settings := &pb.ListenerACME{AcceptTerms: true, Directory: r.ca.URL, Ca: r.ca.PEM}
	gateway := func() {
		g := &pb.Gateway{Name: edge.Name, Proxies: []string{"*"}, Listeners: []*pb.GatewayListener{
			{Name: "http", Port: 80},
			{Name: "https", Port: 443, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Acme: settings},
		}}
		r.must(r.try(registry.ResourceOf(record.KindGateway, g)))
	}
	own := r.issue(r.document("own"))
	r.stop()
	gateway()
	route("a.example", "b.example", "c.example", "*.example", "localhost")
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		New(Config{Region: r, Key: r.write.Secrets, KeepUnused: time.Second, Log: slog.New(slog.DiscardHandler)}).Lead(ctx)
	})
	r.stop = func() { cancel(); running.Wait() }
	stored := func(host string) *pb.TLSCertificate {
		if c, ok := r.View().Certificate(home, acmespec.AutomaticName(host)); ok {
			return c.Message
		}
		return nil
	}
	accounts := map[string]bool{}
	for _, host := range []string{"a.example", "b.example", "c.example"} {
		wait.For(t, patience, "a certificate for "+host, func() bool { return stored(host).GetChain() != "" })
		accounts[stored(host).GetStatus().GetAccount()] = true
	}
	r.requested(testacme.NewOrder, 4)
	if len(accounts) != 1 || accounts[own.GetStatus().GetAccount()] {
		t.Errorf("the accounts are %v, want one that no other certificate has", accounts)
	}
	route("a.example")
	wait.For(t, patience, "the deletion", func() bool { return stored("b.example") == nil })
	if stored("a.example") == nil || r.stored(own).GetChain() == "" {
		t.Error("a certificate that is needed has been deleted")
	}

	r.write.TenantBound = true
	gateway()
	route("a.example", "d.example")
	wait.For(t, patience, "a failure", func() bool { return stored("d.example").GetStatus().GetFailures() > 0 })
	r.requested(testacme.NewOrder, 4) // the CA is on loopback
}
