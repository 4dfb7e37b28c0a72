package consul

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"google.golang.org/grpc"

	"supercluster/api/consul/intention"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// Target is the namespace that an import writes to.
type Target struct {
	// API is the Consul API of the namespace, which receives the keys and the catalog.
	API *API
	// Conn receives the intentions. It retries calls, and returns errors of package fault.
	Conn      grpc.ClientConnInterface
	Namespace registry.NamespaceKey
	// Timeout limits each call.
	Timeout time.Duration
	// PrepareWrite adds a request ID to the options of a write.
	PrepareWrite func(context.Context, *pb.WriteOptions) error
}

// policies are the native resources that stand for one of Consul's intentions.
type policies []*pb.Resource

// translatedName matches the end of the names that intention.Translate returns.
var translatedName = regexp.MustCompile(`-[0-9a-f]{10}$`)

// subjectOf returns the source and the destination of a translated resource, by their native names.
func subjectOf(r *pb.Resource) subject {
	m := r.GetIntention()
	if m == nil {
		return defaultIntention()
	}
	if m.GetSource() == m.GetNamespace()+"/"+wildcard {
		return subject{KindIntention, wildcard, m.GetDestination()}
	}
	return subject{KindIntention, m.GetSource(), m.GetDestination()}
}

func identify(r *pb.Resource) (kind, name string, revision uint64) {
	if m := r.GetMesh(); m != nil {
		return "mesh", m.GetName(), m.GetMeta().GetModifyRevision()
	}
	return "intention", r.GetIntention().GetName(), r.GetIntention().GetMeta().GetModifyRevision()
}

// version is empty if there are no resources.
func (p policies) version() string {
	if len(p) == 0 {
		return ""
	}
	content := map[string]any{}
	for _, r := range p {
		if m := r.GetMesh(); m != nil {
			settings := []any{m.GetDefaultAction(), m.GetMtls() == pb.MutualTLS_MUTUAL_TLS_STRICT, len(m.GetLocked())}
			if policy.SetsOutbound(m) { // only then, so that the versions of earlier imports stay valid
				settings = append(settings, m.GetOutbound(), m.GetOutboundNetworks())
			}
			content[m.GetName()] = settings
		} else if m := r.GetIntention(); m != nil {
			content[m.GetName()] = []any{m.GetSource(), m.GetAction(), append([]*pb.HTTPRule{}, m.GetHttp()...), m.GetDescription(), m.GetConsul()}
		}
	}
	return digest(content)
}

// list returns the resources that stand for Consul's intentions. It omits those that were written natively.
func (t *Target) list(ctx context.Context) (map[subject]policies, error) {
	all := map[subject]policies{}
	for _, kind := range []string{"intention", "mesh"} {
		request := &pb.ListResourcesRequest{
			Kind: kind, Tenant: t.Namespace.Tenant, Namespace: t.Namespace.Namespace,
			Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME, Forward: true},
		}
		for more := true; more; more = request.GetPageToken() != "" {
			limited, cancel := context.WithTimeout(ctx, t.Timeout)
			page, err := pb.NewResourceServiceClient(t.Conn).ListResources(limited, request)
			if cancel(); err != nil {
				return nil, err
			}
			for _, r := range page.GetResources() {
				if r.GetMesh().GetName() == intention.DefaultPolicy || translatedName.MatchString(r.GetIntention().GetName()) {
					all[subjectOf(r)] = append(all[subjectOf(r)], r)
				}
			}
			request.PageToken = page.GetNextPageToken()
		}
	}
	return all, nil
}

// replace writes want, and deletes what is left of have. It returns the reason if the server rejects them.
func (t *Target) replace(ctx context.Context, have, want policies) (failure string, err error) {
	if len(want) > 0 {
		err = t.write(ctx, func(ctx context.Context, client pb.ResourceServiceClient, options *pb.WriteOptions) error {
			return put(ctx, client, options, have, want)
		})
	}
	for _, r := range have {
		kind, name, revision := identify(r)
		if err != nil || want.named(name) != nil {
			continue
		}
		err = t.write(ctx, func(ctx context.Context, client pb.ResourceServiceClient, options *pb.WriteOptions) error {
			_, err := client.DeleteResource(ctx, &pb.DeleteResourceRequest{
				Kind: kind, Tenant: t.Namespace.Tenant, Namespace: t.Namespace.Namespace, Name: name, ExpectRevision: revision, Options: options,
			})
			return err
		})
	}
	return splitRejection(err)
}

// splitRejection returns the reason if an error concerns one intention, and otherwise the error.
func splitRejection(err error) (failure string, _ error) {
	if e, ok := fault.As(err); ok && slices.Contains([]fault.Kind{fault.Invalid, fault.Exists, fault.Conflict, fault.TooLarge, fault.Denied}, e.Kind) {
		return cmp.Or(e.Text(), e.Kind.String()), nil
	}
	return "", err
}

func (p policies) named(name string) *pb.Resource {
	for _, r := range p {
		if _, other, _ := identify(r); other == name {
			return r
		}
	}
	return nil
}

// put is conditional for one resource. Several must be written together, which cannot be conditional.
func put(ctx context.Context, client pb.ResourceServiceClient, options *pb.WriteOptions, have, want policies) error {
	if len(want) == 1 {
		_, name, _ := identify(want[0])
		_, _, revision := identify(have.named(name))
		_, err := client.PutResource(ctx, &pb.PutResourceRequest{Resource: want[0], ExpectRevision: revision, CreateOnly: have.named(name) == nil, Options: options})
		return err
	}
	_, err := client.ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: want.documents(), Options: options})
	return err
}

func (p policies) documents() (all []*pb.Document) {
	for _, r := range p {
		all = append(all, &pb.Document{Value: &pb.Document_Resource{Resource: r}})
	}
	return all
}

func (t *Target) write(ctx context.Context, call func(context.Context, pb.ResourceServiceClient, *pb.WriteOptions) error) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	options := &pb.WriteOptions{Message: "imported from Consul"}
	if err := t.PrepareWrite(ctx, options); err != nil {
		return err
	}
	return call(ctx, pb.NewResourceServiceClient(t.Conn), options)
}
