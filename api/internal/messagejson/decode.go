package messagejson

import (
	"bytes"
	"encoding/base64"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// maxDepth is the nesting of objects and arrays beyond which a text is left to protojson.
const maxDepth = 32

// Decode replaces the content of a message with that of a text, as protojson would. It returns false for every text
// that protojson rejects, and for less common ones, such as those with escapes, null, negative numbers or a oneof.
// The caller must then decode the text with protojson.
func Decode(text []byte, m proto.Message) bool {
	proto.Reset(m)
	v, s := reflect.ValueOf(m), scanner{rest: text}
	decode := messageDecoder(v.Type())
	return decode != nil && decode(&s, v) && len(bytes.TrimLeft(s.rest, " \t\r\n")) == 0
}

// decoder reads a value into a Go value of a generated message.
type decoder func(s *scanner, v reflect.Value) bool

// decoders has the decoder of each Go type of a message, which is nil if the type is not supported.
var decoders sync.Map

func messageDecoder(t reflect.Type) decoder {
	d, ok := decoders.Load(t)
	if !ok {
		d, _ = decoders.LoadOrStore(t, compileDecoder(t))
	}
	return d.(decoder)
}

func compileDecoder(t reflect.Type) decoder {
	if t == reflect.TypeFor[*durationpb.Duration]() {
		return func(s *scanner, v reflect.Value) bool {
			from := s.rest
			_, ok := s.text()
			return ok && protojson.Unmarshal(from[:len(from)-len(s.rest)], v.Interface().(proto.Message)) == nil
		}
	}
	if !isNative(t) {
		return nil
	}
	type target struct {
		index  int
		decode decoder
	}
	targets := map[string]target{}
	declared := reflect.Zero(t).Interface().(proto.Message).ProtoReflect().Descriptor().Fields()
	for member := range t.Elem().Fields() {
		_, name, _ := strings.Cut(member.Tag.Get("protobuf"), ",name=")
		name, _, _ = strings.Cut(name, ",")
		if d := declared.ByName(protoreflect.Name(name)); d != nil && member.Index[0] < 64 {
			f := target{member.Index[0], fieldDecoder(d, member.Type)}
			targets[name], targets[d.JSONName()] = f, f
		}
	}
	return func(s *scanner, v reflect.Value) bool {
		var seen uint64
		return s.object(func(name []byte) bool {
			f := targets[string(name)]
			first := seen&(1<<f.index) == 0
			seen |= 1 << f.index
			return first && f.decode != nil && f.decode(s, v.Elem().Field(f.index))
		})
	}
}

// fieldDecoder returns nil for a field that is not supported.
func fieldDecoder(d protoreflect.FieldDescriptor, t reflect.Type) decoder {
	switch {
	case t == reflect.TypeFor[map[string]string]():
		return decodeStrings
	case d.IsMap() || d.HasPresence() && d.Message() == nil:
		return nil
	case !d.IsList():
		return valueDecoder(d, t)
	}
	item := valueDecoder(d, t.Elem())
	return func(s *scanner, v reflect.Value) bool {
		return item != nil && s.sequence('[', ']', func() bool {
			n := v.Len()
			v.Grow(1)
			v.SetLen(n + 1)
			return item(s, v.Index(n))
		})
	}
}

func valueDecoder(d protoreflect.FieldDescriptor, t reflect.Type) decoder {
	if d.Message() != nil {
		nested := sync.OnceValue(func() decoder { return messageDecoder(t) }) // a message may contain itself
		return func(s *scanner, v reflect.Value) bool {
			v.Set(reflect.New(t.Elem()))
			return nested() != nil && nested()(s, v)
		}
	}
	if enum := d.Enum(); enum != nil {
		return func(s *scanner, v reflect.Value) bool {
			name, _ := s.text()
			known := enum.Values().ByName(protoreflect.Name(name))
			if known != nil {
				v.SetInt(int64(known.Number()))
			}
			return known != nil
		}
	}
	return scalarDecoders[d.Kind()]
}

var scalarDecoders = map[protoreflect.Kind]decoder{
	protoreflect.StringKind: func(s *scanner, v reflect.Value) bool {
		text, ok := s.text()
		v.SetString(string(text))
		return ok
	},
	protoreflect.BytesKind: func(s *scanner, v reflect.Value) bool {
		text, ok := s.text()
		value, err := base64.StdEncoding.AppendDecode(nil, text)
		v.SetBytes(value)
		return ok && err == nil && len(value) > 0 // protojson makes empty bytes nil in a field, but not in a list
	},
	protoreflect.BoolKind: func(s *scanner, v reflect.Value) bool {
		word := s.word()
		v.SetBool(string(word) == "true")
		return v.Bool() || string(word) == "false"
	},
	protoreflect.Uint32Kind: decodeUnsigned,
	protoreflect.Uint64Kind: decodeUnsigned,
}

func decodeUnsigned(s *scanner, v reflect.Value) bool {
	digits := s.word()
	if len(digits) == 0 {
		digits, _ = s.text()
	}
	n, err := strconv.ParseUint(string(digits), 10, v.Type().Bits())
	v.SetUint(n)
	return err == nil && (digits[0] != '0' || len(digits) == 1)
}

func decodeStrings(s *scanner, v reflect.Value) bool {
	m := map[string]string{}
	v.Set(reflect.ValueOf(m))
	return s.object(func(key []byte) bool {
		value, ok := s.text()
		before := len(m)
		m[string(key)] = string(value)
		return ok && len(m) > before
	})
}

// scanner reads JSON. Each method skips the white space before its token.
type scanner struct {
	rest  []byte
	depth int
}

func (s *scanner) skipSpace() {
	for len(s.rest) > 0 && (s.rest[0] == ' ' || s.rest[0] == '\n' || s.rest[0] == '\t' || s.rest[0] == '\r') {
		s.rest = s.rest[1:]
	}
}

// take reads a character if it is the next one.
func (s *scanner) take(c byte) bool {
	if s.skipSpace(); len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// text reads a string without escapes.
func (s *scanner) text() ([]byte, bool) {
	if !s.take('"') {
		return nil, false
	}
	for i, c := range s.rest {
		if c == '"' && utf8.Valid(s.rest[:i]) {
			text := s.rest[:i]
			s.rest = s.rest[i+1:]
			return text, true
		}
		if c < ' ' || c == '\\' || c == '"' {
			break
		}
	}
	return nil, false
}

// word reads digits and lowercase letters.
func (s *scanner) word() (word []byte) {
	s.skipSpace()
	n := 0
	for n < len(s.rest) && ('0' <= s.rest[n] && s.rest[n] <= '9' || 'a' <= s.rest[n] && s.rest[n] <= 'z') {
		n++
	}
	word, s.rest = s.rest[:n], s.rest[n:]
	return word
}

// sequence reads the elements between two brackets.
func (s *scanner) sequence(opening, closing byte, element func() bool) bool {
	if s.depth++; s.depth > maxDepth || !s.take(opening) {
		return false
	}
	for first := true; !s.take(closing); first = false {
		if !first && !s.take(',') || !element() {
			return false
		}
	}
	s.depth--
	return true
}

// object calls value to read the value of each member.
func (s *scanner) object(value func(name []byte) bool) bool {
	return s.sequence('{', '}', func() bool {
		name, ok := s.text()
		return ok && s.take(':') && value(name)
	})
}
