package render

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

const secretFunc = "secret"

// secret returns one field, which is selected by NAME#FIELD or by a second argument, or else an object
// with all fields. All calls of a render read the same version.
func (e *execution) secret(name string, field ...string) (any, error) {
	if len(field) == 0 {
		var selected string
		if name, selected = secretspec.SplitReference(name); selected != "" {
			field = []string{selected}
		}
	}
	if name == "" || len(field) > 1 {
		return nil, errors.New("expected the name of a secret and at most one field")
	}
	fields, err := read[data.Fields](e, data.Key{Kind: data.Secret, Name: name})
	if err != nil {
		return nil, err
	}
	if len(field) == 1 {
		e.mayQuote(name, field[0])
		e.revealed = true
		return fields.Get(name, field[0])
	}
	e.revealed = true
	object := make(map[string]any, len(fields))
	for key, value := range fields {
		object[key] = value
	}
	return object, nil
}

// mayQuote records the arguments that the error of the current call can contain. Once a secret has been
// read, any text that is not in the template may be derived from it. Searching the error for the values
// would miss those that the template has encoded or split.
func (e *execution) mayQuote(arguments ...string) {
	e.conceal = false
	for _, text := range arguments {
		if e.revealed && !strings.Contains(e.text, text) && !strings.Contains(e.text, strconv.Quote(text)) {
			e.conceal = true
		}
	}
}

// concealed replaces the error of a call whose arguments may be derived from a secret.
func concealed(place string, kind fault.Kind) error {
	return fault.New(kind, "%sthe call failed (%s); the details are hidden because its arguments may come from a secret", place, kind)
}

// Masked returns a reader that replaces the value of each field of a secret with a placeholder.
func Masked(r data.Reader) data.Reader { return masked{r} }

type masked struct{ reader data.Reader }

func (m masked) Get(ctx context.Context, key data.Key) (any, error) {
	value, err := m.reader.Get(ctx, key)
	fields, ok := value.(data.Fields)
	if !ok {
		return value, err
	}
	placeholders := make(data.Fields, len(fields))
	for name := range fields {
		placeholders[name] = fmt.Sprintf("<secret %s#%s>", key.Name, name)
	}
	return placeholders, err
}
