//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	monitorChecks  = "/v1/health/node/monitor"
	monitorCheck   = `{"Node": "monitor", "CheckID": "alive"}`
	monitorSession = `{"Name": "s", "Node": "monitor", "NodeChecks": ["alive"]}`
)

func (c *client) sessionCheck(serviceID, status, output string) {
	c.put(catalogRegister, fmt.Sprintf(`{"Node": "monitor", "Address": "127.0.0.5", "Service": {"Service": "esm"}, "Check": {
		"CheckID": "alive", "ServiceID": %q, "Status": %q, "Output": %q, "Type": "session", "Definition": {"SessionName": "s"}}}`, serviceID, status, output))
}

func TestSessionCheck_FollowsItsSessions(t *testing.T) {
	t.Parallel()
	for serviceID, status := range map[string]string{"": "passing", "esm": "critical"} {
		t.Run(status, func(t *testing.T) {
			t.Parallel()
			c := newClient(t)
			c.sessionCheck(serviceID, status, "")
			c.session(`{"Name": "other", "Node": "monitor", "NodeChecks": []}`)
			c.session(`{"Name": "s"}`) // on another node
			c.get(monitorChecks).want(http.StatusOK, status)
			id := c.session(monitorSession)
			for range 10 { // the end of a session affects neither its successor nor one that overlaps it
				c.put("/v1/session/destroy/"+id, nil)
				id = c.session(monitorSession)
				c.put("/v1/session/destroy/"+c.session(monitorSession), nil)
				c.put("/v1/session/renew/"+id, nil)
				c.get(monitorChecks).want(http.StatusOK, "passing")
			}
			var held []struct{ Output string }
			c.get(monitorChecks).into(&held)
			c.sessionCheck(serviceID, "passing", "written by a client")
			c.put("/v1/session/destroy/"+id, nil)
			c.shows(monitorChecks, "critical")

			c.put("/v1/catalog/deregister", monitorCheck)
			c.sessionCheck(serviceID, "passing", held[0].Output) // as if the session had ended before its check passed
			c.shows(monitorChecks, "critical")

			id = c.session(monitorSession)
			c.put("/v1/catalog/deregister", monitorCheck)
			c.loses("/v1/session/list", id)
		})
	}
}

func TestSessionCheck_RegisteredAgain(t *testing.T) {
	t.Parallel()
	for _, serviceID := range []string{"", "esm"} {
		c := newClient(t)
		c.sessionCheck(serviceID, "critical", "")
		id := c.session(monitorSession)
		c.sessionCheck(serviceID, "critical", "")
		c.omits(monitorChecks, "critical")
		c.put("/v1/session/renew/"+id, nil)

		c.put("/v1/session/destroy/"+id, nil)
		c.shows(monitorChecks, "critical")
		c.sessionCheck(serviceID, "passing", "")
		c.omits(monitorChecks, "passing")

		c.session(`{"Name": "s", "Node": "monitor", "NodeChecks": []}`)
		c.put("/v1/catalog/deregister", monitorCheck)
		c.sessionCheck(serviceID, "critical", "")
		c.shows(monitorChecks, "passing")
	}
}

func TestSessionCheck_RequiresHeartbeat(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.sessionCheck("esm", "critical", "")
	c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{
		Tenant: c.tenant, Name: c.namespace, Rules: []*pb.RoleRule{{Verbs: []string{"create"}, Kinds: []string{"lease"}}},
	}}})
	c.as(c.namespace).do(http.MethodPut, "/v1/session/create", monitorSession).want(http.StatusForbidden, "heartbeat")
	c.omits("/v1/session/list", "monitor")
	c.do(http.MethodPut, "/v1/agent/check/register", `{"Name": "c", "TTL": "1h", "SessionName": "s"}`).want(http.StatusBadRequest, "SessionName")
}
