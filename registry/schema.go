package registry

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
	"supercluster/internal/fault"
	"supercluster/internal/syntax"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// MaxSchema bounds the document of a schema, in bytes.
const MaxSchema = 64 << 10

// maxSteps bounds the work of judging one entry: how many schemas within a schema are held against a value within the entry. Tried, that
// took 0.05 to 0.3 s. A schema that refers to itself twice would double its work with each level of the entry.
const maxSteps = 100_000

// maxChoices bounds the values of an entry times those that a schema lists in its enums: each may be held against each.
const maxChoices = 20_000_000

// normalSchema checks a schema.
func normalSchema(out *pb.Schema) error {
	if err := valid.Text("schema.prefix", out.GetPrefix(), valid.MaxConfigName); err != nil {
		return err
	}
	if n := len(out.GetDocument()); n > MaxSchema {
		return fault.Oversized("schema.document", "a schema", n, MaxSchema)
	}
	if _, err := Digest(pb.Format_FORMAT_YAML, []byte(out.GetDocument())); err != nil { // it bounds aliases
		return fault.Field("schema.document", "is not a valid JSON Schema: %s", err)
	}
	left := math.MaxInt // of the schema itself, which is small
	_, _, err := compileSchema(out, &left)
	return err
}

// schemaAt is what the library calls the document.
const schemaAt = "schema://document/"

// noLoader refuses what a schema names outside itself: the server reads no file and no address for it.
type noLoader struct{}

func (noLoader) Load(url string) (any, error) {
	return nil, errors.New("the schema refers to " + url + ", but a $ref must point inside the document")
}

// steps counts down the work of judging; the library asks it wherever it holds a schema against a value.
type steps struct{ left *int }

type outOfSteps struct{}

func (s steps) Validate(*jsonschema.ValidatorContext, any) { s.take(1) }

func (s steps) take(n int) {
	if *s.left -= n; *s.left < 0 {
		panic(outOfSteps{}) // the library has no other way out; Breaks catches it
	}
}

// compileSchema also counts what the enums of the schema list.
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

// plainly gives an error of the library in one line, the place in the document first. What an entry holds may be secret: it is not repeated,
// but for numbers.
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

// Breaks says how a value breaks a schema; nil: it meets it.
func Breaks(s *pb.Schema, format pb.Format, value []byte) (err error) {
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
		return errors.New(plainly(err))
	}
	return nil
}

var errTooLong = errors.New("validation takes too long")

// count gives how many values there are within a value, and how many of them stand in lists called enum.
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

// meetsSchemas holds an entry against the schemas that are for it. A node that does not show a schema yet does not
// judge by it.
func (v *View) meetsSchemas(field string, in NamespaceKey, name string, format pb.Format, value []byte) error {
	for s := range policies[*RecordView[*pb.Schema]](v, record.KindSchema, in.Tenant, in.Namespace) {
		if !strings.HasPrefix(name, s.Message.GetPrefix()) {
			continue
		}
		if err := Breaks(s.Message, format, value); err != nil {
			return fault.Field(valid.Nested(field, "value"), "%s violates schema %q: %s", valid.Quote(name), s.Message.GetName(), err).
				WithHint("supercluster get schema %s", s.Message.GetName())
		}
	}
	return nil
}

// jsonOf gives a value as JSON has it; a text is a string.
func jsonOf(format pb.Format, value []byte) (any, error) {
	switch orText(format) {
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
