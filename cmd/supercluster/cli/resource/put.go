package resource

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// scopeOf returns the tenant and namespace of the flags.
func scopeOf(c *cli.Client) document.Scope {
	return document.Scope{Tenant: c.Tenant, Namespace: c.Namespace}
}

// putDocument writes a message with the RPC for its kind and returns the response.
func putDocument(ctx context.Context, c *cli.Client, d registry.Document, m proto.Message, o *pb.WriteOptions) (proto.Message, error) {
	in, out, err := callOf(d.Method())
	if err != nil {
		return nil, err
	}
	fill(in, m.ProtoReflect())
	fill(in, o.ProtoReflect())
	if r, ok := in.Interface().(*pb.PutResourceRequest); ok {
		r.AtOnce = c.AtOnce
	}
	return out.Interface(), c.Writes.Invoke(ctx, "/"+apiPackage+d.Method(), in.Interface(), out.Interface())
}

// fill sets the field of a message that is of the type of a part.
func fill(m, part protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() == part.Descriptor() {
			m.Set(f, protoreflect.ValueOfMessage(part))
			return
		}
	}
	if f := fields.ByName("resource"); f != nil {
		fill(m.Mutable(f).Message(), part)
	}
}

const apiPackage = "supercluster.v1."

// callOf gives an empty request and an empty answer of a method.
func callOf(method string) (in, out protoreflect.Message, err error) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(apiPackage + strings.Replace(method, "/", ".", 1)))
	call, ok := found.(protoreflect.MethodDescriptor)
	if err != nil || !ok {
		return nil, nil, fault.New(fault.Internal, "there is no method %s", method)
	}
	request, err := protoregistry.GlobalTypes.FindMessageByName(call.Input().FullName())
	if err != nil {
		return nil, nil, err
	}
	answer, err := protoregistry.GlobalTypes.FindMessageByName(call.Output().FullName())
	if err != nil {
		return nil, nil, err
	}
	return request.New(), answer.New(), nil
}
