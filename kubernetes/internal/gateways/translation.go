package gateways

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// rejectionRetry is how long an unchanged document counts as rejected.
const rejectionRetry = 2 * time.Minute

// translation is a result of the translator. It is never modified.
type translation struct {
	*gatewayapi.Output
	snapshot
	// fresh are the routes that have changed since the previous translation.
	fresh []ref
	// reported receives a signal when their statuses have been written.
	reported signal
	// documents has the documents of each namespace with a gateway, in the order of writing.
	documents map[string][]gatewayapi.Document
	// intended is the output without any rejection, and rejected has those that Output reflects.
	intended *gatewayapi.Output
	rejected map[ref]string
	// version is that of the Registry before the translation.
	version uint64
	// unwritten and policiesChanged are the results of PolicySource.Unwritten before the translation.
	unwritten       map[string]bool
	policiesChanged <-chan struct{}
	// verifying has the namespaces with a policy that accepts API keys or passwords.
	verifying map[string]bool
	// policies are those that were translated.
	policies []gatewayapi.Policy
	// chains has the stored certificates that the translator has asked for, by namespace and name.
	chains map[string]map[string]string
}

// rejection is the region's refusal of a document of an object.
type rejection struct {
	message string
	// intended are all documents of the object. If they change, for whatever reason, they deserve another attempt.
	intended []gatewayapi.Document
	until    time.Time
}

// translateAll fails while a list is incomplete.
func (p *passes) translateAll(ctx context.Context) (*translation, error) {
	if p.bundles.Load() == nil {
		return nil, fault.New(fault.Unavailable, "cannot read the CRDs of the Gateway API")
	}
	t := &translation{version: p.Registry.Version(), rejected: map[ref]string{}, verifying: map[string]bool{}, reported: make(signal, 1)}
	var unlisted []string
	if t.snapshot, unlisted = p.mirror.snapshot(); len(unlisted) > 0 {
		return nil, fault.New(fault.Unavailable, "cannot list the kinds %s", strings.Join(unlisted, ", "))
	}
	var failure error
	cluster := p.clusterOf(func(r ref) *lookup {
		if failure != nil {
			return &lookup{}
		}
		var l *lookup
		l, failure = p.lookUp(ctx, r)
		return l
	})
	cluster.StoredChain, cluster.ClassService = p.storedChain(t), p.classService(t)
	cluster.Memory, cluster.Objects = &p.memory, make([]map[string]any, 0, len(t.objects))
	for r, e := range t.objects {
		if cluster.Objects = append(cluster.Objects, e.Object); p.latest != nil && e.changedAt > p.latest.clock && isRoute(r) {
			t.fresh = append(t.fresh, r)
		}
	}
	if p.policies != nil {
		t.unwritten, t.policiesChanged = p.policies.Unwritten() // first, so that Policies reflects any later refusal
		if cluster.Policies, failure = p.policies.Policies(); failure != nil {
			return nil, failure
		}
	}
	t.policies = cluster.Policies
	for _, policy := range t.policies {
		if access, _ := policy.Message.(*pb.Access); access.GetApiKey() != nil || access.GetBasic() != nil {
			t.verifying[policy.Namespace] = true
		}
	}
	start := time.Now()
	if t.intended = p.translate(cluster); failure != nil {
		return nil, failure
	}
	t.Output = t.intended
	if p.reviewRejections(t); len(t.rejected) > 0 {
		cluster.Rejected = t.rejected
		if t.Output = p.translate(cluster); failure != nil {
			return nil, failure
		}
	}
	p.lookups.forgetUnused()
	t.documents = p.documentsOf(t.Gateways)
	translationSeconds.Observe(time.Since(start).Seconds())
	return t, nil
}

// classService returns a function for Cluster.ClassService.
func (c *Controller) classService(t *translation) func(ref) (map[string]string, bool) {
	return func(class ref) (map[string]string, bool) {
		f := fleetOf(&gatewayapi.Gateway{From: class, Namespace: c.Namespace}, t.objects[class])
		if service := c.part(&f, serviceKind); service != nil {
			return service.GetAnnotations(), true
		}
		return nil, false
	}
}

func isRoute(r ref) bool { return strings.HasSuffix(r.Kind, "Route") }

// clusterOf returns the input of the translator without its objects and policies.
func (c *Controller) clusterOf(find func(ref) *lookup) *gatewayapi.Cluster {
	sum := sha256.Sum256([]byte(c.Owner))
	return &gatewayapi.Cluster{
		Controller: Name, Tenant: c.Proxy.Tenant, Suffix: fmt.Sprintf("%x", sum[:3]), Namespace: c.Namespace,
		Get:     func(r ref) map[string]any { return find(r).object },
		Unready: func(r ref) bool { return !find(ref{Kind: EndpointsKind, Namespace: r.Namespace, Name: r.Name}).ready },
		Backend: func(b gatewayapi.Backend) (string, string) {
			return c.Registry.Resolve(&find(ref{Kind: "Service", Namespace: b.Namespace, Name: b.Name}).service, b)
		},
	}
}

// reviewRejections gives a translation the rejections that still apply, and forgets the others.
func (p *passes) reviewRejections(t *translation) {
	if len(p.rejections) == 0 {
		return
	}
	intended := byObject(t.intended)
	for r, old := range p.rejections {
		if time.Now().Before(old.until) && sameDocuments(old.intended, intended[r]) {
			t.rejected[r] = old.message
		} else {
			delete(p.rejections, r)
		}
	}
}

func byObject(out *gatewayapi.Output) map[ref][]gatewayapi.Document {
	all := map[ref][]gatewayapi.Document{}
	for _, g := range out.Gateways {
		for _, d := range g.Documents {
			all[d.From] = append(all[d.From], d)
		}
	}
	return all
}

func sameDocuments(a, b []gatewayapi.Document) bool {
	return slices.EqualFunc(a, b, func(a, b gatewayapi.Document) bool { return a.From == b.From && proto.Equal(a.Resource, b.Resource) })
}

// documentsOf merges the documents of the gateways in each namespace, and reserves each gateway for its own proxies.
func (c *Controller) documentsOf(gateways []*gatewayapi.Gateway) map[string][]gatewayapi.Document {
	all := map[string][]gatewayapi.Document{}
	for _, g := range gateways {
		documents := all[g.Namespace]
		for _, d := range g.Documents {
			if d.GetGateway() != nil {
				d.Resource = proto.CloneOf(d.Resource)
				d.GetGateway().Proxies = []string{"kubernetes:" + c.Cluster + "/" + g.Namespace + "/" + fleetName(g.From)}
			}
			documents = append(documents, d)
		}
		all[g.Namespace] = documents
	}
	for _, documents := range all {
		slices.SortStableFunc(documents, func(a, b gatewayapi.Document) int { return cmp.Compare(stage(a), stage(b)) })
	}
	return all
}

func stage(d gatewayapi.Document) int {
	switch {
	case d.GetRoute() != nil:
		return 3
	case d.GetGateway() != nil:
		return 2
	case d.GetCertificate() != nil:
		return 0
	default:
		return 1
	}
}
