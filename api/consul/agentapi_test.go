//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

const (
	agentRegister      = "/v1/agent/service/register"
	agentRegisterCheck = "/v1/agent/check/register"
)

func (c *client) agentChecks() (checks map[string]wire.Check) {
	c.t.Helper()
	c.get("/v1/agent/checks").into(&checks)
	return checks
}

func (c *client) wantAgentCheck(id, status, output string) {
	c.t.Helper()
	if got := c.agentChecks()[id]; got.Status != status || got.Output != output {
		c.t.Fatalf("check %q is %+v, want %q with the output %q", id, got, status, output)
	}
}

// storedInstances returns the native instances of a service.
func (c *client) storedInstances(service string) []*pb.Instance {
	var instances []*pb.Instance
	for s := range c.views.View().Services(c.tenant, c.namespace) {
		for _, in := range s.Instances {
			if s.Key.Name == service {
				instances = append(instances, in.Answer())
			}
		}
	}
	return instances
}

func TestAgentAPI_RejectsInvalidDefinitions(t *testing.T) {
	c := newClient(t)
	for body, text := range map[string]string{
		`{}`:                                               "Missing service name",
		`{"Name":"a","Prot":1}`:                            "Request decode failed",
		`{"Name":"a","Address":"0.0.0.0"}`:                 "Invalid service address",
		`{"Name":"a","Weights":{"Passing":0}}`:             "Invalid Weights: Passing must be greater than 0",
		`{"Name":"a","Meta":{"a.b":"c"}}`:                  "Invalid Service Meta: Couldn't load metadata pair ('a.b', 'c'): Key contains invalid characters",
		`{"Name":"a","Kind":"connect-proxy","Port":1}`:     "DestinationServiceName must be non-empty",
		`{"Name":"a","Check":{"HTTP":"http://a"}}`:         "Invalid check: Interval must be > 0",
		`{"Name":"a","Check":{"Notes":"n"}}`:               "Invalid check: TTL must be > 0 for TTL checks",
		`{"Name":"a","Check":{"TTL":"1s","Status":"ok"}}`:  "Status for checks must",
		`{"Name":"a","Check":{"Args":["x"],"Interval":1}}`: "script checks run only on a host's agent",
		`{"Name":"a","Check":{"TTL":1,"ID":"serfHealth"}}`: "is reserved",
	} {
		c.do(http.MethodPut, agentRegister, body).want(http.StatusBadRequest, text)
	}
	c.do(http.MethodPut, agentRegisterCheck, `{"TTL":"1s"}`).want(http.StatusBadRequest, "Missing check name")
	c.do(http.MethodPut, agentRegisterCheck, `{"Name":"c","TTL":"1s","ServiceID":"a"}`).want(http.StatusNotFound, `ServiceID "a" does not exist`)
	c.do(http.MethodPut, "/v1/agent/service/deregister/a", nil).want(http.StatusNotFound, `Unknown service ID "a"`)
	c.do(http.MethodPut, "/v1/agent/check/pass/a", nil).want(http.StatusNotFound, `Unknown check ID "a"`)
	c.do(http.MethodPut, "/v1/agent/check/update/a", `{"Status":"pass"}`).want(http.StatusBadRequest, "Invalid check status: 'pass'")
	c.do(http.MethodPut, "/v1/agent/maintenance", nil).want(http.StatusBadRequest, "Missing value for enable")
	if body := strings.TrimSpace(c.get("/v1/agent/services").body); body != "{}" {
		t.Fatalf("a rejected request has registered %s", body)
	}
}

// In Consul, IDs with repeated slashes cannot be deregistered (hashicorp/consul#4992 and #5851).
func TestAgentAPI_IDsWithSlashes(t *testing.T) {
	c := newClient(t)
	for _, id := range []string{"pg/n0", "/dubbo/a.B/providers", "http://127.0.0.1:21000/api", "web@10.0.0.1:80"} {
		c.put(agentRegister, fmt.Sprintf(`{"id":%q,"NAME":"pg","check":{"ttl":"1h"}}`, id))
		c.put("/v1/agent/check/warn/service:"+id+"?note=slow", nil)
		c.wantAgentCheck("service:"+id, wire.Warning, "slow")
		c.do(http.MethodGet, "/v1/agent/health/service/id/"+url.PathEscape(id)+"?format=text", nil).want(http.StatusTooManyRequests, "warning")
		c.put("/v1/agent/service/deregister/"+id, nil)
		c.do(http.MethodGet, "/v1/agent/service/"+id, nil).want(http.StatusNotFound, "unknown service ID: "+id)
	}
}

// Registering again made checks critical in Consul (hashicorp/consul#868 and #5114).
func TestAgentAPI_RegisteringAgainKeepsChecksAndMaintenance(t *testing.T) {
	c := newClient(t)
	c.put(agentRegister, `{"Name":"web","Port":1,"Checks":[{"TTL":"1h","Status":"warning"},{"TTL":"1h","DeregisterCriticalServiceAfter":"2h"}]}`)
	c.put(agentRegisterCheck, `{"Name":"extra","ServiceID":"web","TTL":"1h"}`)
	c.wantAgentCheck("service:web:1", wire.Warning, "")
	c.put("/v1/agent/check/update/service:web:1", `{"Status":"passing","Output":"fine"}`)
	c.put("/v1/agent/check/pass/extra", nil)
	c.put("/v1/agent/service/maintenance/web?enable=true&reason=upgrade", nil)
	if after := c.storedInstances("web")[0].GetDeregisterAfter(); after.AsDuration().Hours() != 2 {
		t.Fatalf("deregister_after is %v", after)
	}

	const again = `{"Name":"%s","ID":"web","Port":2,"Check":{"CheckID":"service:web:1","TTL":"2h","Status":"critical"}}`
	for _, name := range []string{"web", "shop"} { // the second moves the ID to another service
		c.put(agentRegister, fmt.Sprintf(again, name))
		c.wantAgentCheck("service:web:1", wire.Passing, "fine")
		c.wantAgentCheck("extra", wire.Passing, "")
		if checks := c.agentChecks(); len(checks) != 4 || checks["_service_maintenance:web"].Notes != "upgrade" || checks["extra"].ServiceName != name {
			t.Fatalf("checks are %+v", checks)
		}
	}
	c.do(http.MethodGet, "/v1/agent/health/service/name/web", nil).want(http.StatusNotFound, "[]")

	c.do(http.MethodGet, "/v1/agent/health/service/name/shop", nil).want(http.StatusServiceUnavailable, `"maintenance"`)
	c.put("/v1/agent/check/deregister/_service_maintenance:web", nil)
	if checks := c.agentChecks(); len(checks) != 3 {
		t.Fatalf("checks are %+v", checks)
	}

	c.put("/v1/agent/service/maintenance/web?enable=true", nil)
	c.put(agentRegister+"?replace-existing-checks", fmt.Sprintf(again, "shop"))
	c.get("/v1/agent/health/service/name/shop").want(http.StatusOK, `"passing"`)
	if checks, in := c.agentChecks(), c.storedInstances("shop")[0]; len(checks) != 1 || in.GetDeregisterAfter() != nil {
		t.Fatalf("checks are %+v of %v", checks, in)
	}
}

func TestAgentAPI_NodeChecksAndMaintenanceApplyToServices(t *testing.T) {
	c := newClient(t)
	c.put(agentRegister, `{"Name":"web","Port":1}`)
	want := func(status int, health pb.Health) {
		t.Helper()
		c.do(http.MethodGet, "/v1/agent/health/service/id/web", nil).want(status, "")
		if got := c.storedInstances("web")[0].GetHealth(); got != health {
			t.Fatalf("the instance is %v, want %v", got, health)
		}
	}
	c.put(agentRegisterCheck, `{"Name":"disk","TTL":"1h"}`)
	want(http.StatusServiceUnavailable, pb.Health_HEALTH_CRITICAL)
	c.put("/v1/agent/check/pass/disk?note="+strings.Repeat("x", 5000), nil)
	want(http.StatusOK, pb.Health_HEALTH_PASSING)
	c.get("/v1/agent/checks").want(http.StatusOK, "of 5000 bytes)")
	c.put("/v1/agent/maintenance?enable=true", nil)
	want(http.StatusServiceUnavailable, pb.Health_HEALTH_CRITICAL)
	c.put("/v1/agent/maintenance?enable=false", nil)
	want(http.StatusOK, pb.Health_HEALTH_PASSING)

	c.put(agentRegisterCheck, `{"Name":"disk","TTL":"1h","ServiceID":"web"}`) // an ID is unique on the node
	var checks []wire.Check
	if c.get("/v1/health/node/" + serverName).into(&checks); len(checks) != 2 || checks[0].ServiceID+checks[1].ServiceID != "web" {
		t.Fatalf("checks are %+v", checks)
	}
}

func TestAgentAPI_RegionRunsChecks(t *testing.T) {
	c := newClient(t)
	var asked atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			http.Redirect(w, r, "/health", http.StatusFound)
		} else {
			asked.Store(r.Header.Get("X-Probe") == "1")
		}
	}))
	defer backend.Close()
	c.put(agentRegister, fmt.Sprintf(`{"Name":"web","Address":"web.invalid","Checks":[
		{"CheckID":"http","HTTP":%q,"Header":{"X-Probe":["1"]},"Interval":"1s"},{"CheckID":"ttl","TTL":"20ms","Status":"passing"}]}`, backend.URL))
	defer c.put("/v1/agent/service/deregister/web", nil)
	wait.For(c.t, patience, "the probe passes and the TTL expires", func() bool {
		checks := c.agentChecks()
		return checks["http"].Status == wire.Passing && checks["ttl"].Status == wire.Critical && asked.Load()
	})
	c.do(http.MethodPut, "/v1/agent/check/pass/http", nil).want(http.StatusInternalServerError, `CheckID "http" does not have associated TTL`)
}

func TestAgentAPI_ServiceBlocksOnItsHash(t *testing.T) {
	c := newClient(t)
	c.put(agentRegister, `{"Name":"web","Port":1}`)
	hash := c.get("/v1/agent/service/web").header.Get("X-Consul-ContentHash")
	c.get("/v1/agent/service/web?wait=5ms&hash="+hash).want(http.StatusOK, hash)
	result := c.start("/v1/agent/service/web?hash=" + hash)
	c.put(agentRegister, `{"Name":"web","Port":1,"Check":{"TTL":"1h"}}`)
	c.put(agentRegister, `{"Name":"web","Port":1,"Tags":["changed"]}`)
	result().want(http.StatusOK, "changed")
}

func TestAgentAPI_SidecarServices(t *testing.T) {
	c := newClient(t)
	for _, name := range []string{"a", "b", "a"} {
		c.put(agentRegister, fmt.Sprintf(`{"Name":%q,"Port":80,"Tags":["t"],"Connect":{"sidecar_service":{"Check":{"TTL":"1h"}}}}`, name))
	}
	c.put("/v1/agent/service/deregister/b", nil)
	var services map[string]wire.Service
	c.get("/v1/agent/services").into(&services)
	if s := services["a-sidecar-proxy"]; len(services) != 2 || s.Port != 21000 || s.Proxy.LocalServicePort != 80 || s.Tags[0] != "t" {
		t.Fatalf("services are %+v", services)
	}
	c.get("/v1/catalog/connect/a").want(http.StatusOK, "a-sidecar-proxy")
}
