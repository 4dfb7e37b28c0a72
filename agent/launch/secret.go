package launch

import (
	"context"
	"strings"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

const secretForm = "NAME=SECRET#FIELD"

// addSecret parses a value of --secret.
func (m *Mapping) addSecret(text string) error {
	name, reference, found := strings.Cut(text, "=")
	if !found { // the text is not repeated, because it may be a value
		return fault.Field("--secret", "must be given as %s, such as DB_PASSWORD=db/main#password", secretForm)
	}
	v := variable{name: name, secret: true}
	v.entry, v.field = secretspec.SplitReference(reference)
	return m.add("--secret", secretForm, v)
}

// readSecret sets the variable to a field of a secret. A reading returns the same version for all
// variables of a secret.
func (v variable) readSecret(ctx context.Context, reading *data.Reading, values map[string]string) error {
	value, err := reading.Get(ctx, data.Key{Kind: data.Secret, Name: v.entry})
	if err != nil {
		return v.blame(err)
	}
	fields, _ := value.(data.Fields) // the type of every secret
	if v.field == "" {
		if len(fields) != 1 {
			return fault.New(fault.Invalid, "%s: secret %q has %s", v.name, v.entry, fields.Describe()).
				WithHint("select one with --secret %s=%s#FIELD", v.name, v.entry)
		}
		for only := range fields {
			v.field = only
		}
	}
	text, err := fields.Get(v.entry, v.field)
	if err != nil {
		return v.blame(err)
	}
	return v.store(values, text)
}

// blame adds the name of the variable to an error.
func (v variable) blame(err error) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	named := *e
	named.Message, named.Field = v.name+": "+strings.TrimPrefix(e.Field+": ", ": ")+e.Message, ""
	return &named
}
