package registry

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/secrets/envelope"
)

// CertificateView is a certificate as the view shows it. Its key is encrypted.
type CertificateView = RecordView[*pb.TLSCertificate]

// Certificate finds a certificate of a namespace.
func (v *View) Certificate(in NamespaceKey, name string) (*CertificateView, bool) {
	return findPolicy[*CertificateView](v, record.KindCertificate, in.Tenant, in.Namespace, name)
}

// certificateKind is the kind of records that hold a private key. Only the view and a rollback have it, encrypted.
func certificateKind() Kind {
	k := placedKind[*pb.TLSCertificate]{
		kind: record.KindCertificate, event: pb.Kind_KIND_CERTIFICATE, words: Words{"certificate", "certificate", "certificates", nil},
		judges: true, normal: normalCertificate,
	}
	row := k.row()
	row.Resource.normal = func(m proto.Message) (proto.Message, error) {
		out, err := k.check(m)
		if err != nil {
			return nil, err
		}
		return withoutKey(out.(*pb.TLSCertificate)), nil
	}
	row.Resource.put = func(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
		in := proto.CloneOf(m.(*pb.TLSCertificate))
		if err := sealKey(v, in, w); err != nil {
			return record.Op{}, nil, err
		}
		op, out, err := k.put(v, in, c, w)
		if err != nil {
			return record.Op{}, nil, err
		}
		return op, withoutKey(out.(*pb.TLSCertificate)), nil
	}
	row.Resource.show = func(v *View, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.TLSCertificate{}
		if proto.Unmarshal(r.Value, m) != nil {
			return nil
		}
		if v == nil { // to write it again
			return m
		}
		return withoutKey(m)
	}
	row.Watch.value = func(e *pb.Event, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.TLSCertificate{}
		_ = proto.Unmarshal(r.Value, m) // what does not decode shows nothing
		e.Value = &pb.Event_Certificate{Certificate: withoutKey(m)}
		return nil
	}
	return row
}

func withoutKey(m *pb.TLSCertificate) *pb.TLSCertificate {
	out := proto.CloneOf(m)
	out.Key, out.Sealed = "", nil
	return out
}

// normalCertificate checks a chain, and the key if there is one.
func normalCertificate(m *pb.TLSCertificate) error {
	if err := repairCertificate(m); err != nil {
		return err
	}
	chain, err := chainOf(m.GetChain())
	if err != nil {
		return err
	}
	if err := servable(chain[0]); err != nil {
		return err
	}
	m.Names, m.Expires = certificateNames(chain[0]), timestamppb.New(chain[0].NotAfter)
	if m.GetKey() == "" {
		return nil
	}
	return fitsKey(m.GetChain(), m.GetKey())
}

func repairCertificate(m *pb.TLSCertificate) (err error) {
	if m.Chain, err = valid.PEM("certificate.chain", m.GetChain()); err != nil {
		return err
	}
	m.Key, err = valid.PEM("certificate.key", m.GetKey())
	return err
}

// chainOf reads the certificates of a chain. There is at least one.
func chainOf(text string) (chain []*x509.Certificate, err error) {
	const field, hint = "certificate.chain", "provide the certificates in PEM format, with the server certificate first"
	rest := []byte(text)
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return nil, fault.Field(field, "contains a private key").WithHint("put the private key in `key`, which is never returned in responses")
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if block.Type == "CERTIFICATE" && err != nil {
			return nil, fault.Field(field, "cannot parse certificate %d: %v", len(chain)+1, err)
		}
		if block.Type != "CERTIFICATE" {
			return nil, fault.Field(field, "contains a %s block, which is not a certificate", valid.Quote(block.Type)).WithHint(hint)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 || bytes.Contains(rest, []byte("-----BEGIN")) {
		return nil, fault.Field(field, "is not in PEM format").WithHint(hint)
	}
	return chain, nil
}

// certificateNames lists the names that a certificate is for.
func certificateNames(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// sealKey encrypts the key of a certificate that is to be written, or takes the one that is there.
func sealKey(v *View, m *pb.TLSCertificate, w Write) error {
	if w.Secrets == nil {
		return fault.New(fault.Unsupported, "this server has no encryption key for private keys").
			WithHint("set secrets.key to a key file that is identical on every server in the region (`openssl rand -base64 32`), or configure gateways with file paths")
	}
	at, _, err := v.resolve("certificate", m.GetTenant(), m.GetNamespace())
	if err != nil {
		return err
	}
	if err := repairCertificate(m); err != nil {
		return err
	}
	chain, err := chainOf(m.GetChain())
	if err != nil {
		return err
	}
	if end, now := chain[0].NotAfter, time.Unix(0, w.Writer.Time); now.After(end) {
		return fault.Field("certificate.chain", "expired on %s", end.UTC().Format(time.DateTime)).WithHint("provide a renewed certificate")
	}
	if m.GetKey() == "" {
		if m.GetSealed() == nil {
			old, ok := v.Certificate(at, m.GetName())
			if !ok {
				return fault.Field("certificate.key", "is missing").WithHint("provide the private key in PEM format; later updates can omit it to keep the stored key")
			}
			m.Sealed = old.Message.GetSealed()
		}
		key, err := OpenKey(w.Secrets, at, m)
		if err != nil {
			return err
		}
		if err := fitsKey(m.GetChain(), key); err != nil {
			return fault.Field("certificate.key", "is missing, and the stored key does not match this chain").WithHint("provide the private key as well")
		}
		return nil
	}
	if err := fitsKey(m.GetChain(), m.GetKey()); err != nil {
		return err
	}
	s, err := w.Secrets.Seal(sealedFor(at, m), []byte(m.GetKey()), w.NewID)
	m.Key, m.Sealed = "", &pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data}
	return err
}

// OpenKey decrypts the private key of a certificate.
func OpenKey(k *envelope.Key, in NamespaceKey, m *pb.TLSCertificate) (string, error) {
	s := m.GetSealed()
	key, err := k.Open(sealedFor(in, m), envelope.Sealed{Key: s.GetKey(), DataKey: s.GetDataKey(), Data: s.GetData()})
	if err != nil {
		why, _ := fault.As(err)
		return "", fault.New(why.Kind, "cannot decrypt the key of certificate %q: %s", m.GetName(), why.Message).WithHint("%s", why.Hint)
	}
	return string(key), nil
}

func sealedFor(in NamespaceKey, m *pb.TLSCertificate) string {
	return strings.Join([]string{"certificate", in.Tenant, in.Namespace, m.GetName()}, "/")
}

// certificate notes that the gateways differ which name a certificate.
func (s *step) certificate(p *contentsStep, name string) {
	prefix := policyIndex(record.KindGateway, "")
	p.policies.Ascend(prefix, func(at string, g policyView) bool {
		if !strings.HasPrefix(at, prefix) {
			return false
		}
		gateway := g.(*GatewayView).Message
		if slices.Contains(CertificatesOf(gateway), name) {
			s.changes.gateway(GatewayKey{p.key, gateway.GetName()})
		}
		return true
	})
}

// CertificatesOf lists the certificates of its namespace that a gateway names.
func CertificatesOf(g *pb.Gateway) (names []string) {
	for _, l := range g.GetListeners() {
		for _, c := range l.GetCertificates() {
			if policy.IsCertificateName(c.GetCertificate()) && !slices.Contains(names, c.GetCertificate()) {
				names = append(names, c.GetCertificate())
			}
		}
	}
	return names
}

// expiresSoon is how long before its end a certificate is warned of.
const expiresSoon = 30 * 24 * time.Hour

// CertificateWarnings says that a certificate ends soon.
func CertificateWarnings(m *pb.TLSCertificate, now time.Time) []string {
	if chain, err := chainOf(m.GetChain()); err == nil && now.Before(chain[0].NotBefore) {
		return []string{"the certificate is not valid before " + chain[0].NotBefore.UTC().Format(time.DateTime) + " UTC: clients will reject it until then"}
	}
	if left := m.GetExpires().AsTime().Sub(now); left < expiresSoon {
		return []string{"the certificate expires on " + m.GetExpires().AsTime().Format(time.DateTime) + ": renew it"}
	}
	return nil
}
