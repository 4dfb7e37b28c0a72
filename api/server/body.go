package server

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/messagejson"
	"supercluster/api/refusal"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
)

// jsonText is how messages are read and written over HTTP.
type jsonText struct{ *runtime.JSONPb }

// Marshal encodes a response.
func (t jsonText) Marshal(v any) ([]byte, error) {
	if m, ok := v.(proto.Message); ok {
		return messagejson.Append(make([]byte, 0, 1024), m)
	}
	return t.JSONPb.Marshal(v)
}

// NewDecoder reads one message from the body of a request.
func (t jsonText) NewDecoder(r io.Reader) runtime.Decoder {
	return runtime.DecoderFunc(func(v any) error {
		data, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		return t.decode(data, v)
	})
}

func (t jsonText) decode(data []byte, v any) error {
	data = textfile.Decode(data)
	if m, ok := v.(proto.Message); ok && (messagejson.Decode(data, m) || t.UnmarshalOptions.Unmarshal(data, m) == nil) {
		return nil // the gateway's decoder parses the text twice, so that it can ignore what follows the message
	}
	err := t.Unmarshal(data, v)
	if err == nil {
		return nil
	}
	_, secret := v.(*pb.PutSecretRequest)
	// What follows the first value has never counted.
	lenient := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	first, syntaxErr := lenient.ReadValue()
	if syntaxErr != nil {
		return notJSON(data, syntaxErr, secret)
	}
	if m, ok := v.(proto.Message); ok {
		if e := refusal.Field(m, first); e != nil && (!secret || !strings.HasPrefix(e.Field, "value")) {
			return decodeError{e}
		}
	}
	if secret { // the usual errors quote the text that they reject
		return decodeError{fault.Field("value", `must be an object such as {"fields": {"NAME": "TEXT"}, "binary_fields": {"NAME": "BASE64"}}`).
			WithHint("each field must be a string, and have a name of its own")}
	}
	return err
}

// notJSON says where a text ends to be JSON. It quotes no part of a text that contains a secret.
func notJSON(data []byte, err error, secret bool) error {
	switch {
	case errors.Is(err, io.EOF):
		return err // an empty body is an empty message
	case errors.Is(err, io.ErrUnexpectedEOF):
		return decodeError{fault.New(fault.Invalid, "the request body is not valid JSON: unexpected end of input")}
	}
	line, column, message := syntax.JSONFailure(data, err)
	if secret {
		return decodeError{fault.New(fault.Invalid, "the request body is not valid JSON: line %d, column %d", line, column)}
	}
	flaw := syntax.Explain(syntax.LanguageJSON, data, line, column, message)
	e := fault.New(fault.Invalid, "the request body is not valid JSON: line %d, column %d: %s", line, column, flaw.Text)
	return decodeError{e.WithHint("%s", flaw.Hint)}
}

// decodeError carries a fault through the gateway, which keeps only the text of a decoder's error.
type decodeError struct{ fault *fault.Error }

const decodeErrorPrefix = "told: "

func (t decodeError) Error() string {
	text, err := json.Marshal(status.NewBody(t.fault, ""))
	if err != nil {
		return t.fault.Text()
	}
	return decodeErrorPrefix + string(text)
}

// parseDecodeError recovers the fault from the text of a decodeError.
func parseDecodeError(text string) (*fault.Error, bool) {
	var body status.Body
	text, ok := strings.CutPrefix(text, decodeErrorPrefix)
	if !ok || json.Unmarshal([]byte(text), &body) != nil {
		return nil, false
	}
	return body.Fault(), true
}
