package registry

import (
	"iter"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/region/record"
	"supercluster/registry/flagspec"
)

// FlagView is a feature flag as the view shows it. It is compiled once for each version.
type FlagView struct {
	RecordView[*pb.Flag]
	// Compiled is nil if this version cannot evaluate the flag, which a region with a later release
	// wrote. Err has the reason.
	Compiled *flags.Flag
	Err      error
}

func (f *FlagView) in(key NamespaceKey) policyView {
	c := *f
	c.RecordView = *f.RecordView.in(key).(*RecordView[*pb.Flag])
	return &c
}

// Flag finds a feature flag.
func (v *View) Flag(in NamespaceKey, name string) (*FlagView, bool) {
	return findPolicy[*FlagView](v, record.KindFlag, in.Tenant, in.Namespace, name)
}

// Flags lists the feature flags of a namespace whose names start with prefix, by name.
func (v *View) Flags(in NamespaceKey, prefix string) iter.Seq[*FlagView] {
	return func(yield func(*FlagView) bool) {
		for f := range policies[*FlagView](v, record.KindFlag, in.Tenant, in.Namespace) {
			if strings.HasPrefix(f.Message.GetName(), prefix) && !yield(f) {
				return
			}
		}
	}
}

func flagKind() Kind {
	return placedKind[*pb.Flag]{
		kind: record.KindFlag, event: pb.Kind_KIND_FLAG, words: Words{"flag", "flag", "flags", nil},
		name: flagspec.Name, normal: flagspec.Check,
		view: func(r *RecordView[*pb.Flag], _ NamespaceKey) policyView {
			compiled, err := flags.Compile(r.Message)
			return &FlagView{*r, compiled, err}
		},
	}.row()
}
