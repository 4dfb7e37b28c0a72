package document

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
)

// Locate sets the line and column of an error about the value of a config entry. It leaves other
// errors unchanged. Both arguments can be nil.
func Locate(e *pb.DocumentError, entry *pb.Config) {
	if entry == nil || !strings.HasSuffix(e.GetField(), "config.value") {
		return
	}
	cause := status.FromDocument(e)
	if cause.Reason == fault.MalformedValue {
		e.Line, e.Column = number(cause.Details["line"]), number(cause.Details["column"])
		return
	}
	if cause.Reason != fault.SchemaViolation {
		return
	}
	// Only a value that has passed the limits of its format is checked against a schema.
	pointer, value := cause.Details["pointer"]+"/"+cause.Details["property"], textfile.Decode(entry.GetValue())
	if entry.GetFormat() == pb.Format_FORMAT_TOML {
		e.Line = uint32(lineInTOML(value, pointer))
	} else if entry.GetFormat() == pb.Format_FORMAT_JSON || entry.GetFormat() == pb.Format_FORMAT_YAML {
		if nodes, err := syntax.Limited(value); err == nil && len(nodes) == 1 && len(nodes[0].Content) == 1 {
			e.Line = uint32(lineInTree(nodes[0].Content[0], pointer, nodes[0].Content[0].Line))
		}
	}
}

// number returns 0 for the empty string.
func number(digits string) uint32 {
	n, _ := strconv.ParseUint(digits, 10, 32)
	return uint32(n)
}

var escapePointer = strings.NewReplacer("~", "~0", "/", "~1")

// below removes a key from the start of a JSON pointer, in which the key may or may not be escaped.
func below(pointer, key string) (string, bool) {
	for _, step := range []string{key, escapePointer.Replace(key)} {
		if rest, ok := strings.CutPrefix(pointer, "/"+step); ok && (rest == "" || rest[0] == '/') {
			return rest, true
		}
	}
	return pointer, false
}

// lineInTree returns the line of the deepest node that a pointer leads to. line is that of n.
func lineInTree(n *yaml.Node, pointer string, line int) int {
	for i, c := range n.Content {
		key, at := strconv.Itoa(i), c.Line
		if n.Kind == yaml.MappingNode {
			if i%2 == 0 {
				continue
			}
			key, at = n.Content[i-1].Value, n.Content[i-1].Line
		}
		if rest, ok := below(pointer, key); ok {
			return lineInTree(c, rest, at)
		}
	}
	return line
}

// lineInTOML returns the line of the header or key that matches the longest part of a pointer.
func lineInTOML(text []byte, pointer string) int {
	var (
		p             unstable.Parser
		offset        uint32
		shortest      = len(pointer)
		table, inside = pointer, true    // the rest of the pointer below the current table
		arrays        = map[string]int{} // the length of each array of tables, by the rest below it
	)
	for p.Reset(text); p.NextExpression(); {
		e := p.Expression()
		rest, ok := table, inside
		if e.Kind != unstable.KeyValue {
			rest, ok = pointer, true
		}
		var at uint32
		for keys := e.Key(); ok && keys.Next(); {
			at = keys.Node().Raw.Offset
			if rest, ok = below(rest, string(keys.Node().Data)); ok && e.Kind == unstable.ArrayTable && keys.IsLast() {
				arrays[rest]++
			}
			if n := arrays[rest]; ok && n > 0 {
				rest, ok = below(rest, strconv.Itoa(n-1))
			}
			if len(rest) < shortest {
				shortest, offset = len(rest), at
			}
		}
		if e.Kind != unstable.KeyValue {
			table, inside = rest, ok
		}
	}
	return 1 + bytes.Count(text[:offset], []byte("\n"))
}
