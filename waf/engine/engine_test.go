package engine_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/samples"
)

var get, post = samples.Get, samples.Post

func engineOf(t testing.TB, p *pb.Waf) *engine.Engine {
	t.Helper()
	e, err := engine.New(p, nil)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// A pattern means itself whatever characters it has, and a rule does not hide one of another policy with the same number.
func TestJudge_OwnRules(t *testing.T) {
	texts, p := []string{`a\`, `b" "id:5`, " c ", "d`", `e\"`}, &pb.Waf{Rules: []*pb.WafRule{{Id: 2, Pattern: `\Qf" .\E`}}, Threshold: 1000}
	for _, text := range texts {
		p.Rules = append(p.Rules, &pb.WafRule{Id: 1, Pattern: regexp.QuoteMeta(text)})
	}
	p.Exceptions = []*pb.WafException{{Rule: 1, Path: "/free"}, {Rule: 2, Path: "/free", Arg: "q"}}
	e := engineOf(t, p)
	for _, text := range append(texts, `f" .`) {
		for path, want := range map[string]bool{"/?q=" + url.QueryEscape(text): true, "/free?q=" + url.QueryEscape(text): false, "/?q=c": false} {
			if v, err := e.Judge(t.Context(), get(path)); err != nil || v.Refused != want || want && v.Matches[0].Rule > 2 {
				t.Errorf("%s: %+v %v", path, v, err)
			}
		}
	}
}

func TestJudge_KeepsNoSecret(t *testing.T) {
	r := get("/login?password=" + url.QueryEscape("hunter2' OR '1'='1"))
	r.Headers = append(r.Headers, [2]string{"cookie", "id=hunter2<script>"})
	if v, err := engineOf(t, &pb.Waf{}).Judge(t.Context(), r); err != nil || len(v.Matches) < 2 || strings.Contains(fmt.Sprint(v), "hunter2") {
		t.Errorf("%+v %v", v, err)
	}
}

func TestJudge(t *testing.T) {
	e := engineOf(t, &pb.Waf{})
	for _, tt := range []struct {
		name   string
		r      *engine.Request
		status int
	}{
		{"ordinary", get("/shop?q=red+shoes"), 0},
		{"a name", get("/shop?q=O%27Brien"), 0},
		{"SQL", get("/shop?q=" + url.QueryEscape("' OR '1'='1")), 403},
		{"a script", get("/shop?q=" + url.QueryEscape("<script>alert(1)</script>")), 403},
		{"a file", get("/shop?file=../../etc/passwd"), 403},
		{"JSON with SQL", post("application/json", `{"q": "1 UNION SELECT password FROM users"}`), 403},
		{"JSON that is none", post("application/json", `{"q": `), 400},
		{"hidden behind many values", post("application/x-www-form-urlencoded", strings.Repeat("a=1&", 2000)+"q="+url.QueryEscape("' OR '1'='1")), 413},
		{"a large body", post("text/plain", strings.Repeat("a", 70_000)), 413},
	} {
		v, err := e.Judge(t.Context(), tt.r)
		if err != nil || v.Status != tt.status {
			t.Errorf("%s: %+v %v, want %d", tt.name, v, err, tt.status)
		}
	}
}

func BenchmarkJudge(b *testing.B) {
	const form = "application/x-www-form-urlencoded"
	filtered, unfiltered := engineOf(b, &pb.Waf{}), engine.Unfiltered(b, &pb.Waf{})
	for name, r := range map[string]*engine.Request{
		"get": get("/shop?q=red&page=2"), "1KB": post("text/plain", strings.Repeat("some words ", 90)),
		"64KB": post(form, samples.Form(1, 64<<10)), "64fields": post(form, samples.Form(64, 64<<10)),
	} {
		for mode, e := range map[string]*engine.Engine{"prefilter": filtered, "unfiltered": unfiltered} {
			b.Run(name+"/"+mode, func(b *testing.B) {
				for b.Loop() {
					if v, err := e.Judge(b.Context(), r); err != nil || v.Refused {
						b.Fatal(v, err)
					}
				}
			})
		}
	}
}
