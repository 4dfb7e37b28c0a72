//go:build integration

package consul_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// client sends Consul requests in one namespace. Its conn serves the native API.
type client struct {
	*testServer
	t                 testing.TB
	tenant, namespace string
	token             string
	header            http.Header
}

// names makes the names of namespaces and tokens unique.
var names atomic.Int64

// newClient returns a client with full access, in a new namespace of the shared server.
func newClient(t testing.TB) *client {
	t.Helper()
	return sharedServer(t).newClient(t)
}

func (s *testServer) newClient(t testing.TB) *client {
	t.Helper()
	c := &client{testServer: s, t: t, tenant: "default", namespace: fmt.Sprint("test-", names.Add(1))}
	_, err := pb.NewTenantServiceClient(s.conn).CreateNamespace(t.Context(), &pb.CreateNamespaceRequest{
		Namespace: &pb.Namespace{Tenant: c.tenant, Name: c.namespace},
	})
	c.must(err)
	return c
}

func (c *client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// as returns a client with a new token that has roles in the namespace. It may have none.
func (c *client) as(roles ...string) *client {
	c.t.Helper()
	name := fmt.Sprint("token-", names.Add(1))
	created, err := pb.NewRBACServiceClient(c.conn).CreateToken(c.t.Context(), &pb.CreateTokenRequest{Tenant: c.tenant, Name: name})
	c.must(err)
	if len(roles) > 0 {
		c.putResource(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
			Tenant: c.tenant, Name: name, Roles: roles, Namespaces: []string{c.namespace},
			Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: name}}},
		}}})
	}
	other := *c
	other.token = created.GetSecret()
	return &other
}

// putResource writes a native resource with full access.
func (c *client) putResource(r *pb.Resource) {
	c.t.Helper()
	_, err := pb.NewResourceServiceClient(c.conn).PutResource(c.t.Context(), &pb.PutResourceRequest{Resource: r})
	c.must(err)
}

// reply is a complete response.
type reply struct {
	t       testing.TB
	request string
	status  int
	header  http.Header
	body    string
}

// send makes a request, and may be called from any goroutine. body is nil, a string, bytes, or a value
// to encode as JSON.
func (c *client) send(ctx context.Context, method, path string, body any) (*reply, error) {
	data, ok := body.([]byte)
	if text, isText := body.(string); isText {
		data = []byte(text)
	} else if !ok && body != nil {
		var err error
		if data, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{"X-Consul-Partition": c.tenant, "X-Consul-Namespace": c.namespace, "X-Consul-Token": c.token} {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	for name, values := range c.header {
		req.Header[name] = values
	}
	req.Host = c.header.Get("Host")
	res, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	data, err = io.ReadAll(res.Body)
	return &reply{t: c.t, request: method + " " + path, status: res.StatusCode, header: res.Header, body: string(data)}, err
}

// do makes a request whose response may have any status.
func (c *client) do(method, path string, body any) *reply {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	r, err := c.send(ctx, method, path, body)
	c.must(err)
	return r
}

// get makes a request that must succeed.
func (c *client) get(path string) *reply {
	c.t.Helper()
	return c.do(http.MethodGet, path, nil).want(http.StatusOK, "")
}

// put makes a request that must succeed.
func (c *client) put(path string, body any) *reply {
	c.t.Helper()
	return c.do(http.MethodPut, path, body).want(http.StatusOK, "")
}

// start begins a GET, such as a blocking query. The result waits for its response.
func (c *client) start(path string) (wait func() *reply) {
	var r *reply
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(c.t.Context(), patience)
		defer cancel()
		var err error
		r, err = c.send(ctx, http.MethodGet, path, nil)
		done <- err
	}()
	return func() *reply {
		c.t.Helper()
		c.must(<-done)
		return r
	}
}

// want requires a status, and a text in the body.
func (r *reply) want(status int, text string) *reply {
	r.t.Helper()
	if r.status != status || !strings.Contains(r.body, text) {
		r.t.Fatalf("%s: got %d %.2000s, want %d with %q", r.request, r.status, r.body, status, text)
	}
	return r
}

// into decodes the body.
func (r *reply) into(v any) *reply {
	r.t.Helper()
	if err := json.Unmarshal([]byte(r.body), v); err != nil {
		r.t.Fatalf("%s: %v in %.2000s", r.request, err, r.body)
	}
	return r
}

// index returns X-Consul-Index, which must be positive.
func (r *reply) index() uint64 {
	r.t.Helper()
	index, err := strconv.ParseUint(r.header.Get("X-Consul-Index"), 10, 64)
	if err != nil || index == 0 {
		r.t.Fatalf("%s: X-Consul-Index is %q", r.request, r.header.Get("X-Consul-Index"))
	}
	return index
}
