package flags

import (
	"fmt"
	"strconv"
)

// DefinitionError reports why a flag definition is invalid.
type DefinitionError struct {
	// Field is the path of the field, such as "rules[0].split".
	Field   string
	Message string
	// Hint states the fix. It can be empty.
	Hint string
}

// Error returns the field and the message.
func (e *DefinitionError) Error() string { return e.Field + ": " + e.Message }

func invalid(field, format string, args ...any) *DefinitionError {
	return &DefinitionError{Field: field, Message: fmt.Sprintf(format, args...)}
}

func (e *DefinitionError) withHint(hint string) *DefinitionError {
	e.Hint = hint
	return e
}

func indexed(field string, i int) string { return field + "[" + strconv.Itoa(i) + "]" }
