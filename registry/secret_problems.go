package registry

import (
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
)

// maxNamedSecrets bounds the certificates that one problem names.
const maxNamedSecrets = 50

// SecretProblems describes the certificates whose private key cannot be decrypted with key, which
// may be nil. There is one entry for each cause, and it names the certificates and the fix.
func SecretProblems(v *View, key *envelope.Key) (problems []string) {
	var causes []string
	names := map[string][]string{}
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			in := NamespaceKey{Tenant: tenant.GetName(), Namespace: namespace.GetName()}
			for c := range policies[*CertificateView](v, record.KindCertificate, in.Tenant, in.Namespace) {
				cause := decryptionFailure(key, in, c.Message)
				if cause == "" {
					continue
				}
				if names[cause] == nil {
					causes = append(causes, cause)
				}
				names[cause] = append(names[cause], in.Tenant+"/"+in.Namespace+"/"+c.Message.GetName())
			}
		}
	}
	for _, cause := range causes {
		problems = append(problems, certificateList(names[cause])+" cannot be decrypted: "+cause)
	}
	return problems
}

// decryptionFailure says why a private key cannot be decrypted; empty if it can.
func decryptionFailure(key *envelope.Key, in NamespaceKey, m *pb.TLSCertificate) string {
	needed := m.GetSealed().GetKey()
	switch {
	case key == nil:
		return fmt.Sprintf("secrets.key is not set; set it to the file with key %s", needed)
	case key.ID() != needed:
		return fmt.Sprintf("secrets.key contains key %s; set it to the file with key %s, or upload the private key again", key.ID(), needed)
	}
	if _, err := OpenKey(key, in, m); err != nil {
		return "secrets.key is correct, but the stored data is corrupt; upload the private key again"
	}
	return ""
}

func certificateList(names []string) string {
	switch {
	case len(names) == 1:
		return "certificate " + names[0]
	case len(names) > maxNamedSecrets:
		return fmt.Sprintf("certificates %s and %d more", strings.Join(names[:maxNamedSecrets], ", "), len(names)-maxNamedSecrets)
	default:
		return "certificates " + strings.Join(names, ", ")
	}
}
