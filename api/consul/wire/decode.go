package wire

import (
	"bytes"
	"encoding/json"
)

// Decode reads a request body into v. Field names can have any letter case, and unknown fields are
// an error.
func Decode(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(v)
}
