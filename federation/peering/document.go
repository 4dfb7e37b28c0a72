package peering

import (
	"crypto/ed25519"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
)

// When two regions join, each sends its document signed with the feed key that the document names. The signature proves that the region owns
// the key by which everything it sends later is verified, and that the document was not altered. Later versions of the document are records of
// the region's control channel, whose heads are signed with the same key.

// documentContext precedes the document in the signed bytes, so that the signature is not valid for anything else.
const documentContext = "supercluster region document\x00"

// signedDocument returns this region's document and its signature.
func (g *Registry) signedDocument() (*pb.SignedRegion, error) { return g.sign(g.FullDocument()) }

func (g *Registry) sign(doc *pb.Region) (*pb.SignedRegion, error) {
	document, err := local.Encode(doc)
	if err != nil {
		return nil, err
	}
	signature := g.here.Identity.Sign(append([]byte(documentContext), document...))
	return &pb.SignedRegion{Document: document, Signature: signature[:]}, nil
}

// openDocument verifies the signature of a document by the key in the document, and returns it.
func openDocument(s *pb.SignedRegion) (*pb.Region, error) {
	doc := &pb.Region{}
	if err := proto.Unmarshal(s.GetDocument(), doc); err != nil || len(s.GetDocument()) == 0 {
		return nil, fault.New(fault.Invalid, "the region document is malformed")
	}
	key := doc.GetFeedKey()
	if len(key) != ed25519.PublicKeySize {
		return nil, fault.New(fault.Invalid, "the region document has no feed key")
	}
	if !ed25519.Verify(key, append([]byte(documentContext), s.GetDocument()...), s.GetSignature()) {
		return nil, fault.New(fault.Denied, "the region document is not signed with the feed key that it specifies")
	}
	return doc, nil
}
