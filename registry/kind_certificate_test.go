package registry

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testca"
)

func randomID() (id [16]byte) {
	_, _ = rand.Read(id[:])
	return id
}

func secretsKey(t *testing.T) *envelope.Key {
	t.Helper()
	k, err := envelope.Parse(envelope.NewKey(randomID))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// texts gives a new certificate and its key in PEM.
func texts(t *testing.T, options ...testca.Option) (chain, key string) {
	t.Helper()
	c := testca.New().Issue(append(options, testca.Names("shop.example"))...)
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	text := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return text("CERTIFICATE", c.Certificate[0]), text("PRIVATE KEY", der)
}

func TestCertificate_Refused(t *testing.T) {
	chain, key := texts(t)
	_, other := texts(t)
	past := time.Now().Add(-time.Minute)
	old, oldKey := texts(t, testca.Valid(past.Add(-time.Hour), past))
	ours := secretsKey(t)
	for name, tt := range map[string]struct {
		chain, key string
		secrets    *envelope.Key
		want       string
	}{
		"no key for secrets": {chain, key, nil, "set secrets.key"},
		"expired":            {old, oldKey, ours, "expired on"},
		"another key":        {chain, other, ours, "does not match"},
		"no key":             {chain, "", ours, "certificate.key: is missing"},
		"passphrase":         {chain, strings.ReplaceAll(key, "PRIVATE KEY", "ENCRYPTED PRIVATE KEY"), ours, "openssl pkey -in KEY -out PLAIN"},
		"old passphrase":     {chain, strings.Replace(key, "-----\n", "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\n", 1), ours, "openssl pkey -in KEY -out PLAIN"},
		"key in the chain":   {chain + key, key, ours, "put the private key in `key`"},
		"no chain":           {"", key, ours, "is not in PEM"},
		"cut":                {chain + chain[:100], key, ours, "is not in PEM"},
	} {
		s := newStore(t)
		in := &pb.Resource{Value: &pb.Resource_Certificate{Certificate: &pb.TLSCertificate{Name: "shop", Chain: tt.chain, Key: tt.key}}}
		_, _, err := PutResourceOp(s.view, in, Condition{}, Write{Secrets: tt.secrets, NewID: randomID, Writer: record.Writer{Time: time.Now().UnixNano()}})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		}
		if err != nil && tt.key != "" && strings.Contains(err.Error(), tt.key[95:115]) { // of the private number: before it stands the curve, which the chain names too
			t.Errorf("%s: the error shows the key: %v", name, err)
		}
	}
}

// No way to read a record shows its key, but one that writes a version again has it, encrypted.
func TestCertificate_IsNeverShown(t *testing.T) {
	chain, key := texts(t)
	s, secrets := newStore(t), secretsKey(t)
	in := &pb.Resource{Value: &pb.Resource_Certificate{Certificate: &pb.TLSCertificate{Name: "shop", Chain: chain, Key: key}}}
	op, out, err := PutResourceOp(s.view, in, Condition{}, Write{Secrets: secrets, NewID: randomID, Writer: record.Writer{Time: time.Now().UnixNano()}})
	if err != nil {
		t.Fatal(err)
	}
	put := op.Txn.Then[0]
	r := &record.Record{Key: put.Key, Value: put.Value}
	shown, err := ResourceAnswer(s.view, NamespaceOf("", ""), nil, r)
	if err != nil {
		t.Fatal(err)
	}
	event := &pb.Event{}
	if err := FillEvent(event, NamespaceOf("", ""), r); err != nil {
		t.Fatal(err)
	}
	for name, m := range map[string]*pb.TLSCertificate{"a write": out.(*pb.TLSCertificate), "a read": shown.GetCertificate(), "a watch": event.GetCertificate()} {
		if m.GetKey() != "" || m.GetSealed() != nil || m.GetChain() != chain || m.GetNames()[0] != "shop.example" || m.GetExpires() == nil {
			t.Errorf("%s gives %v", name, m)
		}
	}
	again, err := ResourceAnswer(nil, NamespaceOf("", ""), nil, r)
	if err != nil || strings.Contains(string(put.Value), key[95:115]) { // of the private number: before it stands the curve, which the chain names too
		t.Fatalf("the key is stored as it is, or %v", err)
	}
	stored := again.GetCertificate()
	if got, err := OpenKey(secrets, NamespaceOf("", ""), stored); err != nil || got != key {
		t.Errorf("the key opens as %q: %v", got, err)
	}
	if _, err := OpenKey(secretsKey(t), NamespaceOf("", ""), stored); err == nil || !strings.Contains(err.Error(), "the same secrets.key file") {
		t.Errorf("with the key of another region: %v", err)
	}
	moved := proto.CloneOf(stored)
	moved.Name = "blog"
	if _, err := OpenKey(secrets, NamespaceOf("", ""), moved); err == nil {
		t.Error("the key of one certificate opens as that of another")
	}
	if _, leaves := record.ClassOf(record.KindCertificate, record.FeatureLevel); leaves || put.Key.Scope != record.ScopeRegion {
		t.Error("certificates leave the region, or have a home in another")
	}
}
