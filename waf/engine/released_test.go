package engine_test

import (
	"net/url"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// These tests fix the released results for inputs that other versions of Coraza or Go treat differently.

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
	const sql, end = `1' or '1'='1' -- `, "--XbX--\r\n"
	set := &rules.Set{}
	set.Add(rules.Directive{Text: `SecRule MULTIPART_FILENAME:pic "@endsWith .svg" "id:2,phase:2,deny,status:403"`})
	set.Add(rules.Directive{Text: `SecRule FILES_NAMES "!@rx ^(?:pic|q)$" "id:3,phase:2,deny,status:403"`})
	e, err := engine.New(&pb.Waf{
		Rules:      []*pb.WafRule{{Id: 1, In: "arg:role", Pattern: "^admin$"}},
		Exceptions: []*pb.WafException{{Tag: "attack-sqli", Arg: "q"}},
		RuleSets:   []string{"own"},
	}, map[string]*rules.Set{"own": set})
	if err != nil {
		t.Fatal(err)
	}
	part := func(disposition, value string) string {
		return "--XbX\r\nContent-Disposition: " + disposition + "\r\n\r\n" + value + "\r\n"
	}
	field := func(parameters, value string) string { return part("form-data; "+parameters, value) }
	plain := field(`name="a"`, "2*3")
	for _, tt := range []struct {
		body   string
		status int
	}{
		{field(`name*=utf-8''role`, "admin") + end, 403},
		{field(`name*=utf-8''role;`, "admin") + end, 403},
		{field(`name*0="ro"; name*1="le"`, "admin") + end, 403},
		{field(`name*=utf-8''%3Cscript%3Ealert%281%29`, "a") + end, 403},
		{field(`name*=utf-8''_charset_`, "utf-7") + plain + end, 403},
		{field(`name*=utf-8''pic; filename="a.svg"; filename*=utf-8''a.png`, "a") + end, 403},
		{field(`name*=utf-8''q; filename*=iso-8859-1''a.txt`, sql) + field(`name=""`, sql) + end, 403},
		{part(`attachment; name="q"`, sql) + plain + end, 403},
		{field(`name*=utf-8''q`, sql) + plain + end, 0},
		{field(`name*=utf-8''stra%C3%9Fe`, "admin") + end, 0},
		{field(`name="q"; name*=utf-8''q`, sql) + end, 0},
		{field(`name*=utf-8''pic; filename*=iso-8859-1''a.html`, "<script>alert(1)</script>") + end, 0},
		{field(`name*=utf-8''q`, "a") + "--XbX", 400},
		{field(`name*=utf-8''q`, "a") + plain, 400},
		// Services differ in which name they read.
		{field(`name="role"; name*=utf-8''other`, "admin") + end, 400},
		{field(`name="q"; name*=utf-8''x`, sql) + end, 400},
		{field(`name*=utf-8''a%0D%0A%0D%0Ab`, "a") + end, 400},
	} {
		if v, err := e.Judge(t.Context(), post("multipart/form-data; boundary=XbX", tt.body)); err != nil || v.Status != tt.status {
			t.Errorf("%q: %+v %v, want %d", tt.body, v, err, tt.status)
		}
	}
	for _, parameters := range []string{`name=""; name*=utf-8''role`, `name=""; name*0=role`} {
		if v, err := e.Judge(t.Context(), post("multipart/form-data; boundary=XbX", field(parameters, "admin")+end)); err != nil || !v.Refused {
			t.Errorf("%s: %+v %v", parameters, v, err)
		}
	}
}

// max_body limits what the client sent, although the inspected copy has additional names.
func TestReleased_ExtendedNamesDoNotCountAsBody(t *testing.T) {
	body := func(last string) string {
		field := "--XbX\nContent-Disposition:form-data;name*0=" + strings.Repeat("a", 300) + "\n\nb\n"
		return strings.Repeat(field, 20) + "--XbX\nContent-Disposition:form-data;name*0=role\n\n" + last + "\n--XbX--\n"
	}
	e := engineOf(t, &pb.Waf{MaxBody: uint32(len(body("guest"))), Rules: []*pb.WafRule{{Id: 1, In: "arg:role", Pattern: "^admin$"}}})
	for last, status := range map[string]int{"guest": 0, "admin": 403, "guests": 413} {
		if v, err := e.Judge(t.Context(), post("multipart/form-data; boundary=XbX", body(last))); err != nil || v.Status != status {
			t.Errorf("%s: %+v %v, want %d", last, v, err, status)
		}
	}
}
