// Package certdir names the files of a workload's certificate directory, which `supercluster agent`
// writes and the bootstrap of a gRPC process refers to. It has only constants.
package certdir

const (
	// Certificate has the certificate of the workload and its intermediates.
	Certificate = "cert.pem"
	// Key has the private key of the certificate.
	Key = "key.pem"
	// Roots has only the roots of the workload's own region. A PEM file cannot limit a root to its trust
	// domain, so with the roots of a peer, that peer could issue the identities of any region.
	Roots = "ca.pem"
	// BundleMap has the roots of all regions by trust domain, as a SPIFFE bundle map.
	BundleMap = "bundle-map.json"
)
