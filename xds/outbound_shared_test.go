package xds

import (
	"bytes"
	"fmt"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

// Namespaces refer to the same routes and bytes for a service of another one, unless their policies differ.
func TestOutbound_NamespacesShareWhatTheyHaveInCommon(t *testing.T) {
	m, b := sidecarBench(t)
	b.connectOutbound("web")
	for n, namespace := range []string{"owner", "a", "b"} {
		m.r.AddNamespace(t, 1, namespace, uint32(2+n))
	}
	m.r.Define(t, &pb.Service{Namespace: "owner", Name: "api", Protocol: pb.Protocol_PROTOCOL_HTTP})
	m.r.Register(t, "api", 80, withSidecarPort(15008), withIP("10.0.0.1"), testxds.InNamespace("owner"), func(in *pb.Instance) {
		in.Metadata = map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
	})
	b.publishOutbound()
	tenant := b.pub.tenants["default"]
	ks := tenant.kinds[envoyClients]
	for _, namespace := range []string{"a", "b"} {
		c := &client{namespace: registry.NamespaceOf("default", namespace), claim: meshClaim{service: "web"}}
		if _, err := b.pub.attachOutbound(tenant.mesh, ks, c); err != nil {
			t.Fatal(err)
		}
	}
	host := func(namespace string) *encoded {
		return ks.tenant.tables[vhs].entries[fmt.Sprintf("outbound.%s.hosts/service:api.owner", namespace)].res
	}
	shareRoutes := func(a, b string) bool { return &host(a).host.host.Routes[0] == &host(b).host.host.Routes[0] }
	if !shareRoutes("a", "b") || !shareRoutes("a", "default") {
		t.Error("each namespace has its own route")
	}
	for _, namespace := range []string{"a", "b"} {
		name := "api.owner@_15008_from." + namespace
		cluster := ks.tenant.tables[cds].entries[name].res
		if own := len(cluster.message) + len(host(namespace).message); own > 0 {
			t.Errorf("namespace %s holds %d bytes of its own", namespace, own)
		}
		if sent := cluster.expanded().message; !bytes.Contains(sent, []byte(name)) || bytes.Contains(sent, []byte("placeholder")) {
			t.Errorf("the cluster %s is sent as %q", name, sent)
		}
		source := host(namespace).host
		want, err := source.writer.VirtualHost(source.host, func(string) bool { return true })
		if err != nil || !bytes.Equal(host(namespace).expanded().delta.ReadOnlyData(), want.Delta) {
			t.Errorf("the host of %s differs from one that is built alone: %v", namespace, err)
		}
	}

	// The addresses of a shared port change for every namespace.
	before := map[string]uint64{"a": host("a").version, "b": host("b").version}
	m.r.Resource(t, `frontend {namespace: "owner" name: "api" addresses: "10.96.0.1" ports {port: 80}}`)
	b.publishOutbound()
	for namespace, version := range before {
		if host(namespace).version == version {
			t.Errorf("the host of %s lacks the new address", namespace)
		}
	}

	unchanged := host("b").version
	m.r.Resource(t, `access {namespace: "a" name: "a" target {kind: NAMESPACE} allow {clients: "10.1.0.0/16"}}`)
	b.publishOutbound()
	if host("a").marks == (resources.Marks{}) || host("b").version != unchanged || shareRoutes("a", "b") || !shareRoutes("b", "default") {
		t.Error("the policy of a namespace must change its own host, and no other")
	}
}
