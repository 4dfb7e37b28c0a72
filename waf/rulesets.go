package waf

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

const (
	// maxRuleSet bounds all files of a rule set together, in bytes.
	maxRuleSet = 16 << 20
	// maxDirective is in bytes. At a line of 64 KiB the engine stops reading without an error.
	maxDirective = 60 << 10
	maxIncludes  = 8 // within each other
)

// dataOperator finds the file that an operator reads.
var dataOperator = regexp.MustCompile(`"!?@(?:pmFromFile|pmf|ipMatchFromFile|ipMatchF)\s+([^"]+)"`)

// ReadRuleSet reads files of ModSecurity directives, with what they include and their data files, and checks that they load. path may be a
// pattern such as rules/*.conf.
func ReadRuleSet(path string) (*rules.Set, error) {
	r := setReader{set: &rules.Set{Data: map[string][]byte{}}}
	if err := r.include(path, 0, false); err != nil {
		return nil, err
	}
	all := len(r.set.Before) + len(r.set.After)
	if all == 0 {
		return nil, fault.New(fault.Invalid, "%s contains no rules", path)
	}
	if loads(r.set, all) == nil {
		return r.set, nil
	}
	// The engine names no line.
	n := sort.Search(all, func(n int) bool { return loads(r.set, n+1) != nil })
	return nil, fault.New(fault.Invalid, "%s: %v", append(r.set.Before, r.set.After...)[n].At, loads(r.set, n+1))
}

// loads tries the first directives of a set.
func loads(s *rules.Set, first int) error {
	before := min(first, len(s.Before))
	part := &rules.Set{Before: s.Before[:before], After: s.After[:first-before], Data: s.Data}
	e, err := engine.New(&pb.Waf{RuleSets: []string{"set"}}, map[string]*rules.Set{"set": part})
	if err != nil {
		return err
	}
	return e.Close()
}

type setReader struct {
	set   *rules.Set
	bytes int
}

func (r *setReader) include(pattern string, depth int, optional bool) error {
	if depth > maxIncludes {
		return fault.New(fault.Invalid, "%s: includes are nested more than %d levels deep", pattern, maxIncludes)
	}
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 && !optional {
		paths = []string{pattern} // for the error of the system
	}
	for _, path := range paths {
		text, err := r.read(path)
		if err != nil {
			return err
		}
		for _, d := range directivesOf(path, string(text)) {
			if err := r.take(d, filepath.Dir(path), depth); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *setReader) read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxRuleSet+1))
	if r.bytes += len(text); r.bytes > maxRuleSet {
		return nil, fault.New(fault.TooLarge, "%s: the files of a rule set must not exceed %d MiB in total", path, maxRuleSet>>20)
	}
	if err == nil {
		text, err = syntax.Text(text)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s: %v", path, err)
	}
	return []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))), nil
}

// directivesOf joins continued lines, and leaves comments out.
func directivesOf(path, text string) (all []rules.Directive) {
	var joined strings.Builder
	at := ""
	for n, line := range strings.Split(text+"\n", "\n") {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") {
			continue
		}
		if joined.Len() == 0 {
			at = fmt.Sprintf("%s:%d", path, n+1)
		}
		line, continued := strings.CutSuffix(line, `\`)
		if joined.WriteString(line); !continued && joined.Len() > 0 {
			all = append(all, rules.Directive{Text: strings.TrimSpace(joined.String()), At: at})
			joined.Reset()
		}
	}
	return all
}

func (r *setReader) take(d rules.Directive, folder string, depth int) error {
	beside := func(path string) string {
		if path = strings.Trim(path, "\" \t"); filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(folder, path)
	}
	if len(d.Text) > maxDirective {
		return fault.New(fault.TooLarge, "%s: a directive must not exceed %d KiB", d.At, maxDirective>>10)
	}
	name := strings.Fields(d.Text)[0]
	if optional := strings.EqualFold(name, "IncludeOptional"); optional || strings.EqualFold(name, "Include") {
		return r.include(beside(d.Text[len(name):]), depth+1, optional)
	}
	if m := dataOperator.FindStringSubmatchIndex(d.Text); m != nil {
		path, err := filepath.Abs(beside(d.Text[m[2]:m[3]]))
		if err == nil && r.set.Data[path] == nil {
			r.set.Data[path], err = r.read(path)
		}
		if err != nil {
			return fault.New(fault.Invalid, "%s: %v", d.At, err)
		}
		d.Text = d.Text[:m[2]] + path + d.Text[m[3]:]
	}
	if !r.set.Add(d) {
		return fault.New(fault.Invalid, "%s: %.40q is not a supported directive", d.At, name)
	}
	return nil
}
