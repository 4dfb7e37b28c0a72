package query

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// prefixMatch is the only type of template.
const prefixMatch = "name_prefix_match"

// compile checks the template of a definition, and returns its regular expression, which can be nil.
func compile(d *Definition) (pattern *regexp.Regexp, err error) {
	switch t := &d.Template; {
	case t.Type != prefixMatch:
		return nil, problemf("Bad Template.Type '%s'", t.Type)
	case len(t.Regexp) > maxRegexpSize:
		return nil, problemf("Bad Regexp: it is longer than %d bytes", maxRegexpSize)
	case t.Regexp != "":
		if pattern, err = regexp.Compile(t.Regexp); err != nil {
			return nil, problemf("Bad Regexp: %v", err)
		}
	}
	_, err = render(d, pattern, d.Name)
	return pattern, err
}

// render returns a copy of a template in which the strings of Service are filled in for a name.
func render(template *Definition, pattern *regexp.Regexp, name string) (*Definition, error) {
	v := variables{name: name, prefix: template.Name}
	if pattern != nil {
		v.matches = pattern.FindStringSubmatch(name)
	}
	d := *template
	s := &d.Service
	s.Failover.Targets = slices.Clone(s.Failover.Targets)
	for i := range s.Failover.Targets {
		v.fill(&s.Failover.Targets[i].Datacenter, &s.Failover.Targets[i].Namespace)
	}
	v.fill(&s.Service, &s.Near, &s.Namespace)
	for _, list := range []*[]string{&s.Failover.Datacenters, &s.IgnoreCheckIDs, &s.Tags} {
		*list = slices.Clone(*list)
		for i := range *list {
			v.fill(&(*list)[i])
		}
	}
	s.NodeMeta, s.ServiceMeta = maps.Clone(s.NodeMeta), maps.Clone(s.ServiceMeta)
	for _, meta := range []map[string]string{s.NodeMeta, s.ServiceMeta} {
		for key, value := range meta {
			v.fill(&value)
			meta[key] = value
		}
	}
	if d.Template.RemoveEmptyTags {
		s.Tags = slices.DeleteFunc(s.Tags, func(tag string) bool { return tag == "" })
	}
	return &d, v.err
}

// variables are the values that a template can refer to. err is the first error of fill.
type variables struct {
	name, prefix string
	matches      []string
	err          error
}

// fill replaces each ${EXPRESSION} in the texts. $${ stands for ${.
func (v *variables) fill(texts ...*string) {
	for _, text := range texts {
		var out strings.Builder
		rest := *text
		for v.err == nil {
			before, after, found := strings.Cut(rest, "${")
			if out.WriteString(before); !found {
				*text = out.String()
				break
			}
			if strings.HasSuffix(before, "$") {
				out.WriteByte('{')
				rest = after
				continue
			}
			expression, after, closed := strings.Cut(after, "}")
			value, known := v.evaluate(strings.TrimSpace(expression))
			if !closed || !known {
				v.err = problemf("Bad format '%s' in Service: a template can use ${name.full}, ${name.prefix}, ${name.suffix}, ${match(N)} and ${agent.segment}", *text)
			}
			out.WriteString(value)
			rest = after
		}
	}
}

func (v *variables) evaluate(expression string) (value string, known bool) {
	switch expression {
	case "name.full":
		return v.name, true
	case "name.prefix":
		return v.prefix, true
	case "name.suffix": // names match in any letter case, and DNS passes them in lower case
		if len(v.name) >= len(v.prefix) && strings.EqualFold(v.name[:len(v.prefix)], v.prefix) {
			return v.name[len(v.prefix):], true
		}
		return v.name, true
	case "agent.segment": // regions have no segments
		return "", true
	}
	argument, isCall := strings.CutPrefix(expression, "match(")
	argument, closed := strings.CutSuffix(argument, ")")
	n, err := strconv.Atoi(strings.TrimSpace(argument))
	if err == nil && n >= 0 && n < len(v.matches) {
		value = v.matches[n]
	}
	return value, isCall && closed && err == nil
}
