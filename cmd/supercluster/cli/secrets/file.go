package secrets

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
	"supercluster/registry/secretspec"
)

// maxFieldFile fits the largest secret with every byte escaped as \u00XX.
const maxFieldFile = 8 << 20

// fieldFile collects the fields of a file. Its errors and warnings have a line number, and never any
// text of the file.
type fieldFile struct {
	value *pb.SecretValue
	// lines has the line of each field.
	lines    map[string]int
	warnings []string
}

// readFieldFile reads the fields of --from-file. Errors omit the path, which may be a misplaced value.
func readFieldFile(a *cli.App, path string) (*pb.SecretValue, error) {
	data, err := readLimited(a, path)
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fault.Field("--from-file", "cannot read the file: %v", withPath.Err)
	}
	if err != nil {
		return nil, err
	}
	if len(data) > maxFieldFile {
		return nil, fault.Field("--from-file", "the file is larger than %s", fault.Size(maxFieldFile))
	}
	f, err := parseFieldFile(path, data)
	if err != nil {
		return nil, fault.Field("--from-file", "%v", err)
	}
	for _, warning := range f.warnings {
		a.Remark("warning: --from-file: %s", warning)
	}
	return f.value, secretspec.CheckValue(f.value)
}

func readLimited(a *cli.App, path string) ([]byte, error) {
	if path == "-" {
		if err := a.ClaimInput(); err != nil {
			return nil, err
		}
		return io.ReadAll(io.LimitReader(a.In, maxFieldFile+1))
	}
	path, err := config.Path(path)
	if err != nil {
		return nil, fault.Field("--from-file", "cannot expand ~")
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxFieldFile+1))
}

// documentStart matches a text whose first line, after any comments, begins JSON or YAML.
var documentStart = lazy.Regexp(`^(\s*#[^\r\n]*[\r\n])*\s*([{\["'%]|---|[^\s=#][^\r\n=]*:(\s|$))`)

// parseFieldFile selects the format by the extension of the file, or else by its first line.
func parseFieldFile(path string, data []byte) (*fieldFile, error) {
	text, err := syntax.Text(data)
	if err != nil {
		return nil, err
	}
	f := &fieldFile{value: &pb.SecretValue{}, lines: map[string]int{}}
	switch ext := strings.ToLower(filepath.Ext(path)); {
	case ext == ".json", ext == ".yaml", ext == ".yml", ext != ".env" && documentStart().Match(text):
		err = f.parseDocument(text)
	default:
		err = f.parseEnv(string(text))
	}
	if err == nil && len(f.lines) == 0 {
		err = errors.New("the file has no fields")
	}
	return f, err
}

func lineError(line int, text string) error { return &syntax.Error{Line: line, Text: text} }

func (f *fieldFile) warn(line int, text string) {
	f.warnings = append(f.warnings, fmt.Sprintf("line %d: %s", line, text))
}

func (f *fieldFile) add(line int, name, value string) error {
	switch {
	case !validName(name):
		return lineError(line, "the field name is empty, too long or not plain text")
	case f.lines[name] != 0:
		return lineError(line, fmt.Sprintf("the field is already set on line %d", f.lines[name]))
	case len(f.lines) == secretspec.MaxFields:
		return lineError(line, fmt.Sprintf("a secret can have at most %d fields", secretspec.MaxFields))
	}
	f.lines[name] = line
	secretspec.SetField(f.value, name, []byte(value))
	return nil
}

// parseDocument reads a JSON object or a YAML map.
func (f *fieldFile) parseDocument(text []byte) error {
	documents, err := syntax.Limited(text)
	if err != nil { // its message may quote the file
		if flaw := syntax.Flaw(text); flaw != nil {
			return flaw
		}
		line := 1
		if wrong, ok := errors.AsType[*syntax.Error](err); ok {
			line = wrong.Line
		}
		return lineError(line, "a key is repeated or is not a string, or nesting or aliases exceed their limits")
	}
	for _, d := range documents {
		if len(d.Content) == 0 || d.Content[0].ShortTag() == "!!null" {
			continue
		}
		root := d.Content[0]
		if root.Kind != yaml.MappingNode || len(f.lines) > 0 {
			return lineError(root.Line, "the file must have one map of field names and values")
		}
		for i := 0; i+1 < len(root.Content); i += 2 {
			key, n := root.Content[i], root.Content[i+1]
			// YAML reads {a:b} and {a=b} as a name without a value.
			if root.Style&yaml.FlowStyle != 0 && isOmitted(n) {
				return lineError(key.Line, "a field has no value: put a colon and a space after its name")
			}
			if err := f.addNode(key, n); err != nil {
				return err
			}
		}
		f.warnOfSyntax(root, text)
	}
	return nil
}

// emptyTag matches a line whose value starts with the tag "!", which leaves no trace in its node.
var emptyTag = lazy.Regexp(`^[^:#]*:\s+!\s`)

// warnOfSyntax warns of the unquoted values of which YAML has probably taken a part for syntax.
func (f *fieldFile) warnOfSyntax(root *yaml.Node, text []byte) {
	uses := map[*yaml.Node]int{} // aliases have been replaced with the nodes that they refer to
	var count func(*yaml.Node)
	count = func(n *yaml.Node) {
		if uses[n]++; uses[n] == 1 {
			for _, c := range n.Content {
				count(c)
			}
		}
	}
	count(root)
	lines := strings.Split(string(text), "\n")
	for i := 1; i < len(root.Content); i += 2 {
		n := root.Content[i]
		isFlow := n.Style&yaml.FlowStyle != 0 && root.Style&yaml.FlowStyle == 0
		switch {
		case isOmitted(n): // addNode has warned
		case n.Kind == yaml.ScalarNode && n.Anchor != "" && uses[n] == 1:
			f.warn(n.Line, "the first word is a YAML anchor, and is not stored; quote a value that starts with &")
		case root.Style&yaml.FlowStyle == 0 && n.Line > 0 && n.Line <= len(lines) && emptyTag().MatchString(lines[n.Line-1]):
			f.warn(n.Line, "the first character is a YAML tag, and is not stored; quote a value that starts with !")
		case isFlow && (slices.ContainsFunc(n.Content, isOmitted) || len(n.Content) == 1 && isUnquoted(n.Content[0])):
			f.warn(n.Line, "the value is a YAML map or list, and is stored as JSON; quote a text that starts with { or [")
		case isUnquoted(n) && len(n.LineComment) > 1 && n.LineComment[1] != ' ':
			f.warn(n.Line, "the end of the line is a comment, and is not stored; quote a value that contains #")
		}
	}
}

func isUnquoted(n *yaml.Node) bool { return n.Style == 0 && n.ShortTag() == "!!str" }

func isOmitted(n *yaml.Node) bool { return n.Value == "" && n.ShortTag() == "!!null" }

// addNode adds a field. A value other than a string is stored as JSON, as the Vault API does.
func (f *fieldFile) addNode(key, n *yaml.Node) error {
	if isOmitted(n) {
		f.warn(key.Line, "the value is empty; quote a value that starts with # or &")
		return f.add(key.Line, key.Value, "")
	}
	if n.ShortTag() == "!!binary" {
		data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(n.Value), ""))
		if err != nil {
			return lineError(n.Line, "the value is not valid Base64")
		}
		return f.add(key.Line, key.Value, string(data))
	}
	value, err := jsonValue(n)
	if err != nil {
		return err
	}
	if text, ok := value.(string); ok {
		return f.add(key.Line, key.Value, text)
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(value) != nil {
		return lineError(n.Line, "the value cannot be stored as JSON")
	}
	err = f.add(key.Line, key.Value, strings.TrimSuffix(text.String(), "\n"))
	f.value.JsonFields = append(f.value.JsonFields, key.Value)
	return err
}

// jsonValue converts a node without changing how a scalar is spelled: 007 and 0x1F stay strings.
func jsonValue(n *yaml.Node) (any, error) {
	items := make([]any, len(n.Content))
	for i, c := range n.Content {
		var err error
		if items[i], err = jsonValue(c); err != nil {
			return nil, err
		}
	}
	switch n.ShortTag() {
	case "!!seq":
		return items, nil
	case "!!map":
		members := map[string]any{}
		for i := 0; i+1 < len(items); i += 2 {
			members[n.Content[i].Value] = items[i+1]
		}
		return members, nil
	case "!!null":
		return json.RawMessage("null"), nil
	case "!!int", "!!float", "!!bool":
		if json.Valid([]byte(n.Value)) {
			return json.RawMessage(n.Value), nil
		}
		return n.Value, nil
	case "!!str", "!!timestamp":
		return n.Value, nil
	}
	return nil, lineError(n.Line, "the YAML tag is not supported: quote a value that starts with !")
}
