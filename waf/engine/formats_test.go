package engine_test

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

const (
	formType = "application/x-www-form-urlencoded"
	jsonType = "application/json"
	xmlType  = "application/xml"
	sql      = "1 UNION SELECT password FROM users"
)

// inEveryFormat returns requests with one field, by content type.
func inEveryFormat(name, value string) map[string]*engine.Request {
	object, _ := json.Marshal(map[string]string{name: value})
	var escaped strings.Builder
	_ = xml.EscapeText(&escaped, []byte(value))
	all := map[string]*engine.Request{}
	for kind, body := range map[string]string{
		formType: name + "=" + url.QueryEscape(value), jsonType: string(object), "application/scim+json": string(object),
		xmlType: fmt.Sprintf("<r><%s>%s</%[1]s></r>", name, &escaped), "application/atom+xml": fmt.Sprintf("<%s>%s</%[1]s>", name, &escaped),
		"multipart/form-data; boundary=xx": fmt.Sprintf("--xx\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n--xx--\r\n", name, value),
	} {
		all[kind] = post(kind, body)
	}
	return all
}

func wantStatus(t *testing.T, e *engine.Engine, what string, r *engine.Request, want int) engine.Verdict {
	t.Helper()
	v, err := e.Judge(t.Context(), r)
	if err != nil || v.Status != want {
		t.Errorf("%s: %+v %v, want %d", what, v, err, want)
	}
	return v
}

func TestJudge_RulesMeanTheSameInEveryFormat(t *testing.T) {
	e := engineOf(t, &pb.Waf{
		Rules: []*pb.WafRule{
			{Id: 1, Pattern: "forbidden|a & b", In: "body"},
			{Id: 2, Pattern: "^banned$", In: "arg:q"},
			{Id: 3, Pattern: "^pink$|^debug$|json"},
			{Id: 4, Pattern: "old", In: "arg:json.q"},
			{Id: 5, Pattern: "root", In: "arg:user[name]"},
			{Id: 6, Pattern: `^json\.admin$`},
			{Id: 7, Pattern: "once", In: "body", Action: pb.WafAction_WAF_ACTION_SCORE, Severity: pb.WafSeverity_WAF_SEVERITY_ERROR},
			{Id: 8, Pattern: "twice", In: "body", Action: pb.WafAction_WAF_ACTION_SCORE},
			{Id: 9, Pattern: "^/admin", In: "path"},
			{Id: 10, Pattern: `\xe9\x{20ac}`},
		},
		Exceptions: []*pb.WafException{{Tag: "attack-sqli", Arg: "sql"}, {Rule: 3, Arg: "color"}, {Rule: 2, Path: "/free"}, {Tag: "attack-lfi"}},
	})
	for _, tt := range []struct {
		name, value string
		want        int
	}{
		{"a", "fine", 0},
		{"a", "forbidden", 403},
		{"a", "a & b", 403},
		{"q", "banned", 403},
		{"a", "banned", 0},
		{"qq", "banned", 0},
		{"a", "pink", 403},
		{"color", "pink", 0},
		{"sql", sql, 0},
		{"a", sql, 403},
		{"sql", "${jndi:ldap://a.example/a}", 403},
		{"a", "once & again", 0},
		{"a", "twice", 403},
		{"a", "é€", 403},
	} {
		for kind, r := range inEveryFormat(tt.name, tt.value) {
			wantStatus(t, e, fmt.Sprintf("%s=%s as %s", tt.name, tt.value, kind), r, tt.want)
		}
	}
	for body, want := range map[string]int{
		`{"a": "forb\u0069dden"}`: 403, `{"q": ["a", "banned"]}`: 403, `[{"q": "banned"}]`: 403, `{"q": "banned", "q": "a"}`: 403, `{"\u0071": "banned"}`: 403,
		`{"a": {"q": "banned"}}`: 0, `{"q": "old"}`: 403, `{"user": {"name": "root"}}`: 403, `{"debug": 1}`: 403, `{"admin": 1}`: 403,
		`{"sql": ["` + sql + `"]}`: 0, `"` + sql + `"`: 403,
	} {
		wantStatus(t, e, body, post(jsonType, body), want)
	}
	for _, body := range []string{`<r q="banned"/>`, `<s:q xmlns:s="urn:s">ban<![CDATA[ned]]></s:q>`, `<r>forb&#105;dden</r>`} {
		wantStatus(t, e, body, post(xmlType, body), 403)
	}
	for uri, want := range map[string]int{
		"/?json.debug=1": 403, "//admin": 403, "/a/..%2Fadmin": 403, "/free/a?q=banned": 0, "/free/..%2Fa?q=banned": 403, "/free/..;/a?q=banned": 403,
	} {
		wantStatus(t, e, uri, get(uri), want)
	}
}

func TestJudge_RuleSetsSeeEveryBody(t *testing.T) {
	set := &rules.Set{}
	set.Add(rules.Directive{Text: `SecRule REQUEST_BODY "forbidden" "id:1,phase:2,deny,status:406"`})
	set.Add(rules.Directive{Text: `SecRule XML:/* "pink" "id:2,phase:2,deny,status:418"`})
	p := &pb.Waf{RuleSets: []string{"own"}, Threshold: 6, Exceptions: []*pb.WafException{{Rule: 942100, Arg: "a"}}}
	e, err := engine.New(p, map[string]*rules.Set{"own": set})
	if err != nil {
		t.Fatal(err)
	}
	for kind, r := range inEveryFormat("a", "forbidden") {
		wantStatus(t, e, kind, r, 406)
	}
	wantStatus(t, e, "an excepted element", post(xmlType, "<a>pink</a>"), 418)
	wantStatus(t, e, "a core rule counts once", post(jsonType, `{"b": "java.io.File"}`), 0)
}

func picture(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return "\x89PNG\r\n\x1a\n" + string(data)
}

func TestJudge_OrdinaryBodiesPass(t *testing.T) {
	e := engineOf(t, &pb.Waf{})
	for _, tt := range []struct {
		kind, body string
		want       int
	}{
		{jsonType, `{"profile": "a"}`, 0},
		{jsonType, `{"user": {"profile": {"history": "a"}, "profiles": [1], "env": "test", "config": {"ssh": true}}}`, 0},
		{jsonType, `["teacher"]`, 0},
		{jsonType, ``, 0},
		{jsonType, `{"text": "\nMeasure", "hospitals": ["select specialty hospital"]}`, 0},
		{jsonType, `{"/etc/passwd": 1}`, 403},
		{jsonType, `{".htaccess": 1}`, 403},
		{jsonType, "\ufeff" + `{"a": 1}`, 0},
		{jsonType, `{"temperature_measurements": [` + strings.Repeat("1,", 400) + `1]}`, 0},
		{jsonType, `{"` + strings.Repeat("a", 5000) + `": [` + strings.Repeat("1,", 400) + `1]}`, 413},
		{jsonType, strings.Repeat("[", 65) + strings.Repeat("]", 65), 400},
		{jsonType, `{"a": 1} {"q": "` + sql + `"}`, 400},
		{"application/scim+json", `{"a": 1}`, 0},
		{"Application/Vnd.Shop_1.v2+JSON; charset=UTF-8", `{"a": 1}`, 0},
		{"application/hal+json", `{"a": `, 400},
		{"application/rss+xml", `<rss><channel><link>a</link></channel></rss>`, 0},
		{"text/xml", `<methodCall><params><param><value>1</value></param></params></methodCall>`, 0},
		{"text/xml", "<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?><a>K\xf6ln</a>", 0},
		{"text/xml", `<?xml version="1.0" encoding="ISO-8859-1"?><a>` + sql + `</a>`, 403},
		{"text/xml", `<?xml version="1.0" encoding="UTF-7"?><a>b</a>`, 400},
		{"image/png", picture(100), 403}, // the type is not allowed
	} {
		wantStatus(t, e, fmt.Sprintf("%s %.60q", tt.kind, tt.body), post(tt.kind, tt.body), tt.want)
	}
	r := get("/")
	r.Client, r.Headers[1][1] = "127.0.0.1", "Apache (internal dummy connection)"
	r.Headers = append(r.Headers, [2]string{"cookie", "a=<script>alert(1)</script>"})
	wantStatus(t, e, "a client that poses as Apache", r, 403)
}

func TestJudge_OrdinaryRequestsAtParanoia2(t *testing.T) {
	e := engineOf(t, &pb.Waf{Paranoia: 2, Exceptions: []*pb.WafException{{Rule: 920420}}})
	r := get("/")
	r.Headers = append(r.Headers, [2]string{"cookie", "_ga_AB12CD=GS2.1.s1747000000$o12$g1$t1747000100$j60$l0$h0"})
	wantStatus(t, e, "a cookie of Google Analytics", r, 0)
	for _, kind := range []string{"image/png", "video/mp4", "application/pdf", "application/epub+zip", "application/msword"} {
		if v := wantStatus(t, e, kind, post(kind, picture(2048)), 0); len(v.Matches) > 0 {
			t.Errorf("%s: %+v", kind, v)
		}
	}
	wantStatus(t, e, "a PDF in ASCII", post("application/pdf", "%PDF-1.4\n1 0 obj << /Type /Catalog >>\n(a; b) --"), 0)
	wantStatus(t, e, "text of an unknown type", post("application/x-own", "q="+sql), 403)
	wantStatus(t, e, "text that poses as bytes", post("text/html", "q="+sql+"&\xff"), 403)
}

func TestJudge_BodiesDoNotBecomeFieldNames(t *testing.T) {
	e := engineOf(t, &pb.Waf{})
	for _, kind := range []string{"text/plain", formType} {
		if v := wantStatus(t, e, kind, post(kind, `{"pin": "hunter2", "q": "<script>alert(1)</script>"}`), 403); strings.Contains(fmt.Sprint(v), "hunter2") {
			t.Errorf("%s: %+v", kind, v)
		}
	}
}

// A value is found wherever it is in a document, and a truncated document is rejected.
func TestJudge_RandomJSON(t *testing.T) {
	e, random := engineOf(t, &pb.Waf{Rules: []*pb.WafRule{{Id: 1, Pattern: `^pi"nk$`}}}), rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var document any = `pi"nk`
		for range 1 + random.IntN(6) {
			other := []any{nil, true, 1.5, "a", []any{}, map[string]any{}}[random.IntN(6)]
			document = []any{[]any{other, document}, []any{document, other}, map[string]any{"a": other, "b": document}, map[string]any{"": document, "z": other}}[random.IntN(4)]
		}
		text, _ := json.Marshal(document)
		wantStatus(t, e, string(text), post(jsonType, string(text)), 403)
		harmless := strings.Replace(string(text), `pi\"nk`, "red", 1)
		wantStatus(t, e, harmless, post(jsonType, harmless), 0)
		cut := harmless[:1+random.IntN(len(harmless)-1)]
		wantStatus(t, e, cut, post(jsonType, cut), 400)
	}
}
