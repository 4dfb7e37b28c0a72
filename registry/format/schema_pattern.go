package format

import (
	"regexp"
	"regexp/syntax"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// pattern is a regular expression that charges each match to a step budget. A match costs at most
// the length of the input times the size of the program.
type pattern struct {
	*regexp.Regexp
	size  int
	steps steps
}

// perStep is the matching cost that counts as one step. maxSteps such steps take up to a second.
const perStep = 200

func (p pattern) MatchString(text string) bool {
	p.steps.take(1 + len(text)*p.size/perStep)
	return p.Regexp.MatchString(text)
}

// engine compiles a pattern that is charged to s.
func (s steps) engine(text string) (jsonschema.Regexp, error) {
	compiled, err := regexp.Compile(text)
	if err != nil {
		return nil, err
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, err
	}
	return pattern{compiled, len(program.Inst), s}, nil
}
