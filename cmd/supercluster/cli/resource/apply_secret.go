package resource

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// keptSetting is a setting of a secret that only an explicit empty value removes. Such settings are often made with
// flags, so the author of a document may not know of them.
type keptSetting struct{ name, empty string }

// keptSettings lacks `rotation` and `ttl`. They have no empty value, so omitting them is the way to remove them.
var keptSettings = []keptSetting{{"regions", "[]"}, {"max_versions", "0"}, {"require_version", "false"}}

func (s keptSetting) field() protoreflect.FieldDescriptor {
	return (*pb.Secret)(nil).ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(s.name))
}

// omittedSettings returns the keptSettings that the document of a secret does not have.
func omittedSettings(d document.Document, m proto.Message) []keptSetting {
	if _, ok := m.(*pb.Secret); !ok {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(keptSettings), func(s keptSetting) bool { return d.Has(s.field()) })
}

// keepSecretSettings completes the documents of secrets with the stored values of the settings that they omit.
func (r *applyRun) keepSecretSettings(ctx context.Context, all []applied) error {
	for i := range all {
		x := &all[i]
		if len(x.omitted) == 0 {
			continue
		}
		resp, err := r.storedSecret(ctx, x)
		switch {
		case fault.Is(err, fault.NotFound), fault.Is(err, fault.Denied), unknownMethod(err):
			continue // the server warns a caller who cannot read the settings of those that it removes
		case r.dry && (fault.KindOf(err).Retryable() || fault.Is(err, fault.Deadline)):
			return nil // a dry run works without a server
		case err != nil:
			return stopped(err, 0, len(all), *x)
		}
		stored := resp.GetResource().GetSecret().ProtoReflect()
		for _, s := range x.omitted {
			if f := s.field(); stored.Has(f) {
				x.message.ProtoReflect().Set(f, stored.Get(f))
				x.ownWarnings = append(x.ownWarnings,
					fmt.Sprintf("the document omits `%s`, so the stored setting is kept; to remove it, write `%[1]s: %s`", s.name, s.empty))
			}
		}
		x.warnings = slices.Clone(x.ownWarnings)
	}
	return nil
}

func (r *applyRun) storedSecret(ctx context.Context, x *applied) (*pb.GetResourceResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	if ref := x.item().Ref; !r.c.May(ctx, access.VerbGet, ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name) {
		return nil, fault.New(fault.Denied, "you may not get %s", ref)
	}
	return storedResource(ctx, r.c, *x)
}
