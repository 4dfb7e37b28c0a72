//go:build integration

package server

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"

	provider "github.com/open-feature/go-sdk-contrib/providers/ofrep"
	"github.com/open-feature/go-sdk/openfeature"
	"google.golang.org/protobuf/encoding/protowire"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

const (
	ofrepFlags   = "/ofrep/v1/evaluate/flags"
	checkoutFlag = `{"name": "checkout", "variants": {"on": true, "off": false}, "default_variant": "off",
		"rules": [{"name": "pro", "when": [{"attribute": "plan", "in": ["pro"]}], "variant": "on"}]}`
)

func newFlagHarness(t *testing.T, change ...func(*Config)) *harness {
	t.Helper()
	h := newHarness(t, change...)
	if _, err := h.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}); err != nil {
		t.Fatal(err)
	}
	h.putFlag(t, checkoutFlag)
	return h
}

func (h *harness) putFlag(t *testing.T, def string) {
	t.Helper()
	if a := h.do(t, "PUT", "/api/v1/resources", `{"resource": {"flag": `+def+`}}`); a.status != http.StatusOK {
		t.Fatalf("%s: %s", def, a.text)
	}
}

func (a answer) want(t *testing.T, status int, text string) {
	t.Helper()
	if a.status != status || !strings.Contains(a.text, text) {
		t.Errorf("got %d %s, want %d %s", a.status, a.text, status, text)
	}
}

func TestOFREP_Vectors(t *testing.T) {
	var vectors struct {
		Cases, Invalid []struct {
			Name        string
			Flag        json.RawMessage
			Evaluations []struct {
				Context         json.RawMessage
				Variant, Reason string
				Value           any
			}
		}
	}
	data, err := os.ReadFile("../../client/flags/testdata/vectors.json")
	if err == nil {
		err = json.Unmarshal(data, &vectors)
	}
	if err != nil || len(vectors.Cases) == 0 {
		t.Fatalf("cannot read the vectors: %v", err)
	}
	h := newFlagHarness(t)
	for _, c := range vectors.Cases {
		h.putFlag(t, string(c.Flag))
		name := parsed(t, &pb.Flag{}, string(c.Flag)).GetName()
		for _, want := range c.Evaluations {
			body := `{"context": ` + string(want.Context) + `}`
			native, _ := h.do(t, "POST", "/api/v1/flag-evaluation/"+name, body).json["evaluation"].(map[string]any)
			for reason, got := range map[*string]map[string]any{
				&want.Reason: native,
				new(strings.Replace(want.Reason, "DISABLED", "STATIC", 1)): h.do(t, "POST", ofrepFlags+"/"+name, body).json,
			} {
				if got["variant"] != want.Variant || got["reason"] != *reason || !reflect.DeepEqual(got["value"], want.Value) {
					t.Errorf("%s: %s: got %v, want %s (%s)", c.Name, want.Context, got, want.Variant, *reason)
				}
			}
		}
	}
	for _, c := range vectors.Invalid {
		if a := h.do(t, "PUT", "/api/v1/resources", `{"resource": {"flag": `+string(c.Flag)+`}}`); a.status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", c.Name, a.status, a.text)
		}
	}
}

func TestOFREP_OpenFeatureSDK(t *testing.T) {
	h := newFlagHarness(t)
	h.putFlag(t, `{"name": "stopped", "variants": {"on": true, "off": false}, "default_variant": "off", "rules": [{"variant": "on"}], "disabled": true}`)
	for name, value := range map[string]string{"text": `"blue"`, "count": "3", "ratio": `1, "b": 0.5`, "theme": `{"dark": true}`} {
		h.putFlag(t, fmt.Sprintf(`{"name": %q, "variants": {"a": %s}, "default_variant": "a"}`, name, value))
	}
	if err := openfeature.SetProviderAndWait(provider.NewProvider(h.url, provider.WithClient(h.client))); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(openfeature.Shutdown)
	c, ctx, nobody := openfeature.NewDefaultClient(), t.Context(), openfeature.EvaluationContext{}
	got, err := c.BooleanValueDetails(ctx, "checkout", false, openfeature.NewEvaluationContext("u1", map[string]any{"plan": "pro"}))
	if err != nil || !got.Value || got.Variant != "on" || got.Reason != openfeature.TargetingMatchReason || got.FlagMetadata["rule"] != "pro" {
		t.Errorf("a targeted context: %+v, %v", got, err)
	}
	values := []any{
		c.Boolean(ctx, "checkout", true, nobody), c.Boolean(ctx, "stopped", true, nobody), c.String(ctx, "text", "", nobody),
		c.Int(ctx, "count", 0, nobody), c.Float(ctx, "ratio", 0, nobody), c.Object(ctx, "theme", nil, nobody),
	}
	if want := []any{false, false, "blue", int64(3), 1.0, map[string]any{"dark": true}}; !reflect.DeepEqual(values, want) {
		t.Errorf("got %v, want %v", values, want)
	}
	for name, code := range map[string]openfeature.ErrorCode{"missing": openfeature.FlagNotFoundCode, "text": openfeature.TypeMismatchCode} {
		if got, _ := c.BooleanValueDetails(ctx, name, true, nobody); !got.Value || got.ErrorCode != code {
			t.Errorf("%s: %+v", name, got)
		}
	}
	// The Python provider tells integers from floats by their spelling.
	h.do(t, "POST", ofrepFlags+"/ratio", "").want(t, 200, `"value":1.0,`)
	h.do(t, "POST", ofrepFlags+"/count", "").want(t, 200, `"value":3,`)
}

func TestOFREP_Requests(t *testing.T) {
	h := newFlagHarness(t)
	const one = ofrepFlags + "/checkout"
	for _, tt := range []struct {
		path, body, header string
		status             int
		want               string
	}{
		{one, `{"context": null}`, "", 200, `"reason":"DEFAULT"`},
		{one, "\ufeff" + `{"context": {"plan": "pro"}, "later": 1}` + "\r\n", `If-None-Match: "x"`, 200, `"value":true`},
		{ofrepFlags + "?flagConfigEtag=x&flagConfigLastModified=1", "{}", "", 200, `"key":"checkout"`},
		{one, `{"context":`, "", 400, `"key":"checkout","errorCode":"PARSE_ERROR"`},
		{ofrepFlags, `[]`, "", 400, `{"errorCode":"PARSE_ERROR"`},
		{one, `{"context": "u1"}`, "", 400, "INVALID_CONTEXT"},
		{one, `{"plan": "pro"}`, "", 400, "INVALID_CONTEXT"},
		{ofrepFlags, `{"context": {"a": "` + strings.Repeat("x", 64<<10) + `"}}`, "", 400, "INVALID_CONTEXT"},
		{ofrepFlags + "/a/b", "", "", 404, `"key":"a/b","errorCode":"FLAG_NOT_FOUND"`},
		{ofrepFlags + "/", "", "", 404, "FLAG_NOT_FOUND"},
		{ofrepFlags + "/" + strings.Repeat("x", 200), "", "", 404, "FLAG_NOT_FOUND"},
		{one, "", "X-Supercluster-Namespace: prod", 404, "has no namespace"},
		{ofrepFlags, "", "X-Supercluster-Namespace: prod", 400, "has no namespace"},
		{one, "", "X-Supercluster-Tenant: ", 400, "must have exactly one value"},
		{"/ofrep/v1/configuration", "", "", 404, "unknown path"},
	} {
		h.do(t, "POST", tt.path, tt.body, cmp.Or(tt.header, "Accept: */*")).want(t, tt.status, tt.want)
	}
	h.do(t, "GET", one, "").want(t, 405, "must be POST")
}

func TestFlagEvaluation_LimitsTheContext(t *testing.T) {
	h := newFlagHarness(t)
	text := func(n int) string { return `"` + strings.Repeat("x", n) + `"` }
	list := func(n int, item string) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	for _, tt := range []struct{ value, problem string }{
		{text(4096), ""},
		{list(256, text(64)), ""},
		{text(4097), "a string of 4097 bytes, the limit is 4096"},
		{list(1, text(4097)), "a string of 4097 bytes"},
		{list(257, "1"), "a list of 257 items, the limit is 256"},
		{`{"a": {"b": ` + list(16_000, text(0)) + `}}`, "a list of 16000 items"},
		{list(256, text(65)), "a list with 16640 bytes of strings, the limit is 16384"},
	} {
		for _, path := range []string{ofrepFlags, ofrepFlags + "/checkout", "/api/v1/flag-evaluation", "/api/v1/flag-evaluation/checkout"} {
			a := h.do(t, "POST", path, `{"context": {"plan": `+tt.value+`}}`)
			if tt.problem == "" {
				a.want(t, 200, "DEFAULT")
				continue
			}
			if a.want(t, 400, tt.problem); strings.HasPrefix(path, ofrepFlags) {
				a.want(t, 400, "INVALID_CONTEXT")
			}
		}
	}
}

// An ETag that covered only the definitions would leave a browser with the results of its previous
// context: https://github.com/open-feature/flagd/pull/2012.
func TestOFREP_ETagCoversTheResults(t *testing.T) {
	h := newFlagHarness(t)
	const free, pro = `{"context": {"targetingKey": "u1"}}`, `{"context": {"targetingKey": "u1", "plan": "pro"}}`
	tag := h.do(t, "POST", ofrepFlags, free).header.Get("ETag")
	h.put(t, "unrelated", "1")
	for _, held := range []string{tag, `"other", W/` + tag} {
		h.do(t, "POST", ofrepFlags, free, "If-None-Match: "+held).want(t, 304, "")
	}
	h.do(t, "POST", ofrepFlags, pro, "If-None-Match: "+tag).want(t, 200, `"value":true`)
	h.do(t, "DELETE", "/api/v1/resources/flag/checkout", "").want(t, 200, "")
	h.do(t, "POST", ofrepFlags, free, "If-None-Match: "+tag).want(t, 200, `{"flags":[]}`)
}

func TestOFREP_Credentials(t *testing.T) {
	w := newWorld(t)
	w.write(t, `{"role": {"tenant": "shop", "name": "page", "rules": [{"verbs": ["get"], "kinds": ["flag"], "names": ["web"]}]}}`)
	w.grant(t, "page", shop, "page", "")
	key, bearer := "X-API-Key: "+w.tokens["page"], "Authorization: Bearer "+w.tokens["page"]
	for _, headers := range [][]string{{key}, {bearer}, {key, bearer}} {
		w.do(t, "POST", ofrepFlags, "", headers...).want(t, 200, `{"flags":[{"key":"web","value":"pearl","variant":"a","reason":"STATIC"}]}`)
	}
	w.do(t, "POST", ofrepFlags+"/web", "", "X-API-Key: "+w.tokens["root"], "X-Supercluster-Tenant: rival").want(t, 200, rivalMarker)
	for _, path := range []string{ofrepFlags, ofrepFlags + "/web"} {
		w.do(t, "POST", path, "", key, "X-Supercluster-Tenant: rival").want(t, 403, "permission denied")
		w.do(t, "POST", path, "", key, "X-Supercluster-Namespace: ghost", "X-Supercluster-Tenant: ghost").want(t, 403, "permission denied")
		w.do(t, "POST", path, "", key, "Authorization: Bearer "+w.tokens["root"]).want(t, 401, "")
		w.do(t, "POST", path, "", "X-API-Key: wrong").want(t, 401, "")
		if a := w.do(t, "POST", path, "not JSON"); a.status != 401 || a.header.Get("WWW-Authenticate") == "" {
			t.Errorf("without a token: %d %v", a.status, a.header)
		}
	}
	for _, name := range []string{shopMarker, "missing"} {
		w.do(t, "POST", ofrepFlags+"/"+name, "", key).want(t, 403, "permission denied")
	}
	w.do(t, "POST", "/api/v1/flag-evaluation/web", `{"tenant": "shop"}`, key).want(t, 401, "")
}

func TestOFREP_APIKeyOverTLS(t *testing.T) {
	region := newFakeRegion(t)
	n := newTLSNode(t, region, &fakeViews{r: region})
	transport := &http.Transport{TLSClientConfig: n.clientTLS("")}
	defer transport.CloseIdleConnections()
	h := &harness{url: "https://" + n.http, client: &http.Client{Transport: transport}}
	h.do(t, "POST", ofrepFlags, "{}", "X-API-Key: "+n.token).want(t, 200, `{"flags":[]}`)
	h.do(t, "POST", ofrepFlags, "{}").want(t, 401, "")
}

func TestOFREP_Quota(t *testing.T) {
	h := newFlagHarness(t, func(c *Config) { c.Limits.ReadRate = 0.001 })
	h.do(t, "POST", ofrepFlags, "").want(t, 200, "checkout")
	if a := h.do(t, "POST", ofrepFlags, ""); a.status != 429 || a.header.Get("Retry-After") == "" {
		t.Errorf("%d %v", a.status, a.header)
	}
}

func TestOFREP_Origins(t *testing.T) {
	const page = "https://shop.example"
	h := newFlagHarness(t, func(c *Config) { c.OFREPOrigins = []string{page + ":443/"} })
	from := "Origin: " + page
	first := h.do(t, "POST", ofrepFlags, "", from, "Sec-Fetch-Site: cross-site")
	for status, a := range map[int]answer{
		204: h.do(t, "OPTIONS", ofrepFlags, "", from, "Access-Control-Request-Method: POST"),
		200: first,
		304: h.do(t, "POST", ofrepFlags, "", from, "If-None-Match: "+first.header.Get("ETag")),
		404: h.do(t, "POST", ofrepFlags+"/missing", "", from),
	} {
		// Without the second header, a page cannot read the ETag.
		if a.status != status || a.header.Get("Access-Control-Allow-Origin") != page || status != 204 && a.header.Get("Access-Control-Expose-Headers") != "*" {
			t.Errorf("got %d %v, want %d", a.status, a.header, status)
		}
	}
	for want, a := range map[string]answer{
		"ofrep.origins":        h.do(t, "POST", ofrepFlags, "", "Origin: http://shop.example"),
		"only the pages":       h.do(t, "GET", "/api/v1/resources/flag", "", from),
		"does not accept requ": h.do(t, "POST", ofrepFlags, "", from, "Host: other.example"),
	} {
		if a.want(t, 403, want); a.header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: %v", want, a.header)
		}
	}
}

// A flag with an operator from a later release fails alone, instead of matching too many contexts.
func TestOFREP_FlagFromALaterRelease(t *testing.T) {
	h := newFlagHarness(t)
	def := parsed(t, &pb.Flag{}, checkoutFlag)
	def.GetRules()[0].GetWhen()[0].ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), "x"))
	rec := ofDC2(t, record.KindFlag, "later", def)
	rec.Key.Scope = record.ScopePlaced
	txn := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnPut, Key: rec.Key, Value: rec.Value}}}
	if _, err := h.region.Propose(t.Context(), record.Op{Type: record.OpTxn, Tenant: 1, Txn: txn}); err != nil {
		t.Fatal(err)
	}
	h.do(t, "POST", ofrepFlags+"/later", "").want(t, 400, "PARSE_ERROR")
	h.do(t, "POST", ofrepFlags, "").want(t, 200, `"reason":"DEFAULT"},{"key":"later","errorCode":"PARSE_ERROR"`)
	h.do(t, "POST", "/api/v1/subscribe", `{"once": true, "targets": [{"kind": "flag", "names": ["later"]}]}`).want(t, 200, "this version does not support")
}
