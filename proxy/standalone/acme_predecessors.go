package standalone

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/inputfile"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// An ACME certificate that has not been issued starts with the chain and the key that served its hosts before, so an
// outage of the CA does not affect them. The data directory has the paths of the last file pairs, for a change that
// comes with a restart.

// keyPair is a certificate that a listener serves. It has no paths if it is a record.
type keyPair struct {
	Certificate string `json:"certificate"`
	Key         string `json:"key"`

	chain, key string
	leaf       *x509.Certificate
}

// load reads the files of a pair.
func (k keyPair) load() (_ keyPair, ok bool) {
	pair, err := inputfile.KeyPair(k.Certificate, cmp.Or(k.Key, k.Certificate))
	if err != nil {
		return k, false
	}
	k.chain = ""
	for _, der := range pair.Certificate { // a file can contain the key too
		k.chain += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	k.key, k.leaf = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), leafOf(k.chain)
	return k, err == nil && k.leaf != nil
}

// leafOf returns the first certificate of a chain, or nil.
func leafOf(chain string) *x509.Certificate {
	if all, err := valid.Chain("chain", chain); err == nil {
		return all[0]
	}
	return nil
}

// namesOf returns the names by which the proxy selects a certificate.
func namesOf(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	if len(names) == 0 {
		names = append(names, leaf.Subject.CommonName)
	}
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// covers reports whether one of the names of a certificate matches a host.
func covers(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return strings.EqualFold(name, strings.Trim(host, "[]")) ||
			!strings.HasPrefix(host, "*") && strings.EqualFold(name, registry.WiderHost(host))
	})
}

// filePairs loads the certificates that the listeners of a proxy have in files.
func (c *configuration) filePairs(p Proxy) (all []keyPair) {
	for _, l := range c.listeners(p) {
		for _, s := range l.GetCertificates() {
			if policy.IsCertificateName(s.GetCertificate()) {
				continue
			}
			if pair, ok := (keyPair{Certificate: s.GetCertificate(), Key: s.GetKey()}).load(); ok {
				all = append(all, pair)
			}
		}
	}
	return all
}

func (r acmeRegion) pairsFile() string { return filepath.Join(r.cfg.DataDir, "certificate-files.json") }

// predecessors returns the certificates that the proxy has served until now, or before it was started.
func (r acmeRegion) predecessors() []keyPair {
	all := slices.Clone(r.current.pairs)
	if r.current.keys == nil {
		data, _ := os.ReadFile(r.pairsFile())
		_ = json.Unmarshal(data, &all) // without the file, there are none
	}
	for i, pair := range all {
		if renewed, ok := pair.load(); ok { // otherwise the files have been removed since they were read
			all[i] = renewed
		}
	}
	for _, name := range registry.CertificatesOf(r.current.gateway(r.cfg.Proxy)) {
		ref := registry.CertificateRef(r.cfg.Proxy.Namespace, name)
		if c, ok := r.View().Certificate(ref.NamespaceKey, ref.Name); ok {
			if key, err := registry.OpenKey(r.key, ref.NamespaceKey, c.Message); err == nil {
				all = append(all, keyPair{chain: c.Message.GetChain(), key: key, leaf: leafOf(c.Message.GetChain())})
			}
		}
	}
	return slices.DeleteFunc(all, func(k keyPair) bool { return k.leaf == nil || time.Now().After(k.leaf.NotAfter) })
}

// predecessorOf returns the pair that covers the most hosts of a certificate.
func predecessorOf(m *pb.TLSCertificate, all []keyPair) (best keyPair, ok bool) {
	most := 0
	for _, pair := range all {
		names := namesOf(pair.leaf)
		covered := slices.DeleteFunc(slices.Clone(m.GetAcme().GetHosts()), func(host string) bool { return !covers(names, host) })
		if len(covered) > most {
			best, most = pair, len(covered)
		}
	}
	return best, most > 0
}

// lendTo gives a state without a chain that of the pair.
func (k keyPair) lendTo(s acmespec.State) {
	if k.leaf != nil && s.Certificate.GetChain() == "" {
		s.Certificate.Chain, s.Secrets.Key = k.chain, k.key
		s.Certificate.Names, s.Certificate.Expires = namesOf(k.leaf), timestamppb.New(k.leaf.NotAfter)
	}
}

// savePairs notes the paths of the pairs of the current configuration for the next start.
func (r acmeRegion) savePairs() {
	var data []byte
	if files := slices.DeleteFunc(slices.Clone(r.current.pairs), func(k keyPair) bool { return k.Certificate == "" }); len(files) > 0 {
		data, _ = json.Marshal(files) // strings always encode
	}
	before, _ := os.ReadFile(r.pairsFile())
	if r.cfg.DataDir == "" || slices.Equal(before, data) {
		return
	}
	if err := cmp.Or(os.MkdirAll(r.cfg.DataDir, 0o700), atomicfile.Write(r.pairsFile(), data)); err != nil {
		r.cfg.Log.Debug("cannot save the paths of the certificates", "error", err)
	}
}
