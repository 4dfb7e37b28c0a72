package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"supercluster/internal/base/syntax"
)

// Each value repeats the names of its parents. All names together may have nameFactor times the
// size of the body plus nameAllowance bytes.
const (
	nameFactor    = 8
	nameAllowance = 64 << 10
)

var errTooManyValues = errors.New("too many values")

// jsonWalker turns a JSON document into arguments: `{"a": [1]}` becomes json.a.0=1, and json.a=1
// for the length of the array.
type jsonWalker struct {
	tokens *json.Decoder
	into   plugintypes.TransactionVariables
	name   []byte
	// What is left of the limits.
	values, arrays, nameBytes int
}

func parseJSON(body []byte, v plugintypes.TransactionVariables, o plugintypes.BodyProcessorOptions) error {
	body = bytes.TrimPrefix(body, []byte(syntax.Mark))
	w := jsonWalker{
		tokens: json.NewDecoder(bytes.NewReader(body)), into: v, name: []byte("json"),
		values: o.ArgumentLimit, arrays: o.ArgumentLimit, nameBytes: nameFactor*len(body) + nameAllowance,
	}
	w.tokens.UseNumber()
	switch err := w.value(o.RequestBodyRecursionLimit); {
	case errors.Is(err, errTooManyValues):
		set(v.ArgumentsLimitReached(), "1")
		return nil
	case err != nil:
		return err
	case !json.Valid(body):
		return errors.New("invalid JSON")
	}
	v.TX().Add("json_request_body", string(body)) // for @validateSchema
	return nil
}

func (w *jsonWalker) value(depth int) error {
	token, err := w.tokens.Token()
	if err != nil {
		return err
	}
	switch token := token.(type) {
	case json.Delim:
		if depth == 0 {
			return errors.New("the JSON is nested too deeply")
		}
		return w.members(token == '[', depth-1)
	case nil:
		return w.add("", &w.values)
	default:
		return w.add(fmt.Sprint(token), &w.values)
	}
}

// members reads the rest of an object or array.
func (w *jsonWalker) members(array bool, depth int) error {
	parent, count := len(w.name), 0
	for ; w.tokens.More(); count++ {
		var key any = count
		var err error
		if !array {
			if key, err = w.tokens.Token(); err != nil {
				return err
			}
		}
		w.name = fmt.Append(append(w.name, '.'), key)
		if err := w.value(depth); err != nil {
			return err
		}
		w.name = w.name[:parent]
	}
	if _, err := w.tokens.Token(); err != nil || !array || count == 0 {
		return err
	}
	return w.add(strconv.Itoa(count), &w.arrays)
}

func (w *jsonWalker) add(value string, left *int) error {
	*left--
	if w.nameBytes -= len(w.name); *left < 0 || w.nameBytes < 0 {
		return errTooManyValues
	}
	w.into.ArgsPost().Add(string(w.name), value)
	return nil
}

// unescapeJSON decodes a run of valid escapes.
func unescapeJSON(escapes string) (text string) {
	_ = json.Unmarshal([]byte(`"`+escapes+`"`), &text)
	return text
}
