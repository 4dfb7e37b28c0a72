package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// comment is the parsed comment of a proto declaration.
type comment struct {
	text                 string // paragraphs are separated by a blank line
	required, outputOnly bool
	defaultValue, limit  string // without the label and the final period
}

var closingSentences = regexp.MustCompile(`(?s)^(.*?)(\nRequired\.)?(\nOutput only\.)?(?:\nDefault: (.*?)\.)?(?:\nLimit: (.*)\.)?$`)

func commentOf(d protoreflect.Descriptor) comment {
	return parseComment(d.ParentFile().SourceLocations().ByDescriptor(d).LeadingComments)
}

func parseComment(raw string) comment {
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(raw)) {
		lines = append(lines, strings.TrimSpace(line))
	}
	m := closingSentences.FindStringSubmatch(strings.Join(lines, "\n"))
	unwrap := strings.NewReplacer("\n\n", "\n\n", "\n", " ").Replace
	return comment{unwrap(m[1]), m[2] != "", m[3] != "", unwrap(m[4]), unwrap(m[5])}
}

// String returns the whole comment without line wrapping.
func (c comment) String() string {
	text := c.text
	if c.required {
		text += " Required."
	}
	if c.outputOnly {
		text += " Output only."
	}
	if c.defaultValue != "" {
		text += " Default: " + c.defaultValue + "."
	}
	if c.limit != "" {
		text += " Limit: " + c.limit + "."
	}
	return text
}

// checkComments validates the comments of a message and its fields, or of an enum and its values.
func checkComments(d protoreflect.Descriptor) error {
	var problems []error
	check := func(d protoreflect.Descriptor, rules *validate.FieldRules) {
		if err := commentOf(d).check(rules); err != nil {
			problems = append(problems, fmt.Errorf("%s: %s: %w", d.ParentFile().Path(), d.FullName(), err))
		}
	}
	check(d, nil)
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		for _, f := range fieldsOf(d) {
			check(f, rulesOf(f))
		}
	case protoreflect.EnumDescriptor:
		for _, v := range valuesOf(d) {
			check(v, nil)
		}
	}
	return errors.Join(problems...)
}

var misplacedSentence = regexp.MustCompile(`Required\.|Output only\.|Default:|Limit:`)

// check reports a comment that is missing, malformed, or inconsistent with the field's rules.
func (c comment) check(rules *validate.FieldRules) error {
	switch {
	case c.text == "":
		return errors.New("add a comment: it becomes the reference documentation")
	case misplacedSentence.MatchString(c.text + c.defaultValue + c.limit):
		return errors.New("put Required, Output only, Default and Limit on separate lines, in this order, each ending with a period")
	case !c.required && (rules.GetRequired() || rules.GetString().GetMinLen() > 0 || rules.GetRepeated().GetMinItems() > 0):
		return errors.New(`the validation rule requires a value: add the line "Required."`)
	}
	// The code may enforce a lower limit than the rule, so only a higher one is a contradiction.
	bound := max(rules.GetString().GetMaxLen(), rules.GetString().GetMaxBytes(), rules.GetBytes().GetMaxLen(),
		rules.GetRepeated().GetMaxItems(), rules.GetMap().GetMaxPairs(), uint64(rules.GetUint32().GetLte()), uint64(rules.GetDouble().GetLte()))
	if bound == 0 || c.outputOnly {
		return nil
	}
	if stated, ok := upperBound(c.limit); c.limit == "" || ok && stated > bound {
		return fmt.Errorf(`the validation rule allows at most %d: state that in a "Limit:" line`, bound)
	}
	return nil
}

var boundPhrase = regexp.MustCompile(`(?:at most|\d to) (\d[\d,]*)(?: ([KMG]iB))?`)

// upperBound returns the first upper bound in a limit, such as "1 to 1,000" or "at most 64 KiB".
func upperBound(limit string) (uint64, bool) {
	m := boundPhrase.FindStringSubmatch(limit)
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseUint(strings.ReplaceAll(m[1], ",", ""), 10, 64)
	return n << (10 * slices.Index([]string{"", "KiB", "MiB", "GiB"}, m[2])), err == nil
}
