package featureflags

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// parseValue reads a value from the command line. It is JSON if it starts like an object, a list or
// a quoted string, or is exactly how JSON prints a number, a boolean or null. Anything else is a
// string, including 1.10 and 007.
func parseValue(option, text string) (*structpb.Value, error) {
	var v any
	err := json.Unmarshal([]byte(text), &v)
	if !startsLikeJSON(text) {
		if printed, _ := json.Marshal(v); err != nil || string(printed) != text {
			v = text
		}
	} else if err != nil {
		return nil, fault.Field(option, "%.80q is not valid JSON: %v", text, err).
			WithHint(`protect it from the shell with single quotes, as in 'groups=["beta"]'`)
	} else if _, err := syntax.Limited([]byte(text)); err != nil {
		return nil, fault.Field(option, "%.80q is not valid: %v", text, err)
	}
	value, err := structpb.NewValue(v)
	if err != nil {
		return nil, fault.Field(option, "%.80q is not valid UTF-8", text)
	}
	return value, nil
}

func startsLikeJSON(text string) bool { return text != "" && strings.Contains(`{["`, text[:1]) }

// valueText returns a value as compact JSON.
func valueText(v *structpb.Value) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v.AsInterface()); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(text.String())
}
