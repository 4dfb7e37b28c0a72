package custom

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// A binding belongs to the tenant, so package owned cannot keep it. The start of its name says whose it is.
const bindingNames = "kube-"

func (c *Controller) bindingPrefix(namespace string) string {
	sum := sha256.Sum256([]byte(c.Owner + "/" + namespace))
	return fmt.Sprintf("%s%x-", bindingNames, sum[:8])
}

// parseBinding completes the subjects of a binding, and limits it to its namespace.
func (c *Controller) parseBinding(o *object) {
	o.record = catalog.Label(c.bindingPrefix(o.namespace) + o.name)
	spec := runtime.DeepCopyJSON(o.spec)
	subjects, _ := spec["subjects"].([]any) // the parser reports wrong types
	for _, subject := range subjects {
		fields, _ := subject.(map[string]any)
		account, ok := fields["kubernetes"].(map[string]any)
		if !ok {
			continue
		}
		if _, stated := account["cluster"]; !stated {
			account["cluster"] = c.ClusterName
		}
		if name, _ := account["account"].(string); name != "" && !strings.Contains(name, "/") {
			account["account"] = o.namespace + "/" + name
		}
	}
	o.parsed = c.prepare(o, spec)
	if o.invalid != "" {
		o.invalid = strings.TrimPrefix(o.invalid, "binding "+c.Tenant+"/"+o.record+": ")
		return
	}
	if err := c.confineBinding(o.resource.GetBinding(), o.namespace); err != nil {
		o.parsed = parsed{invalid: fault.TextOf(err)}
	}
}

func (c *Controller) confineBinding(b *pb.Binding, namespace string) error {
	for i, role := range b.GetRoles() {
		if !slices.Contains(c.BindingRoles, role) {
			return fault.Field(valid.Indexed("roles", i), "%s is not in the chart value controller.bindingRoles", valid.Quote(role))
		}
	}
	for i, subject := range b.GetSubjects() {
		if s := subject.GetKubernetes(); s.GetCluster() != c.ClusterName || !strings.HasPrefix(s.GetAccount(), namespace+"/") {
			return fault.Field(valid.Indexed("subjects", i), "must be a ServiceAccount of this namespace and cluster")
		}
	}
	return nil
}

func (c *Controller) listBindings(ctx context.Context, prefix string) (map[string]*pb.Binding, error) {
	all := map[string]*pb.Binding{}
	for token := ""; ; {
		page, err := pb.NewResourceServiceClient(c.Region).ListResources(ctx, &pb.ListResourcesRequest{
			Kind: record.KindBinding.Name(), Tenant: c.Tenant, Prefix: prefix, PageToken: token,
			Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
		})
		if err != nil {
			return nil, err
		}
		for _, r := range page.GetResources() {
			all[r.GetBinding().GetName()] = r.GetBinding()
		}
		if token = page.GetNextPageToken(); token == "" {
			return all, nil
		}
	}
}

// boundNamespaces returns the namespaces for which the controller has written bindings.
func (c *Controller) boundNamespaces(ctx context.Context) (namespaces []string, err error) {
	all, err := c.listBindings(ctx, bindingNames)
	for name, b := range all {
		for _, namespace := range b.GetNamespaces() {
			if strings.HasPrefix(name, c.bindingPrefix(namespace)) {
				namespaces = append(namespaces, namespace)
			}
		}
	}
	return namespaces, err
}

// syncBindings is owned.Set.Sync for the bindings of a namespace, except that it deletes one whose update is rejected.
func (c *Controller) syncBindings(ctx context.Context, namespace string, documents []owned.Document) (owned.Report, error) {
	obsolete, err := c.listBindings(ctx, c.bindingPrefix(namespace))
	if err != nil {
		return owned.Report{}, err
	}
	api, report := pb.NewResourceServiceClient(c.Region), owned.Report{Empty: len(documents) == 0, Next: owned.Interval}
	for _, d := range documents {
		name := d.GetBinding().GetName()
		result, stored := owned.Result{State: owned.Written, Message: "its name in the registry is " + name}, obsolete[name]
		var err error
		if stored != nil {
			stored.Meta = nil
		}
		if !proto.Equal(stored, d.GetBinding()) {
			_, err = api.PutResource(ctx, &pb.PutResourceRequest{
				Resource: d.Resource, Options: &pb.WriteOptions{Message: "[owner " + c.Owner + "]"},
			})
		}
		if client.Temporary(err) {
			result, report.Next = owned.Result{State: owned.Unreachable, Message: fault.TextOf(err)}, retryInterval
		} else if err != nil {
			result = owned.Result{State: owned.Rejected, Message: fault.TextOf(err)}
		}
		if result.State != owned.Rejected {
			delete(obsolete, name)
		}
		report.Results = append(report.Results, result)
	}
	for name := range obsolete {
		_, err := api.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: record.KindBinding.Name(), Tenant: c.Tenant, Name: name})
		if !fault.Is(err, fault.NotFound) {
			report.Leftover = cmp.Or(report.Leftover, err)
		}
	}
	return report, nil
}
