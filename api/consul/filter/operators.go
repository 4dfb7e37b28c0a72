package filter

import (
	"fmt"
	"reflect"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"github.com/hashicorp/go-bexpr/grammar"
)

// operator compiles the comparison of a selected value of type t.
func (c *compiler) operator(e *grammar.MatchExpression, t reflect.Type) (predicate, error) {
	var (
		matches predicate
		negated bool
		err     error
	)
	switch op := e.Operator; op {
	case grammar.MatchEqual, grammar.MatchNotEqual:
		negated = op == grammar.MatchNotEqual
		matches, err = equal(e, t)
	case grammar.MatchIn, grammar.MatchNotIn, grammar.MatchContains, grammar.MatchNotContains:
		negated = op == grammar.MatchNotIn || op == grammar.MatchNotContains
		matches, err = contains(e, t)
	case grammar.MatchIsEmpty, grammar.MatchIsNotEmpty:
		negated = op == grammar.MatchIsNotEmpty
		if kind := t.Kind(); kind == reflect.Slice || kind == reflect.Map || kind == reflect.String {
			matches = func(v reflect.Value) bool { return v.Len() == 0 }
		}
	case grammar.MatchMatches, grammar.MatchNotMatches:
		negated = op == grammar.MatchNotMatches
		if t.Kind() == reflect.String {
			matches, err = c.pattern(e.Value.Raw)
		}
	default:
	}
	switch {
	case err != nil:
		return nil, err
	case matches == nil:
		//lint:ignore ST1005 clients expect Consul's text
		return nil, fmt.Errorf("Invalid match operator %q for selector %q", e.Operator, e.Selector)
	case negated:
		return func(v reflect.Value) bool { return !matches(v) }, nil
	}
	return matches, nil
}

// equal returns nil if values of the type cannot be compared.
func equal(e *grammar.MatchExpression, t reflect.Type) (matches predicate, err error) {
	text := e.Value.Raw
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String:
		matches = func(v reflect.Value) bool { return v.String() == text }
	case t.Kind() == reflect.Bool:
		var want bool
		want, err = strconv.ParseBool(text)
		matches = func(v reflect.Value) bool { return v.Bool() == want }
	case zero.CanInt():
		var want int64
		want, err = strconv.ParseInt(text, 0, 64)
		matches = func(v reflect.Value) bool { return v.Int() == want }
	case zero.CanUint():
		var want uint64
		want, err = strconv.ParseUint(text, 0, 64)
		matches = func(v reflect.Value) bool { return v.Uint() == want }
	}
	if err != nil {
		//lint:ignore ST1005 clients expect Consul's text
		return nil, fmt.Errorf("Failed to coerce value %q for selector %q: %w", text, e.Selector, err)
	}
	return matches, nil
}

// contains looks for a substring, the key of a map or an element of a list. It returns nil for other types.
func contains(e *grammar.MatchExpression, t reflect.Type) (predicate, error) {
	text := e.Value.Raw
	switch {
	case t.Kind() == reflect.String:
		return func(v reflect.Value) bool { return strings.Contains(v.String(), text) }, nil
	case t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		key := reflect.ValueOf(text).Convert(t.Key())
		return func(v reflect.Value) bool { return v.MapIndex(key).IsValid() }, nil
	case t.Kind() == reflect.Slice:
		element, err := equal(e, t.Elem())
		if element == nil {
			return nil, err
		}
		return anyElement(element), nil
	}
	return nil, nil
}

func (c *compiler) pattern(text string) (predicate, error) {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err == nil {
		if c.instructions += size(parsed); c.instructions > maxInstructions {
			err = fmt.Errorf("the regular expressions have more than %d terms when their repetitions are expanded", maxInstructions)
		}
	}
	var pattern *regexp.Regexp
	if err == nil {
		pattern, err = regexp.Compile(text)
	}
	if err != nil {
		//lint:ignore ST1005 clients expect Consul's text
		return nil, fmt.Errorf("Failed to compile regular expression %q: %w", text, err)
	}
	return func(v reflect.Value) bool { return pattern.MatchString(v.String()) }, nil
}

// size estimates the number of instructions of a regular expression without compiling it.
func size(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += size(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}
