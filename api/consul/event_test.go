//go:build integration

package consul_test

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"supercluster/api/consul/event"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
)

func (c *client) eventNames(query string) string {
	c.t.Helper()
	var events []event.Event
	c.get("/v1/event/list" + query).into(&events)
	var all []string
	for _, e := range events {
		all = append(all, e.Name)
	}
	return strings.Join(all, " ")
}

func TestEvent_BlocksOnTheIndexOfTheLastID(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	index := c.get("/v1/event/list").want(http.StatusOK, "[]").index()
	for range 8 { // the index rises or falls at random
		path := fmt.Sprint("/v1/event/list?name=deploy&index=", index)
		wait := c.start(path)
		c.put("/v1/event/fire/other", nil)
		if got := c.get(path + "&wait=5ms").index(); got != index {
			t.Fatalf("another event moved the index from %d to %d", index, got)
		}
		var fired event.Event
		c.put("/v1/event/fire/deploy", "v2").into(&fired)
		id, err := hex.DecodeString(strings.ReplaceAll(fired.ID, "-", ""))
		c.must(err)
		r := wait().want(http.StatusOK, fired.ID+`","Name":"deploy","Payload":"djI="`)
		if index = r.index(); index != binary.BigEndian.Uint64(id)^binary.BigEndian.Uint64(id[8:]) {
			t.Fatalf("event %s has the index %d", fired.ID, index)
		}
	}
}

func TestEvent_Filters(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.put("/v1/catalog/register", `{"Node":"db","Address":"10.0.0.1","Service":{"Service":"pg","Tags":["primary"]}}`)
	for _, path := range []string{"all", "server?node=^n1$", "pg?service=^pg", "primary?service=pg&tag=prim", "replica?service=pg&tag=repl"} {
		c.put("/v1/event/fire/"+path, nil)
	}
	if got := c.eventNames("") + "; " + c.through("db").eventNames("") + "; " + c.onKeys("event", "server").eventNames(""); got != "all server; all pg primary; server" {
		t.Errorf("the events are %q", got)
	}
	c.onKeys("event", "server").do(http.MethodPut, "/v1/event/fire/all", nil).want(http.StatusForbidden, "Permission denied")
	c.do(http.MethodPut, "/v1/event/fire/", nil).want(http.StatusBadRequest, "Missing name")
	c.do(http.MethodPut, "/v1/event/fire/x?tag=a", nil).want(http.StatusInternalServerError, "without service filter")
	c.do(http.MethodPut, "/v1/event/fire/x?node=(", nil).want(http.StatusInternalServerError, "Invalid node filter")
	c.do(http.MethodPut, "/v1/event/fire/x", make([]byte, 8<<10+1)).want(http.StatusRequestEntityTooLarge, "too large")
}

func TestEvent_KeepsTheLastOnes(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.put("/v1/event/fire/first", nil)
	var senders sync.WaitGroup
	for range 16 {
		senders.Go(func() {
			for range keyspace.KeptEvents / 16 {
				if r, err := c.send(t.Context(), http.MethodPut, "/v1/event/fire/e", nil); err != nil || r.status != http.StatusOK {
					t.Errorf("%+v: %v", r, err)
				}
			}
		})
	}
	senders.Wait()
	c.put("/v1/event/fire/last", nil)
	if got := c.eventNames(""); got != strings.Repeat("e ", keyspace.KeptEvents-1)+"last" {
		t.Errorf("the events are %q", got)
	}
	_, err := pb.NewTenantServiceClient(c.conn).DeleteNamespace(t.Context(), &pb.DeleteNamespaceRequest{Tenant: c.tenant, Name: c.namespace})
	c.must(err)
}
