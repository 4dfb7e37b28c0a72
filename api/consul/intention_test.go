//go:build integration

package consul_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/xds/addressing"
)

const intentionsPath = "/v1/connect/intentions"

func exactPath(source, destination string) string {
	return intentionsPath + "/exact?source=" + source + "&destination=" + destination
}

func (c *client) createIntention(source, destination, action string) string {
	c.t.Helper()
	var created struct{ ID string }
	c.do(http.MethodPost, intentionsPath, wire.Intention{SourceName: source, DestinationName: destination, Action: action}).want(http.StatusOK, "").into(&created)
	return created.ID
}

func (c *client) wantIntentions(query, want string) {
	c.t.Helper()
	var all []wire.Intention
	c.get(intentionsPath + query).into(&all)
	var got []string
	for _, in := range all {
		got = append(got, fmt.Sprintf("%s>%s:%s", in.SourceName, in.DestinationName, in.Action))
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("got the intentions %q, want %q", got, want)
	}
}

func (c *client) wantAllowed(source, destination string, want bool) {
	c.t.Helper()
	c.get(intentionsPath+"/check?source="+source+"&destination="+destination).want(http.StatusOK, fmt.Sprint(want))
	native, err := pb.NewIntentionServiceClient(c.conn).CheckIntention(c.t.Context(), &pb.CheckIntentionRequest{Namespace: c.namespace, Source: source, Destination: destination})
	if c.must(err); native.GetAllowed() != want {
		c.t.Fatalf("%s => %s: %s", source, destination, native.GetReason())
	}
}

func (c *client) putIntention(m *pb.Intention) {
	c.t.Helper()
	m.Namespace = c.namespace
	c.putResource(&pb.Resource{Value: &pb.Resource_Intention{Intention: m}})
}

func TestIntention_ByID(t *testing.T) {
	c := newClient(t)
	id := c.createIntention("My_Web", "db", "deny")
	c.wantAllowed("my-web", "db", false)
	c.do(http.MethodPost, intentionsPath, `{"SourceName": "my_web", "DestinationName": "DB", "Action": "allow"}`).want(http.StatusInternalServerError, "duplicate intention")
	c.do(http.MethodPut, exactPath("my.web", "db"), `{"Action": "allow"}`).want(http.StatusConflict, "same native names")
	var before, after wire.Intention
	c.get(intentionsPath+"/"+id).want(http.StatusOK, `"SourceName":"My_Web"`).into(&before)
	before.SourceName, before.Meta, before.Description = "api", map[string]string{"a_b": "c"}, "moved"
	c.put(intentionsPath+"/"+id, before)
	c.get(exactPath("api", "db")).into(&after)
	if before.UpdatedAt, before.ModifyIndex = after.UpdatedAt, after.ModifyIndex; !reflect.DeepEqual(before, after) {
		t.Fatalf("wrote %+v, read %+v", before, after)
	}
	c.wantAllowed("my-web", "db", true)
	c.createIntention("My_Web", "db", "allow") // its record name is taken
	c.wantIntentions("", "My_Web>db:allow api>db:deny")
	c.wantIntentions("?filter=Action==deny", "api>db:deny")

	changed := c.start(fmt.Sprint(intentionsPath, "/", id, "?index=", c.get(intentionsPath).index()))
	c.do(http.MethodDelete, intentionsPath+"/"+id, nil).want(http.StatusOK, "true")
	changed().want(http.StatusNotFound, "not found")
	c.get(intentionsPath+"/match?by=source&name=api&name=my_web").want(http.StatusOK, `"api":[],"my_web":[{`)
}

func TestIntention_Wildcards(t *testing.T) {
	c := newClient(t)
	c.putResource(&pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Namespace: c.namespace, Name: "mine", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Mtls: pb.MutualTLS_MUTUAL_TLS_STRICT,
	}}})
	id := c.createIntention("*", "*", "deny")
	c.createIntention("*", "db", "allow")
	c.createIntention("bad", "db", "deny")
	c.wantIntentions("", "bad>db:deny *>db:allow *>*:deny")
	c.wantAllowed("web", "db", true)
	c.wantAllowed("bad", "db", false)
	c.wantAllowed("default/web", "db", false)
	c.wantAllowed("web", "other", false)
	c.get(intentionsPath+"/match?by=destination&name=other").want(http.StatusOK, `{"other":[{"ID":"`+id)
	authorize := func(uri string) *reply {
		return c.do(http.MethodPost, "/v1/agent/connect/authorize", map[string]string{"Target": "db", "ClientCertURI": uri})
	}
	authorize("spiffe://a.consul/ns/"+c.namespace+"/dc/dc1/svc/bad").want(http.StatusOK, `false,"Reason":"Matched L4 intention`)
	authorize("spiffe://a.consul/ns/"+c.namespace+"/dc/dc9/svc/web").want(http.StatusOK, "true")
	authorize(workload.Name{Tenant: c.tenant, Namespace: c.namespace, Name: "web"}.ID("unknown.example")).want(http.StatusOK, "false")
	authorize("web").want(http.StatusBadRequest, "not a valid Connect identifier")

	c.do(http.MethodDelete, intentionsPath+"/"+id, nil).want(http.StatusOK, "")
	c.wantAllowed("web", "other", true)
	if !c.views.View().MeshSettings(registry.ServiceOf(c.tenant, c.namespace, "db")).Strict {
		t.Fatal("the mesh policy has lost its mode")
	}
}

func TestIntention_Rejected(t *testing.T) {
	c := newClient(t)
	c.createIntention("*", "open", "allow")
	const get = `{"Permissions": [{"Action": "allow", "HTTP": {"Methods": ["GET"]}}]}`
	c.put(exactPath("web", "api"), get)
	for _, test := range [][4]string{
		{"web", "*", `{"Action": "deny"}`, "one intention for each service"},
		{"*", "*", `{"Action": "deny", "Description": "x"}`, "no Description"},
		{"web", "db", `{"Action": "allow", "SourcePeer": "p"}`, "SERVICE@REGION"},
		{"web", "db", `{"Action": "allow", "JWT": {}}`, "access policy"},
		{"web", "db", `{"Permissions": [{"Action": "allow", "HTTP": {"Header": [{"Name": "a", "Exact": "b", "Invert": true}]}}]}`, "Invert"},
		{"web", "db", `{"Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/a"}}, {"Action": "deny", "HTTP": {"PathPrefix": "/"}}]}`, "deny always wins"},
		{"web", "open", get, "match no permission"},
		{"*", "api", `{"Action": "allow"}`, "match no permission"},
		{"*", "*", `{"Action": "allow"}`, "match no permission"},
	} {
		c.do(http.MethodPut, exactPath(test[0], test[1]), test[2]).want(http.StatusBadRequest, test[3])
	}
	c.do(http.MethodPut, "/v1/config", `{"Kind": "service-defaults", "Protocol": "http"}`).want(http.StatusNotImplemented, "supercluster apply")
	c.wantIntentions("", "web>api: *>open:allow")
	c.get(intentionsPath+"/check?source=web&destination=api").want(http.StatusOK, "false")
}

func TestIntention_ShowsWhatIsEnforced(t *testing.T) {
	c := newClient(t)
	c.putIntention(&pb.Intention{Name: "a", Source: "web", Destination: "db", Action: intention.Allow})
	c.putIntention(&pb.Intention{Name: "b", Source: "web", Destination: "db", Action: intention.Deny, Http: []*pb.HTTPRule{{Prefix: "/x"}}, Consul: &pb.ConsulIntention{
		Fields: `{"Permissions": [{"Action": "deny", "HTTP": {"PathPrefix": "/"}}]}`,
	}})
	c.putIntention(&pb.Intention{Name: "c", Source: "api", Destination: "db", Action: intention.Audit})
	c.get(exactPath("web", "db")).want(http.StatusOK,
		`[{"Action":"deny","HTTP":{"PathExact":"/x"}},{"Action":"deny","HTTP":{"PathPrefix":"/x/"}},{"Action":"allow","HTTP":{"PathPrefix":"/"}}]`)
	c.put(exactPath("web", "db"), `{"Action": "allow"}`)
	c.wantIntentions("", "web>db:allow")
	_, err := pb.NewResourceServiceClient(c.conn).PutResource(t.Context(), &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
		Namespace: c.namespace, Name: "d", Source: "web", Destination: "db", Action: intention.Allow, Consul: &pb.ConsulIntention{Fields: `{"SourceName": "other"}`},
	}}}})
	if err == nil || !strings.Contains(err.Error(), "SourceName") {
		t.Fatalf("an intention with two sources: %v", err)
	}
}

func TestIntention_ConfigEntry(t *testing.T) {
	c := newClient(t)
	const path = "/v1/config/service-intentions/db"
	const body = `{"kind": "service-intentions", "name": "db", "meta": {"a": "b"}, "sources": [
		{"name": "*", "action": "deny"}, {"name": "z", "action": "allow"}, {"name": "a", "action": "allow"}]}`
	c.createIntention("old", "db", "allow")
	c.put("/v1/config?cas=0", body).want(http.StatusOK, "false")
	c.put("/v1/config", body)
	c.wantIntentions("", "a>db:allow z>db:allow *>db:deny")
	var e wire.Indexes
	c.get(path).want(http.StatusOK, `"Sources":[{"Name":"z"`).want(http.StatusOK, `"Meta":{"a":"b"}`).into(&e)
	c.do(http.MethodDelete, exactPath("a", "db"), nil).want(http.StatusOK, "")
	c.put(fmt.Sprint("/v1/config?cas=", e.ModifyIndex), body).want(http.StatusOK, "false")
	read := c.get(path).into(&e)
	c.put(fmt.Sprint("/v1/config?cas=", e.ModifyIndex), read.body).want(http.StatusOK, "true")

	var writers sync.WaitGroup
	for n := range 6 {
		writers.Go(func() {
			if r, err := c.send(t.Context(), http.MethodPut, exactPath(fmt.Sprint("w", n), "db"), `{"Action": "allow"}`); err != nil || r.status != http.StatusOK {
				t.Error(r, err)
			}
		})
	}
	writers.Wait()
	if list := c.get("/v1/config/service-intentions").body; strings.Count(list, `"Action"`) != 8 {
		t.Fatalf("concurrent writes were lost: %s", list)
	}
	c.do(http.MethodDelete, path, nil).want(http.StatusOK, "")
	c.do(http.MethodGet, path, nil).want(http.StatusNotFound, "Config entry not found")
	c.wantIntentions("", "")
}

// Each accepted list of permissions must decide requests as its first match does, and be read back unchanged.
func TestIntention_PermissionsKeepTheirOrder(t *testing.T) {
	c, random := newClient(t), rand.New(rand.NewPCG(44, 1))
	c.createIntention("*", "*", "deny")
	paths, methods := []string{"/", "/a", "/ab", "/a/b", "/b.c", "/bxc"}, []string{"GET", "PUT"}
	accepted := 0
	for range 60 {
		var in, out wire.Intention
		for range 1 + random.IntN(3) {
			h := &wire.HTTPPermission{PathPrefix: paths[random.IntN(len(paths))]}
			if random.IntN(2) == 0 {
				h.PathPrefix, h.PathExact = "", h.PathPrefix
			}
			if n := random.IntN(4); n < len(methods) {
				h.Methods = methods[n : n+1]
			}
			if random.IntN(4) == 0 {
				h.Header = []wire.HeaderPermission{{Name: "X-A", Suffix: "."}}
			}
			in.Permissions = append(in.Permissions, wire.Permission{Action: []string{"allow", "deny"}[random.IntN(2)], HTTP: h})
		}
		if r := c.do(http.MethodPut, exactPath("web", "db"), in); r.status != http.StatusOK {
			r.want(http.StatusBadRequest, "deny always wins")
			continue
		}
		accepted++
		if c.get(exactPath("web", "db")).into(&out); !reflect.DeepEqual(in.Permissions, out.Permissions) {
			t.Fatalf("wrote %+v, read %+v", in.Permissions, out.Permissions)
		}
		v := c.views.View()
		trust := intention.Assumed(v, nil)
		policy := intention.For(v, trust, registry.ServiceOf(c.tenant, c.namespace, "db"))
		caller := workload.Name{Tenant: c.tenant, Namespace: c.namespace, Name: "web"}.ID(trust.All()[0].Name)
		for n := range len(paths) * 4 {
			path, method, header := paths[n/4], methods[n%2], []string{"x.", "xy"}[n/2%2]
			first := slices.IndexFunc(in.Permissions, func(p wire.Permission) bool {
				h := p.HTTP
				return (h.PathExact == path || h.PathPrefix != "" && strings.HasPrefix(path, h.PathPrefix)) &&
					(h.Methods == nil || h.Methods[0] == method) && (h.Header == nil || header == "x.")
			})
			got := policy.Decide(caller, intention.Request{intention.Path: path, intention.Method: method, "x-a": header}).Allowed
			if got != (first >= 0 && in.Permissions[first].Action == "allow") {
				t.Fatalf("%s %s with %q: allowed is %v for %s", method, path, header, got, c.get(exactPath("web", "db")).body)
			}
		}
	}
	if accepted < 40 {
		t.Fatalf("only %d lists were accepted", accepted)
	}
}

func TestIntention_IndexIgnoresOtherWrites(t *testing.T) {
	c := newClient(t)
	c.putIntention(&pb.Intention{Name: "plain", Source: "web", Destination: "db", Action: pb.IntentionAction_INTENTION_ACTION_ALLOW})
	before := c.get(intentionsPath).index()
	c.catalogNative("other", "one", "10.0.0.1")
	if after := c.get(intentionsPath).index(); after != before {
		t.Errorf("a registration moved the index from %d to %d", before, after)
	}
}

func TestIntention_DeletingTheDefaultKeepsOutbound(t *testing.T) {
	c := newClient(t)
	c.putResource(&pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Namespace: c.namespace, Name: "mine", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Outbound: pb.MeshOutbound_MESH_OUTBOUND_DENY,
	}}})
	c.do(http.MethodDelete, intentionsPath+"/"+c.createIntention("*", "*", "deny"), nil).want(http.StatusOK, "")
	if !addressing.OutboundOf(c.views.View(), registry.ServiceOf(c.tenant, c.namespace, "db")).Deny {
		t.Fatal("the mesh policy no longer denies outbound connections")
	}
}
