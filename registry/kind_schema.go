package registry

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/format"
	"supercluster/registry/valid"
)

// meetsSchemas validates a config entry against the schemas whose prefix matches its name. A node
// does not enforce a schema until the schema is in its view.
func (v *View) meetsSchemas(field string, in NamespaceKey, name string, f pb.Format, value []byte) error {
	for s := range policies[*RecordView[*pb.Schema]](v, record.KindSchema, in.Tenant, in.Namespace) {
		if !strings.HasPrefix(name, s.Message.GetPrefix()) {
			continue
		}
		if err := format.Validate(s.Message, f, value); err != nil {
			return fault.Field(valid.Nested(field, "value"), "%s violates schema %q: %s", valid.Quote(name), s.Message.GetName(), err).
				WithHint("supercluster get schema %s", s.Message.GetName())
		}
	}
	return nil
}
