package resource

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// editAttempts limits how often an edit starts again because another write came first.
const editAttempts = 20

// Edit is the write of a command whose flags describe a part of a resource.
type Edit struct {
	Kind record.Kind
	// Given has the place and the name of the resource, and the values of the flags. It is written if the resource does not exist.
	Given proto.Message
	// Change edits a stored resource.
	Change func(stored proto.Message) error
	// Expect is the revision that the resource must have, or 0.
	Expect  uint64
	Message string
}

// Write reads the resource from its home, and writes the result of the edit unless the resource has changed since.
func (e Edit) Write(ctx context.Context, c *cli.Client) (*pb.PutResourceResponse, error) {
	options, err := c.WriteOptions(ctx, e.Message)
	if err != nil {
		return nil, err
	}
	var last *pb.PutResourceRequest
	var failure error
	for range editAttempts {
		req, unread, err := e.request(ctx, c)
		if err != nil {
			return nil, err
		}
		if last != nil && last.GetExpectRevision() == req.GetExpectRevision() { // no other write has caused the failure
			break
		}
		req.Options = options
		resp, err := c.Resources.PutResource(ctx, req)
		if cli.IsReusedID(err) {
			return c.Resources.PutResource(ctx, &pb.PutResourceRequest{
				Resource: registry.ResourceOf(e.Kind, e.Given), CreateOnly: true, Options: options,
			})
		}
		if unread != nil && fault.Is(err, fault.Exists) {
			return nil, addHint(unread, "the resource exists, and the command must read it to keep its other fields; `apply` replaces it")
		}
		if !fault.Is(err, fault.Conflict) && !fault.Is(err, fault.Exists) {
			return resp, err
		}
		last, failure = req, err
	}
	return nil, failure
}

// request builds one attempt. unread is the denial for a caller who may not read the resource, and so can only create it.
func (e Edit) request(ctx context.Context, c *cli.Client) (req *pb.PutResourceRequest, unread, err error) {
	ref := registry.ItemOf(e.Kind, e.Given).Ref
	got, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: e.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name,
		Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME, Forward: true},
	})
	req = &pb.PutResourceRequest{Resource: registry.ResourceOf(e.Kind, e.Given), ExpectRevision: e.Expect, CreateOnly: e.Expect == 0}
	switch {
	case fault.Is(err, fault.NotFound):
		return req, nil, e.Change(proto.Clone(e.Given)) // this validates the flags
	case fault.Is(err, fault.Denied) && e.Expect == 0:
		return req, err, nil
	case err != nil:
		return nil, nil, err
	}
	_, stored, _, revision := Unwrap(got.GetResource())
	m := stored.ProtoReflect()
	m.Clear(m.Descriptor().Fields().ByName("meta"))
	m.Clear(m.Descriptor().Fields().ByName(registry.SourceField(m.Descriptor())))
	if err := e.Change(stored); err != nil {
		return nil, nil, err
	}
	req.Resource, req.CreateOnly = registry.ResourceOf(e.Kind, stored), false
	if e.Expect == 0 {
		req.ExpectRevision = revision
	}
	if registry.ItemOf(e.Kind, stored).Ref != ref {
		return nil, nil, fault.Field("--remove", "cannot remove the tenant, the namespace or the name")
	}
	return req, nil, nil
}
