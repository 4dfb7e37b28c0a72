package resources

import (
	"crypto/sha256"
	"encoding/hex"
	"path"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/acmespec"
)

// fileSecret returns a certificate whose chain and key are files on the machine of the proxy. Envoy reads them again when a
// file or link is moved into one of their folders.
func fileSecret(certificate, key string) (*Resource, error) {
	const shown = 200 // bytes of the path in the name, which has a limit
	sum := sha256.Sum256([]byte(certificate + "\x00" + key))
	name := "/" + strings.ToValidUTF8(certificate[max(1, len(certificate)-shown):], "") + "." + hex.EncodeToString(sum[:8])
	return Encode(Secret, name, &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
		CertificateChain: proxyFile(certificate), PrivateKey: proxyFile(key),
	}}})
}

// CertificateName returns the name of the secret with a certificate of a namespace.
func CertificateName(namespace, certificate string) string { return namespace + "/" + certificate }

// ParseCertificateName parses a result of CertificateName.
func ParseCertificateName(secret string) (namespace, certificate string, ok bool) {
	namespace, certificate, ok = strings.Cut(secret, "/")
	if host := AutomaticHost(secret); host != "" {
		certificate = acmespec.AutomaticName(host)
	}
	return namespace, certificate, ok && namespace != ""
}

// CertificateSecret returns a secret with the texts of a chain and its key.
func CertificateSecret(name, chain, key string) (*Resource, error) {
	text := func(s string) *corev3.DataSource {
		return &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: s}}
	}
	return Encode(Secret, name, &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
		CertificateChain: text(chain), PrivateKey: text(key),
	}}})
}

// HasFiles reports whether a secret is files on the machine of the proxy, by its name.
func HasFiles(secret string) bool { return strings.HasPrefix(secret, "/") }

// Reread returns a secret with files so that Envoy reads them again, also if it could not before: it ignores a secret with
// the bytes that it got last. So the folder of the certificate is written differently for each time.
func Reread(message []byte, at time.Time) (*Resource, error) {
	var m tlsv3.Secret
	if err := proto.Unmarshal(message, &m); err != nil {
		return nil, err
	}
	forceReread(&m, at)
	return Encode(Secret, m.GetName(), &m)
}

func forceReread(m *tlsv3.Secret, at time.Time) {
	chain := m.GetTlsCertificate().GetCertificateChain()
	same := strings.NewReplacer("0", "/", "1", "/.").Replace(strconv.FormatInt(at.UnixMilli(), 2))
	chain.WatchedDirectory = &corev3.WatchedDirectory{Path: path.Dir(chain.GetFilename()) + same}
}

// naming adds the secrets that a resource names; there is none if it could not be built.
func (r *Resource) naming(secrets []*Resource) *Resource {
	if r != nil {
		r.Secrets = secrets
	}
	return r
}

// references returns what a listener or cluster says to subscribe to secrets.
func references(secrets []*Resource) []*tlsv3.SdsSecretConfig {
	all := make([]*tlsv3.SdsSecretConfig, len(secrets))
	for n, s := range secrets {
		all[n] = &tlsv3.SdsSecretConfig{Name: s.Name, SdsConfig: configSource()}
	}
	return all
}

// FileOf returns the path of the certificate in the name of a secret with files. Of a long path it
// has the end.
func FileOf(secret string) string { return strings.TrimSuffix(secret, path.Ext(secret)) }

// Slots is the number of secrets that a listener with TLS names, which is also the most certificates
// that it can have. Envoy drains the connections of a filter chain whose list of secrets changes. So
// the list is constant, and the server puts certificates into these slots.
const Slots = 256

const slotSeparator = "#"

func isOfGateway(listener string) bool { return strings.HasPrefix(listener, "gateway.") }

// SlotName returns the name of a slot. The listener for HTTP/3 shares the slots of that for TCP.
func SlotName(listener string, n int) string {
	if strings.Count(listener, ".") > strings.Count(GatewayName("", ""), ".") {
		listener = strings.TrimSuffix(listener, http3Suffix)
	}
	return listener + slotSeparator + strconv.Itoa(n)
}

// ParseSlotName parses a result of SlotName.
func ParseSlotName(name string) (listener string, n int, ok bool) {
	listener, number, _ := strings.Cut(name, slotSeparator)
	n, err := strconv.Atoi(number)
	return listener, n, err == nil && n >= 0 && n < Slots && isOfGateway(listener) && SlotName(listener, n) == name
}

func slotReferences(listener string) []*tlsv3.SdsSecretConfig {
	all := make([]*tlsv3.SdsSecretConfig, Slots)
	for n := range all {
		all[n] = &tlsv3.SdsSecretConfig{Name: SlotName(listener, n), SdsConfig: configSource()}
	}
	return all
}

// SecretMark returns Marks.Holds of a slot with a secret.
func SecretMark(secret string) uint64 { return digest([]string{secret}) }

// InSlot returns an encoded secret under the name of a slot, with its own version. Envoy reads files
// again for each different value of at.
func InSlot(slot string, message []byte, version uint64, at time.Time) (*Resource, error) {
	var m tlsv3.Secret
	if err := proto.Unmarshal(message, &m); err != nil {
		return nil, err
	}
	marks := Marks{Holds: SecretMark(m.GetName())}
	if HasFiles(m.GetName()) {
		forceReread(&m, at)
	}
	m.Name = slot
	r, err := Encode(Secret, slot, &m)
	if err != nil {
		return nil, err
	}
	return Rewrap(Secret, slot, version, marks, r.Message), nil
}
