package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/fleet"
	"supercluster/chaos/lan"
	"supercluster/client"
	"supercluster/test/testutil/procs"
)

// region is one region with its clients.
type region struct {
	*fleet.Region
	world *world
	index int
	lan   *lan.LAN
	admin *user   // a region-wide administrator
	users []*user // an editor of each tenant
}

// user is a token, and a client of each API that sends it.
type user struct {
	*client.Client
	region        *region
	tenant, token string
	namespace     string // of its native clients; empty for default
	etcd          *clientv3.Client
	node          atomic.Uint32 // selects the node for HTTP requests, and advances when one fails
	// The connections to each node, to read its own copy.
	nodes     []*client.Client
	etcdNodes []*clientv3.Client
}

func (u *user) String() string { return u.region.Name + "/" + u.tenant }

// next returns the region after r, in a circle.
func (r *region) next() *region { return r.world.regions[(r.index+1)%len(r.world.regions)] }

// in returns the user of the same tenant in another region.
func (u *user) in(r *region) *user { return r.users[slices.Index(tenantNames, u.tenant)] }

// everywhere returns the users of the same tenant in all regions.
func (u *user) everywhere() []*user {
	return []*user{u, u.in(u.region.next()), u.in(u.region.next().next())}
}

func (w *world) users() (all []*user) {
	for _, r := range w.regions {
		all = append(all, r.users...)
	}
	return all
}

// prepare creates the second tenant, the tokens and their clients.
func (r *region) prepare(ctx context.Context) (err error) {
	ops := r.Conns[0]
	if err := apply(ctx, ops, "{kind: tenant, name: shop}", `{kind: binding, tenant: "*", name: admin, roles: [admin], subjects: [{token: admin}]}`); err != nil {
		return err
	}
	limit := uint64(1_000_000)
	if _, err := pb.NewQuotaServiceClient(ops).SetTenantQuota(ctx, &pb.SetTenantQuotaRequest{Tenant: "shop", MaxEntries: &limit, MaxRequests: &limit, MaxWatches: &limit}); err != nil {
		return err
	}
	if r.admin, err = r.newUser(ctx, "*", "admin"); err != nil {
		return err
	}
	for _, tenant := range tenantNames {
		subjects := "{token: app}"
		for _, peer := range regionNames {
			if peer != r.Name {
				subjects += fmt.Sprintf(`, {region: {name: %s, caller: "%s/token:app"}}`, peer, tenant)
			}
		}
		if err := apply(ctx, ops, fmt.Sprintf("{kind: binding, tenant: %s, name: app, roles: [editor], subjects: [%s]}", tenant, subjects)); err != nil {
			return err
		}
		u, err := r.newUser(ctx, tenant, "app")
		if err != nil {
			return err
		}
		r.users = append(r.users, u)
	}
	return nil
}

func (r *region) newUser(ctx context.Context, tenant, name string) (*user, error) {
	created, err := pb.NewRBACServiceClient(r.Conns[0]).CreateToken(ctx, &pb.CreateTokenRequest{Tenant: tenant, Name: name})
	if err != nil {
		return nil, err
	}
	u := &user{region: r, tenant: tenant, token: created.GetSecret()}
	if tenant == "*" {
		u.tenant = tenantNames[0]
		if err := r.world.write(r.Name+".token", u.token); err != nil {
			return nil, err
		}
	}
	// The users start at different nodes, so that faults hit some of them.
	return u, u.connectAll(len(r.users) + 1)
}

// connectAll creates the user's clients. Those for the whole region start at the node first.
func (u *user) connectAll(first int) (err error) {
	r := u.region
	first %= len(r.GRPC)
	u.node.Store(uint32(first))
	if u.Client, u.etcd, err = u.connect(slices.Concat(r.GRPC[first:], r.GRPC[:first]), r.Etcd); err != nil {
		return err
	}
	for i := range r.GRPC {
		native, etcd, err := u.connect(r.GRPC[i:i+1], r.Etcd[i:i+1])
		if err != nil {
			return err
		}
		u.nodes, u.etcdNodes = append(u.nodes, native), append(u.etcdNodes, etcd)
	}
	return nil
}

// bearer sends a token with each gRPC call.
type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }

func (u *user) connect(servers, etcdServers []string) (*client.Client, *clientv3.Client, error) {
	w := u.region.world
	native, err := client.New(client.Config{
		Servers: servers, TLS: w.trust, Token: client.StaticToken(u.token), Tenant: u.tenant, Namespace: u.namespace, Timeout: patience,
	})
	if err != nil {
		return nil, nil, err
	}
	w.onClose(func() { _ = native.Close() })
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: etcdServers, TLS: w.trust, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithPerRPCCredentials(bearer(u.token))},
	})
	if err != nil {
		return nil, nil, err
	}
	w.onClose(func() { _ = etcd.Close() })
	return native, etcd, nil
}

// apply writes YAML documents, one at a time.
func apply(ctx context.Context, conn grpc.ClientConnInterface, documents ...string) error {
	for _, text := range documents {
		parsed, err := pb.NewDocumentServiceClient(conn).ParseDocuments(ctx, &pb.ParseDocumentsRequest{Text: text})
		if err != nil {
			return err
		}
		if len(parsed.GetErrors()) > 0 {
			return fmt.Errorf("%.60s: %v", text, parsed.GetErrors())
		}
		if document := parsed.GetDocuments()[0].GetDocument(); document.GetInstance() != nil {
			_, err = pb.NewRegistryServiceClient(conn).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: document.GetInstance()})
		} else {
			_, err = pb.NewResourceServiceClient(conn).PutResource(ctx, &pb.PutResourceRequest{Resource: document.GetResource()})
		}
		if err != nil {
			return fmt.Errorf("%.60s: %w", text, err)
		}
	}
	return nil
}

// flags returns the CLI flags to reach the region with the token in a file.
func (r *region) flags(tokenFile string) []string {
	return []string{"--server", strings.Join(r.GRPC, ","), "--ca", r.world.path("ca.pem"), "--token-file", r.world.path(tokenFile), "--timeout", "1m"}
}

// command runs the CLI as the administrator.
func (r *region) command(ctx context.Context, args ...string) (string, error) {
	return r.world.command(ctx, append(args, r.flags(r.Name+".token")...)...)
}

// response is an HTTP response with its whole body.
type response struct {
	status int
	header http.Header
	body   []byte
}

// is returns err, or else an error unless the response has one of the statuses.
func (r response) is(err error, statuses ...int) error {
	if err == nil && !slices.Contains(statuses, r.status) {
		return fmt.Errorf("status %d, want %v: %.200s", r.status, statuses, r.body)
	}
	return err
}

// fetch sends one HTTP request. headers are pairs of a name and a value.
func (w *world) fetch(ctx context.Context, method, url, body string, headers ...string) (response, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = request.Header.Get("Host")
	got, err := w.web.Do(request)
	if err != nil {
		return response{}, err
	}
	text, err := io.ReadAll(io.LimitReader(got.Body, 64<<20))
	return response{status: got.StatusCode, header: got.Header, body: text}, errors.Join(err, got.Body.Close())
}

// fetchFrom sends a request with the user's token to a listener of one node.
func (u *user) fetchFrom(ctx context.Context, node int, listener, method, path, body string) (response, error) {
	return u.region.world.fetch(ctx, method, "https://"+u.region.Listen[node][listener]+path, body, "Authorization", "Bearer "+u.token)
}

// fetch sends a request once. If it fails, the next request goes to the next node.
func (u *user) fetch(ctx context.Context, listener, method, path, body string) (response, error) {
	node := u.node.Load()
	got, err := u.fetchFrom(ctx, int(node)%len(u.region.Nodes), listener, method, path, body)
	if err != nil || got.status >= http.StatusInternalServerError {
		u.node.CompareAndSwap(node, node+1)
	}
	return got, err
}

// lead makes a node the leader of the region.
func (r *region) lead(ctx context.Context, node int) error {
	return eventually(ctx, func(ctx context.Context) error {
		etcd := r.admin.etcdNodes[node]
		etcd.ActiveConnection().ResetConnectBackoff()
		status, err := etcdserverpb.NewMaintenanceClient(etcd.ActiveConnection()).Status(ctx, &etcdserverpb.StatusRequest{})
		if err != nil || status.GetLeader() == status.GetHeader().GetMemberId() {
			return err
		}
		err = errors.New("the leadership has not moved")
		for _, other := range r.admin.etcdNodes { // only the leader accepts the call
			other.ActiveConnection().ResetConnectBackoff()
			if _, moveErr := other.MoveLeader(ctx, status.GetHeader().GetMemberId()); moveErr != nil {
				err = errors.Join(err, moveErr)
			}
		}
		return fmt.Errorf("make %s-%s the leader: %w", r.Name, r.Nodes[node], err)
	})
}

// awaitNodes waits until every node answers and has a leader.
func (r *region) awaitNodes(ctx context.Context) error {
	return eventually(ctx, func(ctx context.Context) error {
		if slices.ContainsFunc(r.Servers, (*procs.Process).Exited) {
			return nil // the caller reports the crash
		}
		for i, conn := range r.Conns {
			conn.ResetConnectBackoff()
			status, err := pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{})
			if err := expect(status.GetLeader() != "", true, err); err != nil {
				return fmt.Errorf("%s-%s has no leader: %w", r.Name, r.Nodes[i], err)
			}
		}
		return nil
	})
}

// settle makes the first node of each region its leader.
func (w *world) settle(ctx context.Context) error {
	for _, r := range w.regions {
		if err := r.lead(ctx, 0); err != nil {
			return err
		}
	}
	return nil
}
