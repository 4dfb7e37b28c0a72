package registry

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/acmespec"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testgrpc"
)

const acmeSecret = "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0"

// acmeDocument returns a valid certificate with further fields in the text format.
func acmeDocument(t *testing.T, more string) *pb.Resource {
	m, extra := &pb.TLSCertificate{Name: "shop", Acme: &pb.ACME{Hosts: []string{"shop.example"}, AcceptTerms: true, Directory: "https://ca.example"}}, &pb.TLSCertificate{}
	testgrpc.FromText(t, extra, more)
	proto.Merge(m, extra)
	return ResourceOf(record.KindCertificate, m)
}

func TestACME_Rejected(t *testing.T) {
	v, w := newStore(t).view, Write{Secrets: secretsKey(t), NewID: randomID}
	for _, tt := range [][2]string{
		{`acme {hosts: "*.shop.example"}`, "requires DNS-01"},
		{`acme {hosts: "*"}`, "not a valid DNS name"},
		{`acme {hosts: "192.0.2.1"}`, "IP addresses are not supported"},
		{`acme {hosts: "shop.example:443"}`, "hosts[1]"},
		{`acme {directory: "http://ca.example"}`, "must be an https URL"},
		{`acme {email: "a@example.org,b@example.org"}`, "not an email address"},
		{`acme {ca: "ca.pem"}`, "PEM"},
		{`key: "x"`, "cannot be combined"},
		{`acme {external_account {key_id: "k"}}`, "external_account.secret: is missing"},
		{`acme {external_account {key_id: "k" secret: "!"}}`, "must be base64"},
		{`acme {dns {}}`, "either `rfc2136` or `webhook`"},
		{`acme {dns {rfc2136 {server: "ns.example:0" key_name: "k"}}}`, "port between"},
		{`acme {dns {rfc2136 {server: "2001:db8::1" key_name: "k"}}}`, "rfc2136.secret: is missing"},
		{`acme {dns {webhook {url: "https://dns.example" secret: "x"}}}`, "whsec_"},
	} {
		if _, _, err := PutResourceOp(v, acmeDocument(t, tt[0]), Condition{}, w); err == nil || !strings.Contains(err.Error(), tt[1]) {
			t.Errorf("%s: %v, want %q", tt[0], err, tt[1])
		}
	}
	m := &pb.TLSCertificate{Acme: &pb.ACME{Hosts: []string{"shop.example"}}}
	if err := normalCertificate(m); err == nil || !strings.Contains(err.Error(), "accept_terms") || m.GetAcme().GetDirectory() != acmespec.DefaultDirectory {
		t.Errorf("without accept_terms: %v, %v", m, err)
	}
}

func TestACME_Secrets(t *testing.T) {
	const settings = `acme {external_account {key_id: "k" secret: %[1]q} dns {rfc2136 {server: %q key_name: "k" secret: %[1]q}} %[3]s}`
	v, w, in := newStore(t).view, Write{Secrets: secretsKey(t), NewID: randomID}, NamespaceOf("", "")
	op, written, err := PutResourceOp(v, acmeDocument(t, fmt.Sprintf(settings, acmeSecret, "ns.example", "")), Condition{}, w)
	if err != nil {
		t.Fatal(err)
	}
	r, event := record.Record{Key: op.Txn.Then[0].Key, Value: op.Txn.Then[0].Value}, &pb.Event{}
	read, err := ResourceAnswer(v, in, nil, &r)
	if err != nil || FillEvent(event, in, &r) != nil || bytes.Contains(r.Value, []byte(acmeSecret)) {
		t.Fatalf("the secret is stored in plaintext, or %v", err)
	}
	if shown := fmt.Sprint(written, read, event); strings.Contains(shown, acmeSecret) || strings.Contains(shown, "sealed") {
		t.Errorf("the API shows %s", shown)
	}
	old, next := w.Secrets, secretsKey(t)
	ring := func(id string) (*envelope.Key, error) {
		if id == old.ID() {
			return old, nil
		}
		return next, nil
	}
	if err := Reseal(envelope.Dynamic(ring, ring), Ref{in, record.KindCertificate, "shop"}, &r, randomID); err != nil {
		t.Fatal(err)
	}
	w.Secrets = next
	v, _ = v.Next([]record.Commit{{Position: record.Position{Shard: record.ShardData, Revision: v.At().Data + 1}, Events: []record.Event{{Type: record.EventPut, Record: r}}}})
	for _, tt := range [][3]string{
		{"ns.example", `email: "ops@example.org"`, "<nil>"},
		{"other.example", "", "rfc2136.secret: is missing"},
		{"ns.example", `hosts: "bank.example"`, "rfc2136.secret: is missing"},
		{"ns.example", `directory: "https://other.example"`, "external_account.secret: is missing"},
	} {
		if _, _, err := PutResourceOp(v, acmeDocument(t, fmt.Sprintf(settings, "", tt[0], tt[1])), Condition{}, w); !strings.Contains(fmt.Sprint(err), tt[2]) {
			t.Errorf("an update without secrets, %q: %v", tt, err)
		}
	}
}

func TestACME_OfAControllerStaysOffLoopback(t *testing.T) {
	for message, want := range map[string]bool{"": false, "a new CA": false, "[owner dc1/k/resources]": true, "[owner dc1/k/r 1a]": true} {
		w := Write{Secrets: secretsKey(t), NewID: randomID, Writer: record.Writer{Message: message}}
		op, _, err := PutResourceOp(newStore(t).view, acmeDocument(t, ""), Condition{}, w)
		if err != nil {
			t.Fatal(err)
		}
		stored := &pb.TLSCertificate{}
		if err := proto.Unmarshal(op.Txn.Then[0].Value, stored); err != nil {
			t.Fatal(err)
		}
		setPlace(stored, NamespaceOf("", ""), "shop")
		if state, err := OpenACME(w.Secrets, stored); err != nil || state.Secrets.GetTenantBound() != want {
			t.Errorf("with the message %q, loopback is denied: %t, %v", message, state.Secrets.GetTenantBound(), err)
		}
	}
}

func TestACME_DoesNotShareAnUploadedKey(t *testing.T) {
	next := acmespec.State{Certificate: acmeDocument(t, `regions: "dc2"`).GetCertificate(), Secrets: &pb.StoredACMESecrets{}}
	if err := next.Continue(acmespec.State{Certificate: &pb.TLSCertificate{Chain: "uploaded"}}); err == nil {
		t.Error("a writer without the key can send it to another region")
	}
}
