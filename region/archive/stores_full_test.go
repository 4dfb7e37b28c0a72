//go:build full

package archive

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/tests3"
)

// TestBucket_Stores gives one MinIO the host names of other stores. It checks the signatures, which
// cover the host.
func TestBucket_Stores(t *testing.T) {
	t.Setenv("MINIO_DOMAIN", "storage.googleapis.com,s3.eu-central-1.amazonaws.com,s3.eu-future-9.amazonaws.com,s3.amazonaws.com,"+
		"s3-eu-west-1.amazonaws.com,s3.dualstack.eu-west-1.amazonaws.com,obs.example")
	local := must(url.Parse(tests3.Start(t)))
	loopback := &http.Transport{}
	defer loopback.CloseIdleConnections()
	forward := func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.Host, r.URL.Scheme, r.URL.Host = r.URL.Host, local.Scheme, local.Host
		return loopback.RoundTrip(r)
	}
	for _, c := range []struct {
		endpoint, style, host string
		size                  int
	}{
		{"storage.googleapis.com", "", "backups.storage.googleapis.com", partSize},
		{"storage.googleapis.com", "path", "storage.googleapis.com", partSize + 1},
		{"s3.eu-central-1.amazonaws.com", "", "backups.s3.eu-central-1.amazonaws.com", 10},
		{"s3.eu-central-1.amazonaws.com:443", "path", "s3.eu-central-1.amazonaws.com", 10},
		{"s3.eu-future-9.amazonaws.com", "", "backups.s3.eu-future-9.amazonaws.com", 10},
		{"s3-eu-west-1.amazonaws.com", "", "backups.s3-eu-west-1.amazonaws.com", 10},
		{"s3.dualstack.eu-west-1.amazonaws.com", "", "backups.s3.dualstack.eu-west-1.amazonaws.com", 10},
		{"s3.amazonaws.com", "", "backups.s3.amazonaws.com", 10},
		{"obs.example", "virtual", "backups.obs.example", 10},
	} {
		t.Run(c.endpoint+"/"+c.style, func(t *testing.T) {
			env := map[string]string{"AWS_ENDPOINT_URL": "https://" + c.endpoint, "AWS_S3_ADDRESSING_STYLE": c.style}
			a := openMocked(t, env, func(r *http.Request) (*http.Response, error) {
				if r.URL.Host != c.host {
					t.Errorf("a request went to %s", r.URL.Host)
					return errorResponse(http.StatusForbidden, "Blocked")
				}
				return forward(r)
			})
			content := make([]byte, c.size)
			rand.Read(content)
			f, err := a.Put(t.Context(), nil, writing(content))
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(must(read(t.Context(), a, f)), content) || !slices.Contains(must(a.List(t.Context())), f) {
				t.Error("the file did not come back")
			}
			must(0, a.Remove(t.Context(), f))
		})
	}
	t.Run("key limited to a prefix", func(t *testing.T) {
		a := openMocked(t, map[string]string{"AWS_ENDPOINT_URL": "https://store.example"}, func(r *http.Request) (*http.Response, error) {
			if !strings.HasPrefix(r.URL.Path+r.URL.Query().Get("prefix"), "/backups/mocked/") {
				return errorResponse(http.StatusForbidden, "AccessDenied")
			}
			return forward(r)
		})
		f := must(a.Put(t.Context(), nil, writing([]byte("one"))))
		must(a.List(t.Context()))
		must(0, a.Remove(t.Context(), f))
	})
	t.Run("versioning", func(t *testing.T) { testVersioning(t, local.String()) })
}
