//go:build integration

package consul_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

const deadNodeID = "5f3c1a52-0000-4000-8000-00000000dead"

const deadNodeMaintenance = `{"Node": "dead", "SkipNodeUpdate": true, "Check": {"CheckID": "_node_maintenance"}}`

// deadNode registers the critical node "dead" with instances of the service db.
func (c *client) deadNode(instances int) {
	c.put(catalogRegister, `{"Node": "dead", "ID": "`+deadNodeID+`", "Address": "127.0.0.5", "Check": {"CheckID": "serfHealth", "Status": "critical"}}`)
	var ops []string
	for i := range instances {
		ops = append(ops, fmt.Sprintf(`{"Service": {"Verb": "set", "Node": "dead", "Service": {"ID": "db%d", "Service": "db", "Port": 9}}}`, i))
		if len(ops) == 60 || i == instances-1 {
			c.put("/v1/txn", "["+strings.Join(ops, ",")+"]")
			ops = nil
		}
	}
}

func (c *client) removeDeadNode(drain time.Duration) error {
	ctx := c.t.Context()
	if c.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+c.token)
	}
	_, err := pb.NewRegistryServiceClient(c.conn).DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{
		Namespace: c.namespace, Service: consulname.NodeService, Id: "dead", Drain: durationpb.New(drain),
		Options: &pb.WriteOptions{RequestId: "remove-" + c.namespace},
	})
	return err
}

func TestNodeRemoval_NoInstanceOutlivesItsNode(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*client){
		"native":  func(c *client) { c.must(c.removeDeadNode(0)); c.must(c.removeDeadNode(0)) }, // with a retry
		"drain":   func(c *client) { c.must(c.removeDeadNode(time.Millisecond)) },
		"catalog": func(c *client) { c.put("/v1/catalog/deregister", `{"Node": "dead"}`) },
		"rename": func(c *client) {
			c.put(catalogRegister, `{"Node": "new", "ID": "`+deadNodeID+`", "Address": "127.0.0.5"}`)
		},
	} {
		for _, instances := range []int{1, 310} {
			t.Run(fmt.Sprint(name, instances), func(t *testing.T) {
				c := newClient(t)
				c.deadNode(instances)
				before := c.views.View()
				tenant, namespace, _ := before.NamespaceIDs(c.tenant, c.namespace)
				remove(c)
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				left, gone := instances+1, false
				c.must(c.region.Follow(ctx, before.At(), 0, func(commits []record.Commit, _ record.Positions) error {
					for i := 0; i < len(commits) && !gone; i++ {
						for _, e := range commits[i].Events {
							if k := e.Record.Key; e.Type == record.EventDelete && k.Kind == record.KindInstance && k.Tenant == tenant && k.Namespace == namespace {
								left, gone = left-1, gone || k.Name == consulname.NodeService+"/dead"
							}
						}
					}
					if gone {
						cancel()
					}
					return nil
				}))
				if left != 0 {
					t.Errorf("%d instances remain; the node is removed: %v", left, gone)
				}
			})
		}
	}
}

func TestNodeRemoval_RequiresDeleteOnItsInstances(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.deadNode(1)
	c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{Tenant: c.tenant, Name: c.namespace, Rules: []*pb.RoleRule{
		{Verbs: []string{"delete"}, Kinds: []string{"instance"}, Names: []string{consulname.NodeService + "/*"}},
	}}}})
	limited := c.as(c.namespace)
	for _, drain := range []time.Duration{0, time.Second} {
		if err := limited.removeDeadNode(drain); status.Code(err) != codes.PermissionDenied {
			t.Fatalf("with a drain of %v: %v", drain, err)
		}
	}
	c.put("/v1/catalog/deregister", `{"Node": "dead", "ServiceID": "db0"}`)
	c.must(limited.removeDeadNode(0))
	c.deadNode(1)
	c.must(limited.removeDeadNode(0)) // a retry gets the first result
	c.catalogList("/v1/catalog/service/db", "dead/db0")
}

func TestNodeRemoval_DrainKeepsLaterInstances(t *testing.T) {
	t.Parallel()
	const drain = 4 * time.Second
	c := newClient(t)
	c.deadNode(0)
	c.must(c.removeDeadNode(drain))
	c.put(catalogRegister, `{"Node": "dead", "Address": "127.0.0.5", "SkipNodeUpdate": true, "Service": {"Service": "late"}}`)
	c.put(catalogRegister, deadNodeMaintenance)      // it rewrites the node, but does not extend the drain
	c.catalogNative("marker", "marker", "127.0.0.6") // its drain ends after that of the node
	c.must(c.catalogRemoveNative("marker", "marker", drain+500*time.Millisecond))
	c.loses("/v1/catalog/services", "marker")
	c.catalogList("/v1/catalog/service/late", "dead/late")
}

func TestNodeRemoval_RetryKeepsNewInstances(t *testing.T) {
	t.Parallel()
	const instances = registry.MaxEditDeregister + 1
	c := newClient(t)
	for range 2 {
		c.deadNode(instances)
		c.must(c.removeDeadNode(0))
	}
	if got := len(c.storedInstances("db")); got != instances {
		t.Errorf("%d of %d instances remain", got, instances)
	}
}

// A stored drain can lack the permission to delete the instances.
func TestNodeRemoval_OlderDrainKeepsInstances(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.deadNode(1)
	node := registry.ServiceOf(c.tenant, c.namespace, consulname.NodeService).Instance("dead")
	op, err := registry.DrainOp(c.views.View(), node, time.Now().Add(-time.Minute), registry.Write{})
	c.must(err)
	op.Txn.Then[0].Attributes.LockIndex = 0
	_, err = c.region.Propose(t.Context(), op)
	c.must(err)
	c.catalogNative("marker", "marker", "127.0.0.6") // its drain ends after that of the node
	c.must(c.catalogRemoveNative("marker", "marker", 100*time.Millisecond))
	c.loses("/v1/catalog/services", "marker")
	c.catalogList("/v1/catalog/service/db", "dead/db0")

	c.must(c.removeDeadNode(time.Second))
	c.put(catalogRegister, deadNodeMaintenance) // it keeps what the new drain covers
	c.loses("/v1/catalog/services", `"db"`)
}
