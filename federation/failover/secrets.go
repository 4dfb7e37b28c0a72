package failover

import (
	"cmp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// Secrets returns the namespace of a request that is only about the secrets or certificates of one, and otherwise nil.
// Another member of a group may serve it, if the group stores that namespace.
func Secrets(request any) Scoped {
	switch r := request.(type) {
	case *pb.PutSecretRequest, *pb.RevealSecretRequest, *pb.DeleteSecretVersionsRequest, *pb.UndeleteSecretVersionsRequest,
		*pb.RollbackSecretRequest, *pb.RotateSecretRequest:
		return r.(Scoped)
	case *pb.GetResourceRequest, *pb.ListResourcesRequest, *pb.DeleteResourceRequest, *pb.ListResourceHistoryRequest,
		*pb.RollbackResourceRequest:
		kind := strings.TrimSuffix(strings.ToLower(r.(interface{ GetKind() string }).GetKind()), "s")
		if (kind == "secret" || kind == "certificate") && !forAllNamespaces(r) {
			return r.(Scoped)
		}
	case *pb.WatchRequest:
		if (r.GetKind() == pb.Kind_KIND_SECRET || r.GetKind() == pb.Kind_KIND_CERTIFICATE) && !r.GetAllNamespaces() {
			return r
		}
	case *pb.PutResourceRequest:
		return secretIn(r.GetResource())
	case *pb.CheckResourcesRequest:
		return secretsIn(r.GetDocuments())
	case *pb.ApplyResourcesRequest:
		return secretsIn(r.GetDocuments())
	}
	return nil
}

func forAllNamespaces(request any) bool {
	r, ok := request.(interface{ GetAllNamespaces() bool })
	return ok && r.GetAllNamespaces()
}

func secretIn(r *pb.Resource) Scoped {
	switch {
	case r.GetSecret() != nil:
		return r.GetSecret()
	case r.GetCertificate() != nil:
		return r.GetCertificate()
	default:
		return nil
	}
}

func secretsIn(documents []*pb.Document) (all Scoped) {
	for _, d := range documents {
		one := secretIn(d.GetResource())
		if one == nil || all != nil && NamespaceOf(one) != NamespaceOf(all) {
			return nil
		}
		all = one
	}
	return all
}

// NamespaceOf returns the value of NamespaceHeader for a request.
func NamespaceOf(r Scoped) string {
	return cmp.Or(r.GetTenant(), "default") + "/" + cmp.Or(r.GetNamespace(), "default")
}

// ConsulQuestion is the path of the Consul API at which a client with NamespaceHeader asks about the namespace of its request.
// A server that ignores the headers only reads a key.
const ConsulQuestion = "/v1/kv/failover"

// ConsulInGroup reports whether another member of a group may serve a path of the Consul API. The other paths of
// sessions, and transactions, can refer to the catalog of a region.
func ConsulInGroup(path string) bool {
	for _, prefix := range []string{"/v1/kv/", "/v1/session/renew/", "/v1/session/destroy/", "/v1/session/info/", "/v1/session/list"} {
		if strings.HasPrefix(path, prefix) {
			return true
		}
	}
	return false
}
