package engine

import (
	"io/fs"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// gate begins the core rules that skip the rest of their file below a paranoia level.
const gate = `SecRule TX:DETECTION_PARANOIA_LEVEL "@lt `

// hasFixedLevel reports whether every request runs the core rules of the policy's paranoia level. A rule set can
// change the level, and an exception can disable a gate, whose IDs end in 011 to 018.
func hasFixedLevel(p *pb.Waf) bool {
	return len(p.GetRuleSets()) == 0 && !slices.ContainsFunc(p.GetExceptions(), func(x *pb.WafException) bool {
		return x.GetRule()%1000 >= 11 && x.GetRule()%1000 <= 18
	})
}

// trimmedRules is the core rules without the parts that cannot affect a verdict at one paranoia level: the gates, the
// rules of higher levels, and logdata, which Coraza expands even for rules that do not match.
type trimmedRules struct {
	fs.FS
	level   uint32
	omitted map[string]bool // IDs, to which later files must not refer
}

func (t trimmedRules) ReadFile(name string) ([]byte, error) {
	text, err := fs.ReadFile(t.FS, name)
	if err != nil || !strings.HasSuffix(name, ".conf") {
		return text, err
	}
	var kept []byte
	skipsTo := ""
	for line := range strings.Lines(string(text)) {
		directive := strings.TrimSpace(line)
		word, rest, _ := strings.Cut(directive, " ")
		argument, _, _ := strings.Cut(rest, " ")
		switch {
		case strings.HasPrefix(directive, gate):
			if uint32(directive[len(gate)]-'0') > t.level {
				_, skipsTo, _ = strings.Cut(strings.TrimSuffix(directive, `"`), "skipAfter:")
			}
		case word == "SecMarker":
			if kept = append(kept, line...); strings.Trim(argument, `"`) == skipsTo {
				skipsTo = ""
			}
		case word == "SecRuleUpdateTargetById":
			if !t.omitted[argument] {
				kept = append(kept, line...)
			}
		case skipsTo != "":
			if id, ok := strings.CutPrefix(directive, `"id:`); ok {
				t.omitted[strings.TrimRight(id, `,\`)] = true
			}
		case strings.HasPrefix(directive, "logdata:'") && strings.HasSuffix(directive, `',\`):
		default:
			kept = append(kept, line...)
		}
	}
	return kept, nil
}
