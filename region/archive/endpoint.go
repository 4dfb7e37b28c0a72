package archive

import (
	"cmp"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// endpointTransport sends requests to the configured endpoint. For Amazon, minio-go replaces the
// host with one from its own table, and with that of us-east-1 for a region that it does not know.
// That is undone here, unless the bucket is in a region that the endpoint does not serve.
type endpointTransport struct {
	next    http.RoundTripper
	account account
	bucket  string
	last    atomic.Pointer[string]
}

// RoundTrip implements http.RoundTripper.
func (t *endpointTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if host, region := t.hostFor(r); host != r.URL.Host {
		r = r.Clone(r.Context())
		r.URL.Host, r.Host = host, host
		r = signer.SignV4(*r, t.account.key, t.account.secret, t.account.token, region)
	}
	host := r.URL.Host
	t.last.Store(&host)
	return t.next.RoundTrip(r)
}

// hostFor returns the host that a request must go to, and the region that it is signed for.
func (t *endpointTransport) hostFor(r *http.Request) (host, region string) {
	endpoint := *t.account.endpoint
	if !s3utils.IsAmazonEndpoint(endpoint) || s3utils.IsS3ExpressBucket(t.bucket) {
		return r.URL.Host, ""
	}
	region = cmp.Or(s3utils.GetRegionFromURL(endpoint), "us-east-1")
	if !strings.Contains(r.Header.Get("Authorization"), "/"+region+"/s3/aws4_request") {
		return r.URL.Host, ""
	}
	host = endpoint.Host
	if port := endpoint.Port(); port == "443" && endpoint.Scheme == "https" || port == "80" && endpoint.Scheme == "http" {
		host = endpoint.Hostname()
	}
	// A bucket's name has at least three characters, so it cannot be mistaken for the label "s3".
	if strings.HasPrefix(r.URL.Host, t.bucket+".") && r.URL.Host != host {
		host = t.bucket + "." + host
	}
	return host, region
}

// lastHost returns the host of the latest request, which is the one that a firewall has to allow.
func (t *endpointTransport) lastHost() string {
	if host := t.last.Load(); host != nil {
		return *host
	}
	return t.account.endpoint.Host
}
