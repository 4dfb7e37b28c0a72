package policy

import (
	"encoding/json"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/consulname"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
)

// ConsulFields is the content of Intention.consul.fields. None of it affects a decision.
type ConsulFields struct {
	// SourceName and DestinationName are set if they differ from the native names.
	SourceName      string            `json:",omitempty"`
	DestinationName string            `json:",omitempty"`
	Meta            map[string]string `json:",omitempty"`
	// Permissions are as they were written. They can span two intentions, so the Consul API compares
	// them with the HTTP rules when it reads them.
	Permissions json.RawMessage `json:",omitempty"`
	// EntryMeta is the Meta of the config entry, and Position the index in its sources.
	EntryMeta            map[string]string `json:",omitempty"`
	Position             int               `json:",omitempty"`
	CreatedAt, UpdatedAt time.Time         `json:",omitzero"`
}

const maxConsulFields = 64 << 10

// IsConsulID reports whether id is a UUID in lower case.
func IsConsulID(id string) bool {
	const form = "00000000-0000-0000-0000-000000000000"
	return len(id) == len(form) && form == strings.Map(func(r rune) rune {
		if strings.ContainsRune("123456789abcdef", r) {
			return '0'
		}
		return r
	}, id)
}

// ConsulFieldsOf decodes the Consul form of an intention, which need not have one.
func ConsulFieldsOf(m *pb.Intention) (f ConsulFields, err error) {
	if text := m.GetConsul().GetFields(); text != "" {
		err = json.Unmarshal([]byte(text), &f)
	}
	return f, err
}

// checkConsul requires the Consul form of an intention to name the services that the intention applies to.
func checkConsul(m *pb.Intention) error {
	const field, hint = "intention.consul.fields", "remove `consul`, or write the intention with the Consul API"
	c := m.GetConsul()
	switch {
	case c == nil:
		return nil
	case c.GetId() != "" && !IsConsulID(c.GetId()):
		return fault.Field("intention.consul.id", "%s is not a UUID in lower case", valid.Quote(c.GetId()))
	case len(c.GetFields()) > maxConsulFields:
		return fault.Field(field, "is %d bytes long, the limit is %d", len(c.GetFields()), maxConsulFields)
	}
	f, err := ConsulFieldsOf(m)
	source, _ := workload.ParseSource("", m.GetSource())
	switch {
	case err != nil:
		return fault.Field(field, "is not valid: %v", err).WithHint(hint)
	case f.SourceName != "" && (source.Gateway || f.SourceName == workload.Any || consulname.Service(f.SourceName) != source.Name.Name):
		return fault.Field(field, "has the SourceName %s, but the source is %s", valid.Quote(f.SourceName), valid.Quote(m.GetSource())).WithHint(hint)
	case f.DestinationName != "" && (f.DestinationName == workload.Any || consulname.Service(f.DestinationName) != m.GetDestination()):
		return fault.Field(field, "has the DestinationName %s, but the destination is %s", valid.Quote(f.DestinationName), valid.Quote(m.GetDestination())).WithHint(hint)
	}
	return noUnknownFields("intention.consul", c)
}
