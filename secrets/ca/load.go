package ca

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"time"

	"supercluster/internal/base/fault"
)

// Load reads the four files of an identity and checks that they are whole, secret where they must be, belong together
// and hold now.
func Load(p Paths, now time.Time) (*Identity, error) {
	data, err := readFile("region file", p.Region, false)
	if err != nil {
		return nil, err
	}
	id, feed, err := parseDescription(p.Region, data)
	if err != nil {
		return nil, err
	}
	if err := id.loadFeedKey(p, feed); err != nil {
		return nil, err
	}
	if data, err = readFile("CA certificate", p.CACert, false); err != nil {
		return nil, err
	}
	if id.Root, err = parseRoot(p.CACert, data, id.RegionID, id.TrustDomain, now); err != nil {
		return nil, err
	}
	return id, id.loadCAKey(p)
}

func (id *Identity) loadFeedKey(p Paths, public []byte) error {
	key, err := loadKey("feed key", p.FeedKey)
	if err != nil {
		return err
	}
	feed, ok := key.(ed25519.PrivateKey)
	if !ok {
		return fault.New(fault.Invalid, "feed key %s is %s; a feed key must be an ed25519 key", p.FeedKey, keyType(key)).
			WithHint("use the %s that `supercluster region init` created", FeedKeyFile)
	}
	id.Feed = newFeedKey(feed)
	if !bytes.Equal(id.Feed.public[:], public) {
		return fault.New(fault.Invalid, "feed key %s does not match region file %s: it belongs to another region", p.FeedKey, p.Region).
			WithHint("use files from a single run of `supercluster region init`")
	}
	return nil
}

func (id *Identity) loadCAKey(p Paths) error {
	key, err := loadKey("CA key", p.CAKey)
	if err != nil {
		return err
	}
	if problem := usableForCA(key); problem != "" {
		return fault.New(fault.Invalid, "CA key %s %s", p.CAKey, problem)
	}
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !ok || !public.Equal(id.Root.PublicKey) {
		return fault.New(fault.Invalid, "CA key %s does not match CA certificate %s", p.CAKey, p.CACert).
			WithHint("use files from a single run of `supercluster region init`")
	}
	id.signer = seal(key)
	return nil
}

func loadKey(what, path string) (crypto.Signer, error) {
	data, err := readFile(what, path, true)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	return parseKey(what, path, data)
}

// parseRoot reads the CA certificate of a region from a file that holds exactly one.
func parseRoot(path string, data []byte, region [16]byte, trustDomain string, now time.Time) (*x509.Certificate, error) {
	roots, err := decodeBundle("CA certificate "+path, data)
	if err != nil {
		return nil, err
	}
	if len(roots) != 1 {
		return nil, fault.New(fault.Invalid, "CA certificate %s contains %d certificates instead of one", path, len(roots))
	}
	root := roots[0]
	have, err := checkRoot(root, region)
	switch {
	case err != nil:
		return nil, fault.Wrap(fault.Invalid, err, "cannot use CA certificate %s", path)
	case have != trustDomain:
		return nil, fault.New(fault.Invalid, "CA certificate %s belongs to trust domain %q, but the region file specifies %q", path, have, trustDomain)
	}
	return root, checkTime("CA certificate "+path, root, now)
}

// checkTime refuses a certificate outside its time.
func checkTime(what string, cert *x509.Certificate, now time.Time) error {
	if now.After(cert.NotAfter) {
		return fault.New(fault.Invalid, "%s expired at %s", what, cert.NotAfter.UTC().Format(time.RFC3339)).
			WithHint("check the clock of this machine; if it is correct, create a new CA for the region in a new directory with " +
				"`supercluster region init --region-id` and distribute it to every server and every peer")
	}
	if now.Before(cert.NotBefore) {
		return fault.New(fault.Invalid, "%s is not valid before %s", what, cert.NotBefore.UTC().Format(time.RFC3339)).
			WithHint("check the clock of this machine")
	}
	return nil
}
