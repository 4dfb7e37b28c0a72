package registry

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
	"supercluster/secrets/envelope"
)

// SealedRecord is a certificate or a webhook, with the ID of the key that encrypts its secret.
type SealedRecord struct {
	Ref   Ref
	KeyID string
}

// SealedRecords lists the certificates and webhooks of all tenants.
func SealedRecords(v *View) []SealedRecord { return slices.Collect(EachSealed(v)) }

// EachSealed iterates over the certificates and webhooks of all tenants.
func EachSealed(v *View) iter.Seq[SealedRecord] {
	return func(yield func(SealedRecord) bool) {
		for tenant := range v.Tenants() {
			for namespace := range v.Namespaces(tenant.GetName()) {
				in := NamespaceKey{Tenant: tenant.GetName(), Namespace: namespace.GetName()}
				for c := range policies[*CertificateView](v, record.KindCertificate, in.Tenant, in.Namespace) {
					if !yield(SealedRecord{Ref{in, record.KindCertificate, c.Message.GetName()}, c.Message.GetSealed().GetKey()}) {
						return
					}
				}
				for w := range v.Webhooks(in) {
					if !yield(SealedRecord{Ref{in, record.KindWebhook, w.Message.GetName()}, w.Message.GetSealed().GetKey()}) {
						return
					}
				}
			}
		}
	}
}

// Reseal changes the record of a certificate or webhook so that k encrypts its secret.
func Reseal(k *envelope.Key, ref Ref, r *record.Record, random envelope.Random) error {
	certificate, webhook := &pb.TLSCertificate{}, &pb.Webhook{}
	var m interface {
		proto.Message
		GetSealed() *pb.SealedKey
	} = certificate
	name := func() string { return sealedFor(ref.NamespaceKey, certificate) }
	if ref.Kind == record.KindWebhook {
		m, name = webhook, func() string { return webhookSealedFor(webhook) }
	}
	if proto.Unmarshal(r.Value, m) != nil || m.GetSealed() == nil {
		return fault.New(fault.Corrupt, "%s has no encrypted secret", ref)
	}
	old := m.GetSealed()
	secret, err := k.Open(name(), envelope.Sealed{Key: old.GetKey(), DataKey: old.GetDataKey(), Data: old.GetData()})
	if err != nil {
		return err
	}
	s, err := k.Seal(name(), secret, random)
	if err != nil {
		return err
	}
	old.Key, old.DataKey, old.Data = s.Key, s.DataKey, s.Data
	if ref.Kind == record.KindWebhook {
		r.Attributes.Flags |= WebhookWritten(r) << webhookWrittenShift
	}
	r.Value, err = encode(m)
	return err
}

// shareCertificate resolves the regions of a certificate that is about to be written. Only a caller
// who has the private key can send it to a further region, or replace a copy.
func shareCertificate(v *View, m *pb.TLSCertificate) (err error) {
	m.Origin = ""
	if m.Regions, err = PeerIDs(v, "certificate.regions", m.GetRegions()); err != nil || m.GetKey() != "" {
		return err
	}
	var old *pb.TLSCertificate
	if c, ok := v.Certificate(NamespaceOf(m.GetTenant(), m.GetNamespace()), m.GetName()); ok {
		old = c.Message
	}
	if old.GetOrigin() != "" {
		return fault.Field("certificate.key", "is required to replace a copy from another region").
			WithHint("change the certificate in its origin, or provide a private key to make it a certificate of this region")
	}
	if slices.ContainsFunc(m.GetRegions(), func(id string) bool { return !slices.Contains(old.GetRegions(), id) }) {
		return fault.Field("certificate.key", "is required to add a region").WithHint("provide the private key as well")
	}
	return nil
}

func withRegionNames(v *View, m *pb.TLSCertificate) *pb.TLSCertificate {
	m.Regions = v.policy.RegionNames(m.GetRegions())
	if origin, ok := v.RegionNamed(m.GetOrigin()); ok {
		m.Origin = origin.Name
	}
	return m
}

// CertificateCopy validates a certificate from another region, encrypts its key for this region, and
// returns the value of its record.
func CertificateCopy(v *View, ref Ref, origin string, received *pb.TLSCertificate, w Write) ([]byte, error) {
	m := &pb.TLSCertificate{Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Chain: received.GetChain(), Key: received.GetKey(), Origin: origin}
	if !valid.IsLabel(ref.Name) || m.GetKey() == "" || len(m.GetChain()) > 64<<10 || len(m.GetKey()) > 16<<10 {
		return nil, fault.New(fault.Invalid, "the certificate has an invalid name or no key, or is too large")
	}
	if err := normalCertificate(m); err != nil {
		return nil, err
	}
	if err := sealKey(v, m, w); err != nil {
		return nil, err
	}
	return encode(m)
}
