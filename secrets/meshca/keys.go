package meshca

import (
	"context"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// signer is the active certificate with its decrypted key.
type signer struct {
	id     string
	key    crypto.Signer
	anchor *x509.Certificate
	// chain follows each leaf, in PEM format. It is empty for a self-signed CA.
	chain string
}

func generateKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot generate a key")
	}
	return key, nil
}

// supportedKeys describes the keys that Envoy and all gRPC libraries accept.
const supportedKeys = "ECDSA on P-256 or P-384, or RSA with 2048 to 4096 bits"

func supported(public crypto.PublicKey) bool {
	switch k := public.(type) {
	case *ecdsa.PublicKey:
		return k.Curve == elliptic.P256() || k.Curve == elliptic.P384()
	case *rsa.PublicKey:
		return k.N.BitLen() >= 2048 && k.N.BitLen() <= 4096
	default:
		return false
	}
}

func pemText(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// keyID returns the ID of the authority with a public key in PKIX format.
func keyID(public []byte) string {
	sum := sha256.Sum256(public)
	return hex.EncodeToString(sum[:8])
}

// keyFault explains why the key ring is needed.
func keyFault(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Sealed {
		return err
	}
	return fault.New(fault.Sealed, "the workload CA needs secrets.key or secrets.kms: %s", e.Message).WithHint("%s", e.Hint)
}

func (a *Authority) cipher(ctx context.Context) (cipher.AEAD, error) {
	key, err := a.cfg.RegionKey(ctx, "mesh-ca")
	if err != nil {
		return nil, keyFault(err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the cipher")
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// seal returns an authority that has only a key.
func (a *Authority) seal(ctx context.Context, key crypto.Signer, domain string) (*pb.StoredAuthority, error) {
	aead, err := a.cipher(ctx)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the key of the workload CA")
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the public key of the workload CA")
	}
	return &pb.StoredAuthority{
		Authority: &pb.Authority{Id: keyID(public), TrustDomain: domain},
		PublicKey: public, SealedKey: aead.Seal(nil, nil, private, public), LongestLeaf: durationpb.New(a.cfg.LeafTTL),
	}, nil
}

// errLostKey means that the key ring was replaced after the key had been encrypted.
var errLostKey = fault.New(fault.Unavailable, "the key ring cannot decrypt the key of the workload CA").
	WithHint("retry; the leader replaces a CA whose key is lost")

func (a *Authority) open(ctx context.Context, s *pb.StoredAuthority) (crypto.Signer, error) {
	aead, err := a.cipher(ctx)
	if err != nil {
		return nil, err
	}
	der, err := aead.Open(nil, nil, s.GetSealedKey(), s.GetPublicKey())
	if err != nil {
		return nil, errLostKey
	}
	parsed, _ := x509.ParsePKCS8PrivateKey(der) // nil is not a signer
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, errLostKey
	}
	return key, nil
}

func (a *Authority) signerOf(ctx context.Context, s *pb.StoredAuthority) (*signer, error) {
	if cached := a.signer.Load(); cached != nil && cached.id == s.GetAuthority().GetId() && string(cached.anchor.Raw) == string(s.GetAnchor()) {
		return cached, nil
	}
	key, err := a.open(ctx, s)
	if err != nil {
		return nil, err
	}
	next := &signer{id: s.GetAuthority().GetId(), key: key}
	if next.anchor, err = x509.ParseCertificate(s.GetAnchor()); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "the certificate of the workload CA is damaged").WithHint("run `supercluster mesh ca rotate --force`")
	}
	for i := range len(s.GetChain()) - 1 {
		next.chain += pemText("CERTIFICATE", s.GetChain()[i])
	}
	a.signer.Store(next)
	return next, nil
}
