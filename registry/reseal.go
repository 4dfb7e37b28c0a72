package registry

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/acmespec"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
	"supercluster/secrets/envelope"
)

// SealedRecord is a certificate, a webhook or a secret of access control, with the ID of the key that encrypts it.
type SealedRecord struct {
	Ref   Ref
	KeyID string
}

// Key returns the key of the record.
func (s SealedRecord) Key(v *View) (record.Key, error) {
	if k := (record.Key{Shard: record.ShardSystem, Kind: s.Ref.Kind, Scope: record.ScopeRegion, Name: s.Ref.Name}); rbac.Holds(k) {
		return k, nil
	}
	return ResourceKey(v, s.Ref)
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
				for k, id := range v.policy.Sealed(tenant.GetId(), namespace.GetId()) {
					if !yield(SealedRecord{Ref{in, k.Kind, k.Name}, id}) {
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
	if rbac.Holds(r.Key) {
		return rbac.Reseal(k, r, random)
	}
	certificate, webhook := &pb.TLSCertificate{}, &pb.Webhook{}
	var m interface {
		proto.Message
		GetSealed() *pb.SealedKey
	} = certificate
	name := func() string { return SealedFor(ref.NamespaceKey, certificate) }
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

func canSeal(k *envelope.Key) error {
	if current, err := k.Resolve(""); err != nil {
		return err
	} else if current == nil {
		return fault.New(fault.Unsupported, "this server has no encryption key for private keys").
			WithHint("set secrets.key to a key file that is identical on every server in the region (`openssl rand -base64 32`), or configure gateways with file paths")
	}
	return nil
}

// SealedFor returns the name for which the key of a certificate is encrypted. With ACME settings, the plaintext has another format.
func SealedFor(in NamespaceKey, m *pb.TLSCertificate) string {
	kind := "certificate"
	if m.GetAcme() != nil {
		kind = "acme"
	}
	return strings.Join([]string{kind, in.Tenant, in.Namespace, m.GetName()}, "/")
}

func openSecrets(k *envelope.Key, in NamespaceKey, m *pb.TLSCertificate) (*pb.StoredACMESecrets, error) {
	s, secrets := m.GetSealed(), &pb.StoredACMESecrets{}
	plain, err := k.Open(SealedFor(in, m), envelope.Sealed{Key: s.GetKey(), DataKey: s.GetDataKey(), Data: s.GetData()})
	switch {
	case err != nil:
		why, _ := fault.As(err)
		return nil, fault.New(why.Kind, "cannot decrypt the key of certificate %q: %s", m.GetName(), why.Message).WithHint("%s", why.Hint)
	case m.GetAcme() == nil:
		secrets.Key = string(plain)
	case proto.Unmarshal(plain, secrets) != nil:
		return nil, fault.New(fault.Corrupt, "cannot decode the keys of certificate %q", m.GetName())
	}
	return secrets, nil
}

// OpenACME decrypts the secrets of a stored certificate. One without ACME settings has only a private key.
func OpenACME(k *envelope.Key, m *pb.TLSCertificate) (acmespec.State, error) {
	secrets, err := openSecrets(k, NamespaceOf(m.GetTenant(), m.GetNamespace()), m)
	return acmespec.State{Certificate: withoutKey(m), Secrets: secrets}, err
}

// SealACME returns the stored form of a certificate with ACME settings.
func SealACME(k *envelope.Key, state acmespec.State, random envelope.Random) (*pb.TLSCertificate, error) {
	plain, err := encode(state.Secrets)
	if err != nil {
		return nil, err
	}
	m := proto.CloneOf(state.Certificate)
	s, err := k.Seal(SealedFor(NamespaceOf(m.GetTenant(), m.GetNamespace()), m), plain, random)
	m.Sealed = &pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data}
	return m, err
}

func normalACME(m *pb.TLSCertificate) error {
	if secret := m.GetAcme().GetDns().GetWebhook().GetSecret(); secret != "" {
		if _, err := WebhookKey("certificate.acme.dns.webhook.secret", secret); err != nil {
			return err
		}
	}
	return acmespec.Normalize(m)
}

// putACME builds the write of valid ACME settings. It copies the chain and the keys of the stored
// version, so it fails if the leader has changed that in the meantime.
func putACME(v *View, m *pb.TLSCertificate, c Condition, w Write) (op record.Op, _ proto.Message, err error) {
	at, ids, err := v.resolve("certificate", m.GetTenant(), m.GetNamespace())
	if err = cmp.Or(w.check(), err, canSeal(w.Secrets), keepAutomatic(v, m)); err != nil {
		return op, nil, err
	}
	setPlace(m, at, m.GetName())
	if m.Regions, err = PeerIDs(v, "certificate.regions", m.GetRegions()); err != nil {
		return op, nil, err
	}
	var old acmespec.State
	if stored, ok := v.Certificate(at, m.GetName()); ok {
		if old, err = OpenACME(w.Secrets, stored.Message); err != nil {
			return op, nil, err
		}
	}
	next := acmespec.State{Certificate: m, Secrets: acmespec.TakeSecrets(m.GetAcme())}
	// A controller has an operator's credential, but writes what the users of a namespace have chosen.
	next.Secrets.TenantBound = w.TenantBound || OwnerMark(w.Writer.Message) != ""
	if m.GetAutomatic() { // the writer of the gateway has chosen the CA
		next.Secrets.TenantBound = old.Secrets.GetTenantBound()
	}
	if err := next.Continue(old); err != nil {
		return op, nil, err
	}
	if m, err = SealACME(w.Secrets, next, w.NewID); err != nil {
		return op, nil, err
	}
	if op, err = putPlaced(ids, record.KindCertificate, m.GetName(), m, c.ExpectRevision, w); err != nil {
		return op, nil, err
	}
	guard(op.Txn, op.Txn.Then[0].Key, v.WrittenAt(Ref{at, record.KindCertificate, m.GetName()}))
	return op, withRegionNames(v, withoutKey(m)), nil
}

// indexACME notes whether a certificate that has changed has ACME settings.
func (s *step) indexACME(p *contentsStep, name string) {
	key := p.id.key(record.KindCertificate, name)
	s.next.acme = tree.Fork(s.next.acme)
	if c, ok := tree.Of(p.policies).Get(policyIndex(key.Kind, name)); ok && c.(*CertificateView).Message.GetAcme() != nil {
		tree.Of(s.next.acme).Set(packed(key), key)
	} else {
		tree.Of(s.next.acme).Delete(packed(key))
	}
}

// ACMECertificates iterates over the certificates of all tenants that have ACME settings.
func ACMECertificates(v *View) iter.Seq2[record.Key, *CertificateView] {
	return func(yield func(record.Key, *CertificateView) bool) {
		tree.Of(v.acme).Scan(func(_ string, key record.Key) bool {
			c, ok := ACMECertificate(v, key)
			return !ok || yield(key, c)
		})
	}
}

// ACMECertificate finds a certificate with ACME settings by its key, or by that of its challenges.
func ACMECertificate(v *View, key record.Key) (*CertificateView, bool) {
	in, named := v.NamespaceNamed(key.Tenant, key.Namespace)
	c, ok := v.Certificate(in, key.Name)
	return c, named && ok && c.Message.GetAcme() != nil
}
