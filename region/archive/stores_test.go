package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/tests3"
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

func TestBucket_RenamesALargeFileInParts(t *testing.T) {
	const size = 6<<30 + 1
	var copied int64
	completed := false
	env := map[string]string{"AWS_ENDPOINT_URL": "https://s3.example", "AWS_REGION": "eu"}
	a := openMocked(t, env, func(r *http.Request) (*http.Response, error) {
		body := ""
		switch query := r.URL.Query(); {
		case query.Has("uploads"):
			body = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>"
		case query.Has("partNumber"):
			var first, last int64
			must(fmt.Sscanf(r.Header.Get("X-Amz-Copy-Source-Range"), "bytes=%d-%d", &first, &last))
			if first != copied || last-first >= 5<<30 {
				return errorResponse(400, "InvalidRange")
			}
			copied, body = last+1, "<CopyPartResult><ETag>e</ETag></CopyPartResult>"
		case query.Has("uploadId") && r.Method == http.MethodPost:
			completed, body = true, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>"
		case r.Method == http.MethodPut:
			return errorResponse(400, "InvalidRequest")
		default:
			return errorResponse(404, "NoSuchKey")
		}
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
	})
	if err := a.storage.rename(t.Context(), "partial", "final", size); err != nil || copied != size || !completed {
		t.Errorf("got %v, copied %d of %d bytes, completed: %v", err, copied, int64(size), completed)
	}
}
