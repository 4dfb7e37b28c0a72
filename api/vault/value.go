package vault

import (
	"bytes"
	"encoding/json"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// valueOf converts the data of a write. A value other than a string is stored as its JSON text, so a
// number keeps all its digits.
func valueOf(data params) (*pb.SecretValue, error) {
	value := &pb.SecretValue{Fields: make(map[string]string, len(data))}
	for name, raw := range data {
		if raw[0] != '"' {
			var compact bytes.Buffer
			_ = json.Compact(&compact, raw) // the body has been parsed
			value.Fields[name], value.JsonFields = compact.String(), append(value.JsonFields, name)
			continue
		}
		text := scalar(raw)
		if replaced(raw, text) {
			return nil, fault.Field("data", "a string contains an unpaired UTF-16 surrogate, which is not text").WithHint("encode binary values as base64")
		}
		value.Fields[name] = text
	}
	return value, nil
}

// replaced reports whether decoding a string has replaced an invalid escape with U+FFFD.
func replaced(raw json.RawMessage, text string) bool {
	const replacement = "\uFFFD"
	found := strings.Count(text, replacement)
	if found == 0 {
		return false
	}
	source := strings.ToLower(strings.ReplaceAll(string(raw), `\\`, " "))
	return found > strings.Count(source, replacement)+strings.Count(source, `\ufffd`)
}

// dataOf converts a stored value. A binary field becomes a base64 string.
func dataOf(value *pb.SecretValue) object {
	data := make(object, len(value.GetFields())+len(value.GetBinaryFields()))
	for name, text := range value.GetFields() {
		data[name] = text
	}
	for _, name := range value.GetJsonFields() {
		data[name] = json.RawMessage(value.GetFields()[name])
	}
	for name, content := range value.GetBinaryFields() {
		data[name] = content
	}
	return data
}

// subkeysOf returns the structure of a value, with null for every leaf and below a depth. Depth 0 has
// no limit.
func subkeysOf(value *pb.SecretValue, depth int64) object {
	data := dataOf(value)
	for _, name := range value.GetJsonFields() {
		var decoded any
		decoder := json.NewDecoder(strings.NewReader(value.GetFields()[name]))
		decoder.UseNumber()
		_ = decoder.Decode(&decoded) // a write has validated it
		data[name] = decoded
	}
	clearLeaves(data, depth)
	return data
}

func clearLeaves(data object, depth int64) {
	for key, member := range data {
		if nested, ok := member.(object); ok && len(nested) > 0 && depth != 1 {
			clearLeaves(nested, depth-1)
		} else {
			data[key] = nil
		}
	}
}
