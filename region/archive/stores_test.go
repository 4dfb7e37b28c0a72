package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"supercluster/internal/base/fault"
	"supercluster/internal/testutil/tests3"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// openMocked opens a bucket whose requests all go to mock. It can make no connection by itself.
func openMocked(t *testing.T, env map[string]string, mock roundTripFunc) *Archive {
	env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"] = tests3.Key, tests3.Secret
	a := open(t, "s3://backups/mocked", Access{Getenv: func(name string) string { return env[name] }})
	transport := a.storage.(*bucket).transport
	transport.Proxy = nil
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		t.Error("a request bypassed the mock")
		return nil, errors.ErrUnsupported
	}
	transport.RegisterProtocol("https", mock)
	return a
}

func errorResponse(status int, code string) (*http.Response, error) {
	body := "<Error><Code>" + code + "</Code></Error>"
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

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

func testVersioning(t *testing.T, endpoint string) {
	ctx := t.Context()
	versions := func(b *bucket) (n int) {
		for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{WithVersions: true}) {
			must(0, o.Err)
			n++
		}
		return n
	}
	a := open(t, "s3://versioned", accessTo(endpoint, tests3.Secret))
	b := a.storage.(*bucket)
	must(0, b.client.MakeBucket(ctx, b.name, minio.MakeBucketOptions{ObjectLocking: true}))
	f := must(a.Put(ctx, nil, writing([]byte("one"))))
	if n := versions(b); n != 1 {
		t.Errorf("one file takes %d versions", n)
	}
	must(a.Put(ctx, nil, writing([]byte("the same name again"))))
	must(0, a.Remove(ctx, f))
	if n := versions(b); n != 0 || a.Warning() != "" {
		t.Errorf("%d versions stay; warning %q", n, a.Warning())
	}

	mode, days, unit := minio.Governance, uint(1), minio.Days
	must(0, b.client.SetObjectLockConfig(ctx, b.name, &mode, &days, &unit))
	must(0, a.Remove(ctx, must(a.Put(ctx, nil, writing([]byte("locked"))))))
	if left := must(a.List(ctx)); len(left) > 0 || !strings.Contains(a.Warning(), "lifecycle rule") {
		t.Errorf("with Object Lock %v stay; warning %q", left, a.Warning())
	}
}

func TestBucket_ErrorsOfStores(t *testing.T) {
	respond := func(status int, code string) roundTripFunc {
		return func(*http.Request) (*http.Response, error) { return errorResponse(status, code) }
	}
	_, err := openMocked(t, map[string]string{"AWS_ENDPOINT_URL": "https://obs.example"}, respond(403, "VirtualHostDomainRequired")).List(t.Context())
	wantFault(t, err, fault.Invalid, "addressing_style = virtual")

	// The global endpoint does not serve a bucket in this region, so the error names the host that does.
	env := map[string]string{"AWS_ENDPOINT_URL": "https://s3.amazonaws.com", "AWS_REGION": "eu-central-1"}
	_, err = openMocked(t, env, respond(403, "Blocked")).List(t.Context())
	wantFault(t, err, fault.Denied, "at backups.s3.eu-central-1.amazonaws.com ")

	env = map[string]string{"AWS_ENDPOINT_URL": "https://storage.googleapis.com", "AWS_REGION": "auto"}
	if err := openMocked(t, env, respond(404, "NoSuchKey")).Remove(t.Context(), file("a", 0, 10)); err != nil {
		t.Errorf("removing a missing object: %v", err)
	}
}
