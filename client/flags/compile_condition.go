package flags

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func compileCondition(field string, def *pb.FlagCondition) (condition, error) {
	if err := checkKnown(field, def); err != nil {
		return condition{}, err
	}
	if def.GetAttribute() == "" {
		return condition{}, invalid(field+".attribute", "is required").withHint("name an attribute of the context, such as " + TargetingKey)
	}
	c := condition{attribute: attributeNamed(def.GetAttribute()), mustExist: def.GetExists(), mustNotExist: def.Exists != nil && !def.GetExists()}
	c.addTexts(opStartsWith, def.GetStartsWith())
	c.addTexts(opEndsWith, def.GetEndsWith())
	c.addTexts(opContains, def.GetContains())
	err := cmp.Or(
		c.addSet(field+".in", def.GetIn(), false),
		c.addSet(field+".not_in", def.GetNotIn(), true),
		c.addNumber(field+".at_least", opAtLeast, def.AtLeast),
		c.addNumber(field+".less_than", opLessThan, def.LessThan),
		c.addVersion(field+".version_at_least", opVersionAtLeast, def.GetVersionAtLeast()),
		c.addVersion(field+".version_less_than", opVersionLessThan, def.GetVersionLessThan()),
	)
	if err == nil && len(c.operators) == 0 && def.Exists == nil {
		err = invalid(field, "has no operator, or only one with an empty list").
			withHint("set in, not_in, starts_with, ends_with, contains, at_least, less_than, version_at_least, version_less_than or exists")
	}
	return c, err
}

func (c *condition) addTexts(code opcode, texts []string) {
	if len(texts) > 0 {
		c.operators = append(c.operators, operator{code: code, texts: slices.Clone(texts)})
	}
}

func (c *condition) addSet(field string, values []*structpb.Value, negated bool) error {
	if len(values) == 0 {
		return nil
	}
	s := &set{texts: map[string]bool{}, numbers: map[float64]bool{}}
	for i, v := range values {
		switch t := TypeOf(v); {
		case t == String:
			s.texts[v.GetStringValue()] = true
		case t == Number:
			s.numbers[v.GetNumberValue()] = true
		case t == Boolean && v.GetBoolValue():
			s.hasTrue = true
		case t == Boolean:
			s.hasFalse = true
		default:
			return invalid(indexed(field, i), "must be a string, a finite number or a boolean").
				withHint("use exists to test for null, and a dotted attribute name to test a field of an object")
		}
	}
	c.operators = append(c.operators, operator{code: opIn, negated: negated, set: s})
	return nil
}

func (c *condition) addNumber(field string, code opcode, n *float64) error {
	if n == nil {
		return nil
	}
	if !finite(*n) {
		return invalid(field, "must be a finite number")
	}
	c.operators = append(c.operators, operator{code: code, number: *n})
	return nil
}

func (c *condition) addVersion(field string, code opcode, text string) error {
	if text == "" {
		return nil
	}
	v, ok := parseVersion(text)
	if !ok {
		return invalid(field, "%.80q is not a version", text).withHint("use a version such as 2, 2.1, v2.1.0 or 2.1.0-rc.1")
	}
	c.operators = append(c.operators, operator{code: code, version: v})
	return nil
}
