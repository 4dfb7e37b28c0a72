package sso

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	josejson "github.com/go-jose/go-jose/v4/json"
)

// claims is the payload of a JWT. Numbers keep their exact text.
type claims map[string]any

// parseClaims returns nil unless the payload is a JSON object without duplicate keys.
func parseClaims(payload []byte) (c claims) {
	decoder := josejson.NewDecoder(bytes.NewReader(payload))
	decoder.SetNumberType(josejson.UnmarshalJSONNumber)
	if decoder.Decode(&c) != nil {
		return nil
	}
	return c
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// find returns the value of a claim, or nil. A name that begins with a slash is a JSON pointer
// (RFC 6901) through nested objects. Other names are literal, because many claim names are URLs.
func (c claims) find(name string) any {
	path, isPointer := strings.CutPrefix(name, "/")
	if !isPointer {
		return c[name]
	}
	var value any = map[string]any(c)
	for key := range strings.SplitSeq(path, "/") {
		object, _ := value.(map[string]any)
		value = object[pointerEscapes.Replace(key)]
	}
	return value
}

// text returns a string, number or boolean claim as a string, and the empty string for others.
func (c claims) text(name string) string { return scalarText(c.find(name)) }

// texts returns the non-empty scalar elements of a list claim, or the value of a scalar claim.
func (c claims) texts(name string) (texts []string) {
	value := c.find(name)
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, element := range list {
		if text := scalarText(element); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

// matches reports whether a claim, or one of its elements, matches a pattern. A trailing * in the
// pattern matches any suffix.
func (c claims) matches(name, pattern string) bool {
	prefix, isPrefix := strings.CutSuffix(pattern, "*")
	for _, text := range c.texts(name) {
		if text == pattern || isPrefix && strings.HasPrefix(text, prefix) {
			return true
		}
	}
	return false
}

// expires returns the time in the exp claim, which the verifier has checked.
func (c claims) expires() time.Time {
	const latest = 1 << 33 // in the year 2242, which still fits into nanoseconds
	seconds, _ := strconv.ParseFloat(c.text("exp"), 64)
	return time.Unix(int64(min(seconds, latest)), 0)
}

func scalarText(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case josejson.Number:
		return v.String()
	case bool:
		return strconv.FormatBool(v)
	}
	return ""
}
