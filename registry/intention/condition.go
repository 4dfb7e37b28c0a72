package intention

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Op is the operator of a condition.
type Op uint8

// The operators. Those from Equals on compare the subject with the value, and are false if the request
// does not have the subject.
const (
	All Op = iota
	Any
	None
	Equals
	EqualsFold
	HasPrefix
	// Matches and Differs compare the whole subject with an RE2 expression.
	Matches
	Differs
)

// The subjects that are not ordinary headers.
const (
	// Path is the normalized path, without the query string.
	Path   = ":path"
	Method = ":method"
)

// Condition is a test of a request, made of the parts that both Envoy and gRPC can evaluate.
type Condition struct {
	Op Op
	// Parts are the operands of All, Any and None. There is at least one.
	Parts []Condition
	// Subject is Path, Method or the name of a header in lower case.
	Subject, Value string
	// pattern is Value as a compiled expression, or nil.
	pattern *regexp.Regexp
}

// Subjects is a request as conditions see it.
type Subjects interface {
	// Lookup returns the value of a subject. Those of a repeated header are joined with commas.
	Lookup(subject string) (value string, present bool)
}

// Request holds the values of subjects. Those of a repeated header are joined with commas.
type Request map[string]string

func combine(op Op, parts ...Condition) Condition {
	if len(parts) == 1 && op != None {
		return parts[0]
	}
	return Condition{Op: op, Parts: parts}
}

func compare(subject string, op Op, value string) Condition {
	return Condition{Op: op, Subject: subject, Value: value}
}

// Lookup implements Subjects.
func (q Request) Lookup(subject string) (string, bool) {
	value, present := q[subject]
	return value, present
}

func (c *Condition) holds(q Subjects) bool {
	if c.Op == All || c.Op == Any || c.Op == None {
		for n := range c.Parts {
			if c.Parts[n].holds(q) != (c.Op == All) {
				return c.Op == Any
			}
		}
		return c.Op != Any
	}
	switch value, present := q.Lookup(c.Subject); {
	case !present:
		return false
	case c.Op == Equals:
		return value == c.Value
	case c.Op == EqualsFold:
		return strings.EqualFold(value, c.Value)
	case c.Op == HasPrefix:
		return strings.HasPrefix(value, c.Value)
	default:
		return (c.matches(value) && utf8.ValidString(value)) == (c.Op == Matches)
	}
}

func (c *Condition) matches(value string) bool {
	if c.pattern != nil {
		return c.pattern.MatchString(value)
	}
	matches, _ := regexp.MatchString(whole(c.Value), value) // the expression has been validated
	return matches
}

func whole(expression string) string { return "^(?:" + expression + ")$" }
