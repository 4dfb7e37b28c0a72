//go:build full

package archive

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/tests3"
)

// TestBucket_Faults disturbs the traffic with a real server. No failed upload gets a name.
func TestBucket_Faults(t *testing.T) {
	endpoint := tests3.Start(t)
	real := httputil.NewSingleHostReverseProxy(must(url.Parse(endpoint)))
	real.Transport, real.ErrorLog = &http.Transport{DisableKeepAlives: true}, log.New(io.Discard, "", 0)
	answer := func(change func([]byte) []byte) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			got := httptest.NewRecorder()
			real.ServeHTTP(got, r)
			for name, values := range got.Header() {
				w.Header()[name] = values
			}
			_, _ = w.Write(change(got.Body.Bytes()))
		}
	}
	content := bytes.Repeat([]byte("backup"), 50_000)
	for _, c := range []struct {
		name, method string
		disturb      http.HandlerFunc
		kind         fault.Kind
		text         string
	}{
		{"slow", "PUT", func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}, fault.Unavailable, "timed out"},
		{"upload-ends", "PUT", func(w http.ResponseWriter, r *http.Request) {
			r.Body = io.NopCloser(io.LimitReader(r.Body, 1000))
			real.ServeHTTP(w, r)
			panic(http.ErrAbortHandler)
		}, fault.Unavailable, "failed while writing"},
		{"upload-lost", "PUT", func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }, fault.NotFound, "an object is missing"},
		{"download-ends", "GET", answer(func(b []byte) []byte { return b[:len(b)/2] }), fault.Unavailable, "failed while reading"},
		{"other-bytes", "GET", answer(bytes.ToUpper), fault.Corrupt, "differs from the data written"},
	} {
		t.Run(c.name, func(t *testing.T) {
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == c.method && strings.HasSuffix(r.URL.Path, partialSuffix) {
					c.disturb(w, r)
				} else {
					real.ServeHTTP(w, r)
				}
			}))
			defer front.Close()
			access := accessTo(front.URL, tests3.Secret)
			if c.name == "slow" {
				access.Stall = 200 * time.Millisecond
			}
			_, err := open(t, "s3://backups/"+c.name, access).Put(t.Context(), nil, writing(content))
			wantFault(t, err, c.kind, c.text)
			sound := open(t, "s3://backups/"+c.name, accessTo(endpoint, tests3.Secret))
			if left := must(sound.List(t.Context())); len(left) > 0 {
				t.Errorf("it left %v", left)
			}
			must(sound.Put(t.Context(), nil, writing(content)))
		})
	}
	_, err := open(t, "s3://backups", accessTo(endpoint, tests3.Secret+"x")).Put(t.Context(), nil, writing(content))
	wantFault(t, err, fault.Denied, "denied access while writing")
	_, err = open(t, "s3://missing", accessTo(endpoint, tests3.Secret)).List(t.Context())
	wantFault(t, err, fault.NotFound, "create the bucket first")
}
