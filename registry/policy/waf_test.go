package policy_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestPutWAF(t *testing.T) {
	rule := func(r *pb.WafRule) *pb.Waf { return &pb.Waf{Rules: []*pb.WafRule{r}} }
	except := func(e *pb.WafException) *pb.Waf { return &pb.Waf{Exceptions: []*pb.WafException{e}} }
	many := &pb.Waf{}
	for id := range uint32(20) {
		many.Rules = append(many.Rules, &pb.WafRule{Id: id + 1, Pattern: strings.Repeat("a", 500)})
	}
	for _, tt := range []struct {
		name string
		in   *pb.Waf
		want string // "": it is taken
	}{
		{"nothing of its own", &pb.Waf{}, ""},
		{"a service of another namespace", &pb.Waf{Service: "waf.security"}, ""},
		{"no service", &pb.Waf{Service: "WAF!"}, "waf.service"},
		{"a short time", &pb.Waf{Timeout: durationpb.New(time.Millisecond)}, "waf.timeout"},
		{"a method", &pb.Waf{Methods: []string{"purge"}}, ""},
		{"no method", &pb.Waf{Methods: []string{"A' B"}}, "waf.methods[0]"},
		{"a rule", rule(&pb.WafRule{Id: 1, Pattern: `(?i)"drop"\s+table`, In: "arg:q"}), ""},
		{"no RE2", rule(&pb.WafRule{Id: 1, Pattern: `(?=a)`}), "waf.rules[0].pattern"},
		{"no place", rule(&pb.WafRule{Id: 1, Pattern: `a`, In: "arg:q|TX"}), "waf.rules[0].in"},
		{"no number", rule(&pb.WafRule{Pattern: `a`}), "waf.rules[0].id"},
		{"a number twice", &pb.Waf{Rules: []*pb.WafRule{{Id: 1, Pattern: "a"}, {Id: 1, Pattern: "b"}}}, "waf.rules[1].id"},
		{"an exception", except(&pb.WafException{Rule: 942100, Path: `/a"b`, Arg: "q[]"}), ""},
		{"an exception from nothing", except(&pb.WafException{Path: "/a"}), "waf.exceptions[0]: requires a rule or a tag"},
		{"an exception with two", except(&pb.WafException{Rule: 1, Tag: "attack-sqli"}), "waf.exceptions[0].tag"},
		{"no tag", except(&pb.WafException{Tag: "a;ctl:ruleEngine=Off"}), "waf.exceptions[0].tag"},
		{"no argument", except(&pb.WafException{Rule: 1, Arg: `a",deny"`}), "waf.exceptions[0].arg"},
		{"no path", except(&pb.WafException{Rule: 1, Path: `a`}), "waf.exceptions[0].path"},
		{"too much", many, "the limit is 8192"},
	} {
		tt.in.Name, tt.in.Target = "shop", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
		_, err := put(&pb.Resource{Value: &pb.Resource_Waf{Waf: tt.in}})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
