package peering

import (
	"crypto/ed25519"
	"crypto/sha256"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
)

// signing makes the registry of a region with a feed key.
func signing(name string) *Registry {
	seed := sha256.Sum256([]byte(name))
	key := ed25519.NewKeyFromSeed(seed[:])
	return New(Config{
		Here: &local.Region{Identity: local.Identity{
			Name: name, FeedKey: key.Public().(ed25519.PublicKey),
			Sign: func(b []byte) (sig [64]byte) { copy(sig[:], ed25519.Sign(key, b)); return sig },
		}},
		Addresses: func() []string { return []string{"10.0.0.1:8302"} },
	})
}

// A document is taken as its region signed it, with what only a newer version knows of it, or not at all.
func TestDocument_Signed(t *testing.T) {
	a, b := signing("alpha"), signing("beta")
	good, err := a.signedDocument()
	if err != nil {
		t.Fatal(err)
	}
	other, err := b.signedDocument()
	if err != nil {
		t.Fatal(err)
	}
	doc, err := openDocument(good)
	if err != nil || doc.GetName() != "alpha" {
		t.Fatalf("%v, %v", doc, err)
	}
	newer := append(append([]byte(nil), good.GetDocument()...), 0xfa, 0x7f, 2, 'h', 'i') // field 2047
	signature := a.here.Identity.Sign(append([]byte(documentContext), newer...))
	if _, err := openDocument(&pb.SignedRegion{Document: newer, Signature: signature[:]}); err != nil {
		t.Errorf("a newer one: %v", err)
	}
	bare := a.here.Identity.Sign(good.GetDocument())
	for name, x := range map[string]struct {
		s    *pb.SignedRegion
		want fault.Kind
	}{
		"nothing":             {nil, fault.Invalid},
		"no document":         {&pb.SignedRegion{Signature: good.GetSignature()}, fault.Invalid},
		"no message":          {&pb.SignedRegion{Document: []byte{0xff}, Signature: good.GetSignature()}, fault.Invalid},
		"no signature":        {&pb.SignedRegion{Document: good.GetDocument()}, fault.Denied},
		"of another":          {&pb.SignedRegion{Document: good.GetDocument(), Signature: other.GetSignature()}, fault.Denied},
		"of something else":   {&pb.SignedRegion{Document: good.GetDocument(), Signature: bare[:]}, fault.Denied},
		"something was added": {&pb.SignedRegion{Document: newer, Signature: good.GetSignature()}, fault.Denied},
	} {
		if _, err := openDocument(proto.CloneOf(x.s)); fault.KindOf(err) != x.want {
			t.Errorf("%s: %v, not %v", name, err, x.want)
		}
	}
}
