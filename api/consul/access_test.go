//go:build integration

package consul_test

import (
	"net/http"
	"testing"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/consulname"
)

func TestDeletion_OfAnAgentCheck(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).started()
	a.put("/v1/agent/service/register", `{"Name": "web", "Checks": [{"CheckID": "gone", "TTL": "1h"}, {"CheckID": "kept", "TTL": "1h"}]}`)
	server.shows("/v1/health/checks/web", `"gone"`)
	a.with(server.as("reader")).do(http.MethodPut, "/v1/agent/check/deregister/gone", nil).want(http.StatusForbidden, "Permission denied")
	a.put("/v1/agent/check/deregister/gone", nil)
	server.omits("/v1/health/checks/web", `"gone"`)
	server.get("/v1/health/checks/web").want(http.StatusOK, `"kept"`)
	a.do(http.MethodPut, "/v1/agent/check/deregister/gone", nil).want(http.StatusNotFound, "")
}

func TestDeletion_IsSeenLaterInItsTransaction(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	const remove, get = `{"Service": {"Verb": "delete", "Node": "n1", "Service": {"ID": "web"}}}`, `{"Service": {"Verb": "get", "Node": "n1", "Service": {"ID": "web"}}}`
	c.put("/v1/agent/service/register", `{"Name": "web"}`)
	c.do(http.MethodPut, "/v1/txn", "["+remove+","+get+"]").want(http.StatusConflict, "doesn't exist")
	c.put("/v1/txn", "["+get+"]").want(http.StatusOK, `"ID":"web"`)
	c.put("/v1/txn", `[{"Service": {"Verb": "get", "Node": "n1", "Service": {"ID": "consul"}}}]`).want(http.StatusOK, `"ID":"consul"`)
}

func TestDeletion_OfANodeRequiresItsServices(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.deadNode(2)
	c.onKeys("instance", consulname.NodeService+"/*").do(http.MethodPut, catalogDeregister, `{"Node": "dead"}`).want(http.StatusForbidden, "Permission denied")
	c.onKeys("instance", "db/*").do(http.MethodPut, catalogDeregister, `{"Node": "dead", "ServiceID": "other"}`).want(http.StatusInternalServerError, "Unknown service ID")
	c.catalogList("/v1/catalog/service/db", "dead/db0 dead/db1")
}

func TestIntention_RequiresTheRightForItsDestination(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.createIntention("web", "db", "deny")
	other := c.onKeys("intention", "nothing*")
	other.do(http.MethodPut, exactPath("web", "db"), `{"Action": "allow"}`).want(http.StatusForbidden, "Permission denied")
	other.do(http.MethodDelete, exactPath("web", "db"), nil).want(http.StatusForbidden, "Permission denied")
	c.wantAllowed("web", "db", false)
}

func TestSession_NativeLockShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	own, shared := c.session(`{"Name": "own"}`), c.session(`{"Name": "shared"}`)
	for key, session := range map[string]string{"mine/1": own, "mine/2": shared, "theirs/1": shared} {
		c.writeKey(http.MethodPut, key+"?acquire="+session, "v", true)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+c.onKeys("kv", "mine/*", "theirs/1/*").token)
	for key, want := range map[string]struct{ id, name string }{"mine/1": {own, "own"}, "mine/2": {shared, ""}, "theirs/1": {}} {
		resp, err := pb.NewLockServiceClient(c.conn).GetLock(ctx, &pb.GetLockRequest{Namespace: c.namespace, Name: key})
		c.must(err)
		var got *pb.LeaseSession
		for _, holder := range resp.GetSessionLock().GetHolders() {
			got = holder.GetSession()
		}
		if got.GetId() != want.id || got.GetName() != want.name {
			t.Errorf("%s is held by %v, want %+v", key, got, want)
		}
	}
}
