//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/wait"
)

func (c *client) session(body string) string {
	c.t.Helper()
	var created struct{ ID string }
	c.put("/v1/session/create", body).into(&created)
	return created.ID
}

// through returns a client whose requests come through the agent of a node.
func (c *client) through(node string) *client {
	other := *c
	other.header = http.Header{endpoint.NodeHeader: {node}}
	return &other
}

func TestSession_Definitions(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for body, want := range map[string]string{
		``:                                       `"Name":"","Node":"n1","LockDelay":15000000000,"Behavior":"release","TTL":"","NodeChecks":["serfHealth"],"ServiceChecks":null,"CreateIndex"`,
		`{"checks":[],"lockdelay":"0.001s"}`:     `"LockDelay":1000000,"Behavior":"release","TTL":"","NodeChecks":[],"ServiceChecks":null,"CreateIndex"`,
		`{"NodeChecks":[],"LockDelay":0}`:        `"LockDelay":0,"Behavior":"release","TTL":"","NodeChecks":[],`,
		`{"Checks":["serfHealth"],"ID":"x"}`:     `"NodeChecks":["serfHealth"],"ServiceChecks":null,"CreateIndex"`,
		`{"LockDelay":120,"ttl":"0s"}`:           `"LockDelay":120000000000,"Behavior":"release","TTL":"0s"`,
		`{"behavior":"delete","Node":"N1"}`:      `"Node":"N1","LockDelay":15000000000,"Behavior":"delete"`,
		"\ufeff{\"name\":\"ü\",\"TTL\":\"24h\"}": `"Name":"ü"`,
	} {
		id := c.session(body)
		c.get("/v1/session/info/"+strings.ToUpper(id)).want(http.StatusOK, want)
		c.put("/v1/session/renew/"+id, nil).want(http.StatusOK, want)
		c.get("/v1/session/node/n1").want(http.StatusOK, id)
	}
	c.get("/v1/session/node/other").want(http.StatusOK, "[]")
	for body, want := range map[string]string{
		`{"TTL":"9s"}`: "Invalid Session TTL '9000000000', must be between [10s=24h0m0s]", `{"TTL":"25h"}`: "Invalid Session TTL", `{"TTL":"10"}`: "Session TTL '10' invalid",
		`{"Behavior":"keep"}`: "Invalid Behavior setting 'keep'", `{"Node":"nowhere"}`: "Missing node registration",
		`{"Checks":["x"]}`: "Missing check 'x' registration", `{"NodeChecks":[],"Checks":["x"]}`: "Missing check", `{"ServiceChecks":[{"ID":"x"}]}`: "Missing check",
	} {
		c.do(http.MethodPut, "/v1/session/create", body).want(http.StatusInternalServerError, want)
	}
	for _, body := range []string{`{`, `{"LockDelay":"soon"}`, `{"Namespace":"other"}`} {
		c.do(http.MethodPut, "/v1/session/create", body).want(http.StatusBadRequest, "")
	}
}

func TestSession_LeaseHasTwiceTheTTL(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	tenant, namespace, _ := c.views.View().NamespaceIDs(c.tenant, c.namespace)
	lease := func(session string) record.Lease {
		rows, release, err := c.region.Pin()
		c.must(err)
		defer release()
		l, _, err := state.ReadLease(rows, record.LeaseKey{Tenant: tenant, Namespace: namespace, ID: record.SessionLease(session)})
		c.must(err)
		return l
	}
	id := c.session(`{"TTL":"1m"}`)
	l := lease(id)
	if forever := lease(c.session("")); time.Duration(l.TTL) != 2*time.Minute || forever.TTL != record.MaxLeaseTTL {
		t.Errorf("the leases are %+v and %+v", l, forever)
	}
	result := c.start(fmt.Sprint("/v1/session/info/", id, "?index=", c.get("/v1/session/info/"+id).index()))
	_, _, term := c.region.Leadership()
	_, err := c.region.Propose(t.Context(), record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: l.LeaseKey, Term: term, Generation: l.Generation}})
	c.must(err)
	if r := result(); r.body != "[]" {
		t.Errorf("the expired session is %s", r.body)
	}
	c.do(http.MethodPut, "/v1/session/renew/"+id, nil).want(http.StatusNotFound, "Session id '"+id+"' not found")
	c.do(http.MethodPut, "/v1/kv/k?acquire="+id, nil).want(http.StatusInternalServerError, "invalid session")
	c.put("/v1/session/destroy/"+id, nil).want(http.StatusOK, "true")
}

func TestSession_Locks(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	const delay = 300 * time.Millisecond
	a, b := c.session(`{"LockDelay":"300ms"}`), c.session(`{"LockDelay":"1ms","Behavior":"delete"}`)
	large := strings.Repeat("x", kv.MaxValue)
	c.writeKey(http.MethodPut, "k?acquire="+b, "", true)
	c.writeKey(http.MethodPut, "k?release="+a, "", false)
	c.writeKey(http.MethodPut, "k?release="+b, "", true)
	for _, value := range []string{"first", large} { // a release has no delay, and the holder can acquire again
		c.writeKey(http.MethodPut, "k?acquire="+a, value, true)
	}
	c.writeKey(http.MethodPut, "k?acquire="+b, "", false)

	began := time.Now()
	c.put("/v1/session/destroy/"+a, nil)
	if e := c.entry("k"); e.Session != "" || e.LockIndex != 2 || string(e.Value) != large {
		t.Errorf("the released key has session %q, lock index %d and %d bytes", e.Session, e.LockIndex, len(e.Value))
	}
	wait.For(c.t, patience, "the lock delay has ended", func() bool { return c.put("/v1/kv/k?acquire="+b, nil).body == "true" })
	if took := time.Since(began); took < delay {
		t.Errorf("the key was acquired after %v", took)
	}

	next := c.session("")
	c.put("/v1/session/destroy/"+b, nil)
	c.writeKey(http.MethodPut, "k?acquire="+next, "", true) // Patroni's delay of 1 ms must not fail its next attempt
	if e := c.entry("k"); e.LockIndex != 1 {
		t.Errorf("the key was not deleted: %+v", e)
	}
}

func TestSession_EndsWithItsNodeOrChecks(t *testing.T) {
	t.Parallel()
	register := func(c *client, node, service string) {
		c.t.Helper()
		c.put("/v1/catalog/register", fmt.Sprintf(`{"Node":"db","Address":"10.0.0.1","Service":{"Service":"pg","Port":1},"Checks":[
			{"CheckID":"serfHealth","Status":%q},{"CheckID":"pg:up","ServiceID":"pg","Status":%q}]}`, node, service))
	}
	deregister := func(fields string) func(*client) {
		return func(c *client) { c.put("/v1/catalog/deregister", `{"Node":"db"`+fields+`}`) }
	}
	for name, fail := range map[string]func(*client){
		"critical node check":    func(c *client) { register(c, "critical", "passing") },
		"briefly critical check": func(c *client) { register(c, "passing", "critical"); register(c, "passing", "passing") },
		"removed check":          deregister(`,"CheckID":"pg:up"`),
		"removed service":        deregister(`,"ServiceID":"pg"`),
		"removed node":           deregister(""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, body := newClient(t).through("db"), `{"ServiceChecks":[{"ID":"pg:up"}]}`
			register(c, "passing", "critical")
			c.do(http.MethodPut, "/v1/session/create", body).want(http.StatusInternalServerError, "Check 'pg:up' is in critical state")
			register(c, "passing", "passing")
			id, unchecked := c.session(body), c.session(`{"Checks":[]}`)
			register(c, "warning", "warning")
			c.writeKey(http.MethodPut, "k?acquire="+id, "v", true)
			result := c.start(fmt.Sprint("/v1/kv/k?index=", c.keyIndex("k")))
			fail(c)
			if r := result(); strings.Contains(r.body, id) {
				t.Errorf("the key is %s", r.body)
			}
			if name == "removed node" {
				wait.For(c.t, patience, "no session is left", func() bool { return c.get("/v1/session/list").body == "[]" })
			} else if r := c.get("/v1/session/node/db").want(http.StatusOK, unchecked); strings.Contains(r.body, id) {
				t.Errorf("the sessions are %s", r.body)
			}
		})
	}
}
