package custom

import (
	"strings"

	"golang.org/x/crypto/bcrypt"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
)

const forWeb = "subjects: [{kubernetes: {account: web}}]}"

// may reports whether the ServiceAccount shop/web has a permission, written as NAMESPACE VERB KIND NAME.
func (f *fixture) may(permission string) bool {
	f.t.Helper()
	words := strings.Fields(permission)
	web := &pb.Subject{Type: &pb.Subject_Kubernetes{Kubernetes: &pb.KubernetesSubject{Cluster: "test", Account: "shop/web"}}}
	response, err := pb.NewRBACServiceClient(f.ClientConnInterface).CheckAccess(f.t.Context(), &pb.CheckAccessRequest{
		Tenant: f.Tenant, Namespace: words[0], Verb: words[1], Kind: words[2], Name: words[3], Subjects: []*pb.Subject{web},
	})
	f.check(err)
	return response.GetAllowed()
}

func testBindings(f *fixture) {
	const kind, assume, read = "WorkloadBinding", "shop assume workload orders", "shop get route a"
	f.write(registry.ResourceOf(record.KindBinding, &pb.Binding{
		Tenant: f.Tenant, Name: "kube-theirs", Namespaces: []string{"shop"}, Services: []string{"theirs"},
		Subjects: []*pb.Subject{{Type: &pb.Subject_Kubernetes{Kubernetes: &pb.KubernetesSubject{Cluster: "test", Account: "shop/web"}}}},
	}))
	f.accept(kind, "web.example", "{services: [orders], roles: [reader], "+forWeb)
	for permission, want := range map[string]bool{
		assume: true, read: true, "shop assume workload cart": false, "other assume workload orders": false, "other get route a": false,
	} {
		if f.may(permission) != want {
			f.t.Errorf("%s: got %t", permission, !want)
		}
	}
	f.restartQuietly(kind)

	f.stop()
	f.BindingRoles = []string{"missing"}
	f.start(0)
	f.expect(kind, "web.example", "False Invalid: roles[0]")
	if f.may(read) {
		f.t.Error("a role that is no longer allowed is still granted")
	}
	f.accept(kind, "web.example", "{services: [orders], "+forWeb)
	f.apply(kind, "web.example", "{roles: [missing], "+forWeb)
	f.expect(kind, "web.example", "False Invalid")
	if f.may(assume) {
		f.t.Error("a rejected update has left the service granted")
	}

	f.accept(kind, "web.example", "{services: [orders], "+forWeb)
	f.stop()
	f.remove(kind, "web.example")
	f.start(0)
	f.until("the deletion after a restart", func() bool { return !f.may(assume) })
	if !f.may("shop assume workload theirs") {
		f.t.Error("someone else's binding was deleted")
	}
}

func testConsumers(f *fixture) {
	const kind, first, second = "Consumer", "first-key-0123456789", "second-key-0123456789"
	store := func(name, key, password string) {
		f.secret(name, kubekinds.ConsumerSecretType, map[string][]byte{"ci": []byte(key + "\n"), "password": []byte(password), "old": {'x'}})
	}
	expect := func(key, password string) {
		f.t.Helper()
		f.check(f.resync(kind))
		m := f.stored("consumer", "alice").GetConsumer()
		if m == nil && key == "" {
			return
		}
		err := bcrypt.CompareHashAndPassword([]byte(m.GetPasswordHash()), []byte(password))
		if err != nil || m.GetKeys()[0].GetHash() != registry.HashKey(key) || m.GetPlan() != "gold" {
			f.t.Fatalf("the consumer is %v, want the key %q and the password %q", m, key, password)
		}
	}
	f.secret("alice", "Opaque", map[string][]byte{"ci": []byte(first)})
	f.apply(kind, "alice", "{secret_name: alice, plan: gold, keys: [{name: ci}]}")
	f.expect(kind, "alice", `no Secret "alice" of type supercluster.io/consumer`)
	store("alice", first, "one\n")
	expect(first, "one")
	f.expect(kind, "alice", "the entry old of the Secret alice has no effect")
	f.restartQuietly(kind)
	store("alice", second, "two")
	expect(second, "two")

	f.failing.Store("get secrets")
	if f.resync(kind) == nil || f.stored("consumer", "alice") == nil {
		f.t.Fatal("an unreadable Secret must be an error, and keep the consumer")
	}
	f.failing.Store("")
	for _, bad := range [][2]string{{"short", "two"}, {second, ""}, {second, strings.Repeat("x", 73)}} {
		store("alice", bad[0], bad[1])
		expect("", "")
		f.expect(kind, "alice", "False Invalid")
	}

	// The region rejects the key of another consumer. The replaced key must not stay valid.
	store("alice", second, "two")
	store("bob", first, "three")
	f.start(0)
	f.accept(kind, "bob", "{secret_name: bob, keys: [{name: ci}]}")
	expect(second, "two")
	store("alice", first, "two")
	expect("", "")
	f.expect(kind, "alice", `already a key of consumer "bob"`)

	f.check(f.cluster.Resource(secrets).Namespace("shop").Delete(f.t.Context(), "alice", metav1.DeleteOptions{}))
	f.check(f.cluster.Resource(secrets).Namespace("shop").Delete(f.t.Context(), "bob", metav1.DeleteOptions{}))
	f.check(f.resync(kind))
	if m := f.stored("consumer", "bob"); m != nil {
		f.t.Errorf("a consumer without its Secret is stored: %v", m)
	}
}
