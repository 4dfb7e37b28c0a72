package engine_test

import (
	"net/url"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// These tests have the results of release 0.4.0 for inputs that other versions of Coraza or Go treat differently.

func TestReleased_RulesLoadAndMatch(t *testing.T) {
	const deny = `"id:1,phase:1,deny,status:403`
	for rule, uri := range map[string]string{
		`REQUEST_URI "@beginsWith /private%20files" ` + deny + `"`: "/private%20files/a",
		`REQUEST_URI "@contains %2f" ` + deny + `,t:lowercase"`:    "/a%2Fb",
		`ARGS:q "@contains запрет" ` + deny + `,t:lowercase"`:      "/?q=" + url.QueryEscape("ЗАПРЕТ"),
		`REMOTE_ADDR "@ipMatch 192.0.2.1,10.0.0.*" ` + deny + `"`:  "/",
		`ARGS:q "@rx x" ` + deny + `,msg:'say "hi"'"`:              "/?q=x",
	} {
		set := &rules.Set{}
		set.Add(rules.Directive{Text: "SecRule " + rule})
		e, err := engine.New(&pb.Waf{RuleSets: []string{"own"}}, map[string]*rules.Set{"own": set})
		if err != nil {
			t.Errorf("%s: %v", rule, err)
			continue
		}
		if v, err := e.Judge(t.Context(), get(uri)); err != nil || v.Status != 403 {
			t.Errorf("%s does not deny %s: %+v %v", rule, uri, v, err)
		}
	}
}

func TestReleased_PathRuleCoversOtherSpellings(t *testing.T) {
	e := engineOf(t, &pb.Waf{Rules: []*pb.WafRule{{Id: 1, In: "path", Pattern: "^/admin$"}}})
	for _, uri := range []string{"/admin/%20", "/admin%5c."} {
		if v, err := e.Judge(t.Context(), get(uri)); err != nil || !v.Refused {
			t.Errorf("%s: %+v %v", uri, v, err)
		}
	}
}

func TestReleased_UploadsAreAccepted(t *testing.T) {
	part := func(disposition string) string {
		return "--XbX\r\nContent-Disposition: " + disposition + "\r\nContent-Type: text/plain\r\n\r\nhello\r\n"
	}
	file, e := part(`form-data; name="f"; filename="a.txt"`), engineOf(t, &pb.Waf{})
	for name, parts := range map[string]string{
		"no spaces":       part(`form-data;name="f";filename="a.txt"`),
		"an encoded name": part(`form-data; name="f"; filename*=utf-8''%C3%A4.txt`),
		"a preamble":      "This is a multipart message.\r\n" + file,
		"101 files":       strings.Repeat(file, 101),
	} {
		if v, err := e.Judge(t.Context(), post("multipart/form-data; boundary=XbX", parts+"--XbX--\r\n")); err != nil || v.Refused {
			t.Errorf("%s: %+v %v", name, v, err)
		}
	}
}

func TestReleased_ExtendedNamesOfParts(t *testing.T) {
	const sql = `1' or '1'='1' -- `
	e := engineOf(t, &pb.Waf{
		Rules:      []*pb.WafRule{{Id: 1, In: "arg:role", Pattern: "^admin$"}},
		Exceptions: []*pb.WafException{{Tag: "attack-sqli", Arg: "q"}},
	})
	part := func(parameters, value string) string {
		return "--XbX\r\nContent-Disposition: form-data; " + parameters + "\r\n\r\n" + value + "\r\n"
	}
	for parts, status := range map[string]int{
		part(`name*=utf-8''role`, "admin"):                   403,
		part(`name*0="ro"; name*1="le"`, "admin"):            403,
		part(`name="other"; name*=utf-8''role`, "admin"):     403,
		part(`name="role"; name*=utf-8''other`, "admin"):     403, // services differ in which name they read
		part(`name*=utf-8''%3Cscript%3Ealert%281%29`, "a"):   403,
		part(`name="q"; name*=utf-8''x`, sql):                403,
		part(`name*=utf-8''q`, sql):                          0,
		part(`name*=utf-8''q`, sql) + part(`name=""`, sql):   403,
		part(`name*=utf-8''stra%C3%9Fe`, "admin"):            0,
		part(`name*=utf-8''role; filename="a.txt"`, "admin"): 0,
	} {
		if v, err := e.Judge(t.Context(), post("multipart/form-data; boundary=XbX", parts+"--XbX--\r\n")); err != nil || v.Status != status {
			t.Errorf("%q: %+v %v, want %d", parts, v, err, status)
		}
	}
}
