package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/registry/valid"
)

// MaxSchema is the maximum size of a schema document, in bytes.
const MaxSchema = 64 << 10

// maxSteps limits the work of validating one entry. A step applies one subschema to one value, and
// this many take 0.05 to 0.3 s. Without a limit, a schema that refers to itself twice would double
// the work at each level of the entry.
const maxSteps = 100_000

// maxChoices limits the number of values in an entry times the number of enum values in a schema,
// because each pair may be compared.
const maxChoices = 20_000_000

// CheckSchema checks the prefix of a schema and that its document is a valid JSON Schema.
func CheckSchema(out *pb.Schema) error {
	if err := valid.Text("schema.prefix", out.GetPrefix(), valid.MaxConfigName); err != nil {
		return err
	}
	if n := len(out.GetDocument()); n > MaxSchema {
		return fault.Oversized("schema.document", "a schema", n, MaxSchema)
	}
	if _, err := Digest(pb.Format_FORMAT_YAML, []byte(out.GetDocument())); err != nil { // limits alias expansion
		return fault.Field("schema.document", "is not a valid JSON Schema: %s", err)
	}
	left := math.MaxInt // the schema itself is small
	_, _, err := compileSchema(out, &left)
	return err
}

// schemaAt is the URL under which the library knows the document.
const schemaAt = "schema://document/"

// noLoader rejects external references, so that a schema cannot make the server read a file or a
// URL.
type noLoader struct{}

func (noLoader) Load(url string) (any, error) {
	return nil, errors.New("the schema refers to " + url + ", but a $ref must point inside the document")
}

// steps is the remaining budget of a validation. The library calls it each time it applies a
// subschema to a value.
type steps struct{ left *int }

type outOfSteps struct{}

func (s steps) Validate(*jsonschema.ValidatorContext, any) { s.take(1) }

func (s steps) take(n int) {
	if *s.left -= n; *s.left < 0 {
		panic(outOfSteps{}) // the only way to abort the library; Validate recovers
	}
}

// compileSchema compiles a schema and counts its enum values.
func compileSchema(s *pb.Schema, left *int) (_ *jsonschema.Schema, choices int, err error) {
	tree, err := jsonOf(pb.Format_FORMAT_YAML, []byte(s.GetDocument()))
	if err == nil {
		c := jsonschema.NewCompiler()
		c.UseLoader(noLoader{})
		c.AssertFormat()
		c.AssertVocabs()
		c.UseRegexpEngine(steps{left}.engine)
		c.RegisterVocabulary(&jsonschema.Vocabulary{
			URL: "steps",
			Compile: func(*jsonschema.CompilerContext, map[string]any) (jsonschema.SchemaExt, error) {
				return steps{left}, nil
			},
		})
		if err = c.AddResource(schemaAt, tree); err == nil {
			var out *jsonschema.Schema
			if out, err = c.Compile(schemaAt); err == nil {
				_, choices = count(tree)
				return out, choices, nil
			}
		}
	}
	return nil, 0, fault.Field("schema.document", "is not a valid JSON Schema: %s", strings.NewReplacer(schemaAt+"#", "", schemaAt, "").Replace(plainly(err)))
}

// plainly formats an error of the library as one line that starts with the location in the
// document. An entry may contain secrets, so its values are omitted, except for numbers.
func plainly(err error) string {
	var wrong *jsonschema.ValidationError
	if !errors.As(err, &wrong) {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	for len(wrong.Causes) > 0 {
		wrong = wrong.Causes[0]
	}
	at := "at '/" + strings.Join(wrong.InstanceLocation, "/") + "': "
	switch k := wrong.ErrorKind.(type) {
	case *kind.Format:
		return at + "is not a valid " + k.Want
	case *kind.RefCycle:
		return at + "the schema has a circular reference"
	case *kind.Pattern:
		return at + "does not match pattern " + strconv.Quote(k.Want)
	}
	lines := strings.Split(wrong.Error(), "\n")
	return strings.TrimPrefix(strings.TrimSpace(lines[len(lines)-1]), "- ")
}

// Validate returns an error that describes how a value violates a schema, or nil if it conforms.
func Validate(s *pb.Schema, format pb.Format, value []byte) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case outOfSteps:
			err = errTooLong
		default:
			panic(p)
		}
	}()
	left := maxSteps
	compiled, choices, err := compileSchema(s, &left)
	if err != nil {
		return err
	}
	tree, err := jsonOf(format, value)
	if err != nil {
		return err
	}
	if values, _ := count(tree); values*choices > maxChoices {
		return errTooLong
	}
	if err := compiled.Validate(tree); err != nil {
		return violation(err)
	}
	return nil
}

// violation converts an error of the library. Its details locate the problem in the value.
func violation(err error) *fault.Error {
	e := fault.New(fault.Invalid, "%s", plainly(err))
	wrong, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return e
	}
	for len(wrong.Causes) > 0 {
		wrong = wrong.Causes[0]
	}
	details := fault.Details{"pointer": ""}
	for _, key := range wrong.InstanceLocation {
		details["pointer"] += "/" + escapePointer(key)
	}
	if extra, ok := wrong.ErrorKind.(*kind.AdditionalProperties); ok && len(extra.Properties) > 0 {
		details["property"] = extra.Properties[0]
	}
	return e.WithReason(fault.SchemaViolation, details)
}

func escapePointer(key string) string {
	return strings.ReplaceAll(strings.ReplaceAll(key, "~", "~0"), "/", "~1")
}

var errTooLong = errors.New("validation takes too long")

// count returns the number of values in a tree, and how many of them are in lists named enum.
func count(tree any) (values, choices int) {
	values = 1
	add := func(v any) {
		n, c := count(v)
		values, choices = values+n, choices+c
	}
	switch t := tree.(type) {
	case map[string]any:
		if list, ok := t["enum"].([]any); ok {
			choices += len(list)
		}
		for _, v := range t {
			add(v)
		}
	case []any:
		for _, v := range t {
			add(v)
		}
	}
	return values, choices
}

// jsonOf converts a value to the JSON data model. Plain text becomes a string.
func jsonOf(format pb.Format, value []byte) (any, error) {
	switch OrText(format) {
	case pb.Format_FORMAT_JSON:
		return jsonschema.UnmarshalJSON(strings.NewReader(string(value)))
	case pb.Format_FORMAT_YAML:
		documents, err := syntax.Documents("document", value)
		if err != nil {
			return nil, err
		}
		if len(documents) != 1 || len(documents[0].Content) != 1 {
			return nil, fmt.Errorf("found %d YAML documents, but schema validation requires exactly one", len(documents))
		}
		return treeOf(documents[0].Content[0])
	case pb.Format_FORMAT_TOML:
		var tree map[string]any
		if err := toml.Unmarshal(value, &tree); err != nil {
			return nil, err
		}
		b, err := json.Marshal(tree)
		if err != nil {
			return nil, err
		}
		return jsonschema.UnmarshalJSON(strings.NewReader(string(b)))
	default:
		return string(value), nil
	}
}

func treeOf(n *yaml.Node) (any, error) {
	switch n.Kind {
	case yaml.SequenceNode:
		list := make([]any, 0, len(n.Content))
		for _, item := range n.Content {
			v, err := treeOf(item)
			if err != nil {
				return nil, err
			}
			list = append(list, v)
		}
		return list, nil
	case yaml.MappingNode:
		tree := make(map[string]any, len(n.Content)/2)
		for pair := range slices.Chunk(n.Content, 2) {
			v, err := treeOf(pair[1])
			if err != nil {
				return nil, err
			}
			tree[pair[0].Value] = v
		}
		return tree, nil
	}
	if tag := n.ShortTag(); !slices.Contains([]string{"!!null", "!!bool", "!!int", "!!float"}, tag) {
		return n.Value, nil
	}
	var v any
	err := n.Decode(&v)
	return v, err
}
