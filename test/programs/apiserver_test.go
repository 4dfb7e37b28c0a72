package programs

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// apiServer is a running kube-apiserver and its administrator.
type apiServer struct {
	*session
	url, token string
	cached     bool
	client     *http.Client
	args       []string
	process    *procs.Process
}

const readerToken = "token-of-the-reader"

// resource has the fields that the tests read from objects, lists and statuses.
type resource struct {
	Metadata struct {
		Name, ResourceVersion, Continue string
		RemainingItemCount              int
		Annotations                     map[string]string
	}
	Data    map[string]string
	Items   []resource
	Code    int
	Message string
}

type watchEvent struct {
	Type   string
	Object resource
}

// statusError is an error response, or an ERROR event of a watch.
type statusError struct {
	code    int
	message string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.code, e.message) }

// hasStatus returns nil if err has an HTTP status.
func hasStatus(err error, code int) error {
	if status, ok := errors.AsType[*statusError](err); ok && status.code == code {
		return nil
	}
	return fmt.Errorf("want status %d, got %s", code, fmt.Sprint(err))
}

// startAPIServer starts an API server that stores its objects in the region.
func startAPIServer(s *session, cached bool) *apiServer {
	k := newAPIServer(s, cached, "--etcd-servers="+strings.Join(s.region.urls(), ","),
		"--etcd-cafile=ca.pem", "--etcd-certfile=client.pem", "--etcd-keyfile=client.key")
	k.launch()
	return k
}

func (k *apiServer) launch() {
	k.process = k.start("kube-apiserver", k.args...)
	k.eventually("kube-apiserver", k.ready, k.process)
}

// newAPIServer prepares an API server with the flags for its storage. The token of its user `reader` is readerToken.
func newAPIServer(s *session, cached bool, storage ...string) *apiServer {
	address := s.FreeAddress()
	k := &apiServer{session: s, url: "https://" + address, token: rand.Text(), cached: cached}
	k.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.region.ca.Pool()}}}
	s.Cleanup(k.client.CloseIdleConnections)
	testca.Write(s.Path("serving"), s.region.ca.Issue(testca.Names("127.0.0.1")))
	s.Must(os.WriteFile(s.Path("tokens"), []byte(k.token+",admin,1,system:masters\n"+readerToken+",reader,2\n"), 0o600))
	args := []string{
		"env", "GOGC=300", s.installed("servers/bin/kube-apiserver"),
		fmt.Sprint("--watch-cache=", cached), "--etcd-compaction-interval=4s", "--event-ttl=" + eventTTL.String(),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port=" + strings.TrimPrefix(address, "127.0.0.1:"),
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24", "--token-auth-file=tokens",
		"--tls-cert-file=serving.pem", "--tls-private-key-file=serving.key", "--service-account-issuer=" + k.url,
		"--service-account-key-file=serving.pem", "--service-account-signing-key-file=serving.key",
	}
	if testing.Short() { // creating the default roles and flow schemas is a large part of the start
		args = append(args, "--authorization-mode=AlwaysAllow", "--enable-priority-and-fairness=false")
	} else {
		args = append(args, "--authorization-mode=RBAC")
	}
	k.args = append(args, storage...)
	return k
}

func (k *apiServer) ready(ctx context.Context) error {
	_, err := k.text(ctx, http.MethodGet, "/readyz", nil)
	return err
}

// open sends a request, and returns the body of a successful response.
func (k *apiServer) open(ctx context.Context, method, path string, body object) (io.ReadCloser, error) {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, k.url+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+k.token)
	req.Header.Set("Content-Type", "application/json")
	res, err := k.client.Do(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode/100 == 2 {
		return res.Body, nil
	}
	defer func() { _ = res.Body.Close() }()
	message, _ := io.ReadAll(io.LimitReader(res.Body, 4096))
	return nil, &statusError{res.StatusCode, fmt.Sprintf("%s %s: %s", method, path, message)}
}

func (k *apiServer) text(ctx context.Context, method, path string, body object) ([]byte, error) {
	response, err := k.open(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	return io.ReadAll(response)
}

func (k *apiServer) call(ctx context.Context, method, path string, body object) (r resource, err error) {
	text, err := k.text(ctx, method, path, body)
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(text, &r)
}

// must makes a call that must succeed.
func (k *apiServer) must(method, path string, body object) resource {
	k.Helper()
	r, err := k.call(k.ctx(), method, path, body)
	k.Must(err)
	return r
}

// mustFail makes a call that must fail with a status.
func (k *apiServer) mustFail(code int, method, path string, body object) {
	k.Helper()
	_, err := k.call(k.ctx(), method, path, body)
	k.Must(hasStatus(err, code))
}

// awaitStatus repeats a GET until it fails with a status.
func (k *apiServer) awaitStatus(code int, path string) {
	k.Helper()
	k.eventually(path, func(ctx context.Context) error {
		_, err := k.call(ctx, http.MethodGet, path, nil)
		return hasStatus(err, code)
	})
}

// watch passes events to a function until it returns false.
func (k *apiServer) watch(ctx context.Context, path string, handle func(watchEvent) bool) error {
	stream, err := k.open(ctx, http.MethodGet, path+"&watch=true", nil)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	for decoder := json.NewDecoder(stream); ; {
		var event watchEvent
		if err := decoder.Decode(&event); err != nil {
			return err
		}
		if event.Type == "ERROR" {
			return &statusError{event.Object.Code, event.Object.Message}
		}
		if !handle(event) {
			return nil
		}
	}
}
