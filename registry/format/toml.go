package format

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"supercluster/internal/base/syntax"
)

// parseTOML reads a TOML document.
func parseTOML(b []byte) (node, error) {
	// CRLF is equivalent to LF. Any other carriage return must remain, so that the parser rejects it.
	if !bytes.Contains(b, []byte("\r\r")) {
		b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	}
	if err := tomlDepth(b); err != nil {
		return node{}, err
	}
	document := newTOMLTable(byHeader)
	current := document
	var p unstable.Parser
	p.Reset(b)
	for p.NextExpression() {
		var err error
		e := p.Expression()
		if e.Kind == unstable.KeyValue {
			err = current.set(e)
		} else {
			current, err = document.header(e)
		}
		if err != nil {
			key := e.Key()
			key.Next()
			line, column := position(b, int(key.Node().Raw.Offset))
			return node{}, explained(syntax.LanguageTOML, b, line, column, err.Error())
		}
	}
	var where *unstable.ParserError
	if err := p.Error(); errors.As(err, &where) {
		line, column := position(b, int(p.Range(where.Highlight).Offset))
		return node{}, explained(syntax.LanguageTOML, b, line, column, where.Message)
	} else if err != nil {
		return node{}, err
	}
	return document.node(), nil
}

func tomlScalar(v any) (string, error) {
	switch v := v.(type) {
	case string:
		return stringText(v), nil
	case bool:
		return strconv.FormatBool(v), nil
	case int64:
		return strconv.FormatInt(v, 10), nil
	case float64:
		return floatText(v), nil
	case time.Time:
		return "time" + stringText(v.UTC().Format(time.RFC3339Nano)), nil
	case toml.LocalDateTime:
		return "localdatetime" + stringText(v.String()), nil
	case toml.LocalDate:
		return "localdate" + stringText(v.String()), nil
	case toml.LocalTime:
		return "localtime" + stringText(v.String()), nil
	default:
		return "", fmt.Errorf("unsupported value type %T", v)
	}
}

// tomlDepth limits the nesting of brackets and dotted keys before the parser, which recurses over
// both, sees the input. It need not be exact for malformed input, which the parser rejects.
func tomlDepth(b []byte) error {
	depth, parts := 0, 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '#':
			i = skipTo(b, i, '\n') - 1
		case '"', '\'':
			i = skipString(b, i) - 1
		case '[', '{':
			depth, parts = depth+1, 0
		case ']', '}':
			depth, parts = max(depth-1, 0), 0
		case '=', ',', '\n':
			parts = 0
		case '.':
			parts++
		}
		if depth > maxDepth || parts > maxDepth {
			line, column := position(b, i)
			return at(line, column, "nested more than %d levels deep", maxDepth)
		}
	}
	return nil
}

// skipTo returns the offset of the next c, or len(b).
func skipTo(b []byte, from int, c byte) int {
	if n := bytes.IndexByte(b[from:], c); n >= 0 {
		return from + n
	}
	return len(b)
}

// skipString returns the offset after the string that starts at from.
func skipString(b []byte, from int) int {
	quote := b[from]
	long := bytes.HasPrefix(b[from:], []byte{quote, quote, quote})
	i := from + 1
	if long {
		i = from + 3
	}
	for ; i < len(b); i++ {
		switch {
		case b[i] == '\\' && quote == '"':
			i++
		case b[i] == '\n' && !long:
			return i
		case b[i] != quote:
		case !long:
			return i + 1
		case bytes.HasPrefix(b[i:], []byte{quote, quote, quote}):
			i += 3
			for n := 0; n < 2 && i < len(b) && b[i] == quote; n++ { // up to two quotes may end the text itself
				i++
			}
			return i
		}
	}
	return len(b)
}
