package document

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

func parse(t rapid.TB, text string) *pb.ParseDocumentsResponse {
	t.Helper()
	resp, err := NewService().ParseDocuments(context.Background(), &pb.ParseDocumentsRequest{Text: text, Tenant: "shop", Namespace: "prod"})
	if err != nil {
		t.Fatalf("%v", err)
	}
	return resp
}

func listKinds(t *testing.T) []*pb.KindInfo {
	t.Helper()
	resp, err := NewService().ListKinds(t.Context(), nil)
	if err != nil || len(resp.GetKinds()) != len(registry.ResourceKinds()) {
		t.Fatalf("listed %d kinds: %v", len(resp.GetKinds()), err)
	}
	return resp.GetKinds()
}

func TestListKinds(t *testing.T) {
	got := map[string]string{}
	for _, k := range listKinds(t) {
		got[k.GetName()] = fmt.Sprintf("%s|%s|%s|%s|%t|%t|%t", k.GetTitle(), k.GetPlural(), k.GetScope(), k.GetField(),
			k.GetRegionWide(), k.GetConditionalPut(), k.GetConditionalDelete())
	}
	for name, want := range map[string]string{
		"route":           "Route|routes|namespace|route|false|true|true",
		"waf":             "WAF|WAFs|namespace|waf|false|true|true",
		"role":            "Role|roles|tenant|role|true|true|false",
		"placement":       "Placement|placements|namespace|placement|false|false|false",
		"backup-schedule": "Backup schedule|backup schedules|region|backup_schedule|false|true|false",
	} {
		if got[name] != want {
			t.Errorf("%s is %s, want %s", name, got[name], want)
		}
	}
}

// Each example is valid, and means the same after it is formatted.
func TestListKinds_Examples(t *testing.T) {
	for _, k := range listKinds(t) {
		if _, err := examples.ReadFile("examples/" + k.GetName() + ".yaml"); err != nil {
			t.Errorf("%s has no example: %v", k.GetName(), err)
		}
		if strings.Contains(k.GetExample(), "...\n") {
			continue // it has a placeholder for a secret
		}
		first := parse(t, k.GetExample())
		if len(first.GetDocuments()) != 1 || first.GetDocuments()[0].GetKind() != k.GetName() {
			t.Errorf("%s: %v", k.GetName(), first)
			continue
		}
		want := first.GetDocuments()[0].GetDocument()
		formatted, err := NewService().FormatResources(t.Context(), &pb.FormatResourcesRequest{Resources: []*pb.Resource{want.GetResource()}})
		if err != nil {
			t.Fatal(err)
		}
		if again := parse(t, formatted.GetTexts()[0]); len(again.GetErrors()) > 0 || !proto.Equal(again.GetDocuments()[0].GetDocument(), want) {
			t.Errorf("%v became %v", want, again)
		}
	}
}

func TestParseDocuments(t *testing.T) {
	resp := parse(t, "\ufeffkind: tenant\r\nname: a\r\nuid: b\r\n---\r\nkind: route\r\nname: shop\r\nhosts:\r\n- a.example\r\nbackends:\r\n- weight: 1\r\n  service: web\r\n")
	if len(resp.GetDocuments()) != 2 {
		t.Fatal(resp)
	}
	tenant, route := resp.GetDocuments()[0], resp.GetDocuments()[1]
	if tenant.GetTenant() != "" || len(tenant.GetWarnings()) != 1 {
		t.Errorf("tenant: %v", tenant)
	}
	if route.GetTenant() != "shop" || route.GetNamespace() != "prod" || route.GetName() != "shop" || route.GetLine() != 5 ||
		route.GetFieldLines()["backends[0].service"] != 11 || route.GetDocument().GetResource().GetRoute().GetNamespace() != "prod" {
		t.Errorf("route: %v", route)
	}
}

func TestParseDocuments_Errors(t *testing.T) {
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 12; i++ {
		laughs += fmt.Sprintf("a%d: &a%d [%sx]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	for _, tt := range []struct{ text, want string }{
		{"kind: route\nname: a: b\n", "2:8: mapping values are not allowed"},
		{"kind: route\n\nhots: [a]\n", `3:1: unknown field "hots"; did you mean "hosts"?`},
		{"kind: service\nname: Web\n", `2:7: name: "Web" is not a valid DNS label`},
		{"kind: route\nname: a\nservice: web\nhosts:\n- a.example\n- a b\n", "6:3: hosts[1]"},
		{"kind: backup-schedule\nname: a\nto: here\n", "3:5: backup_schedule.to: must be an absolute"},
		{"kind: config\nname: a\nvalue: !include secrets.txt\n", "3:8: value: YAML tags are not supported"},
		{"kind: fault\nname: a\npercent: .nan\n", "0:0: the text contains a value that no field accepts"},
		{"kind: tenant\nname: a\n---\nkind: rout\n", `4:1: unknown kind "rout"`},
		{laughs, "5:45: aliases expand to too much data"},
		{"a: &a " + strings.Repeat("x", 600_000) + "\nb: [*a, *a]", "2:9: aliases expand to too much data"},
		{"a: &a [*a]", "1:8: nested more than 100 levels deep"},
		{"a: " + strings.Repeat("[", 101) + strings.Repeat("]", 101), "1:103: nested more than 100 levels deep"},
		{strings.Repeat("- {}\n", maxDocuments+1), "0:0: the text contains more than 10000 documents"},
	} {
		resp := parse(t, tt.text)
		if len(resp.GetErrors()) != 1 || len(resp.GetDocuments()) != 0 {
			t.Errorf("%.80q: %.200v", tt.text, resp)
			continue
		}
		e := resp.GetErrors()[0]
		if got := fmt.Sprintf("%d:%d: %s", e.GetLine(), e.GetColumn(), e.GetMessage()); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%.80q: %s, want %s", tt.text, got, tt.want)
		}
	}
	if resp := parse(t, strings.Repeat("- {}\n", 500)); len(resp.GetErrors()) != maxErrors {
		t.Errorf("%d errors, want %d", len(resp.GetErrors()), maxErrors)
	}
}

func TestParseDocuments_DoesNotExpandVariables(t *testing.T) {
	t.Setenv("DOCUMENT_TEST", "expanded")
	resp := parse(t, "kind: tenant\nname: a\ndescription: ${DOCUMENT_TEST}\n")
	if got := resp.GetDocuments()[0].GetDocument().GetResource().GetTenant().GetDescription(); got != "${DOCUMENT_TEST}" {
		t.Errorf("description = %q", got)
	}
}

func TestParseDocuments_WaitsForAParser(t *testing.T) {
	s := NewService()
	for range maxParsers {
		s.parsers <- struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.ParseDocuments(ctx, &pb.ParseDocumentsRequest{}); !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v", err)
	}
}

// The server accepts exactly what `apply` accepts, and its errors are within the text.
func TestParseDocuments_AgreesWithApply(t *testing.T) {
	lines := []string{
		"kind: route", "kind: service", "name: a", "name: &n b", "service: *n", "service: web", "hosts: [a.example]", "hosts:", "- b.example",
		"---", "metadata: {a: 1}", "  x: y", "<<: {name: c}", "# note", "\t", "protocol: grpc", "'",
	}
	rapid.Check(t, func(t *rapid.T) {
		drawn := rapid.SliceOfN(rapid.SampledFrom(lines), 1, 6).Draw(t, "lines")
		text := strings.Join(drawn, "\n")
		documents, err := Parse("f", []byte(text))
		for _, d := range documents {
			_, problem := d.Prepare(Scope{})
			err = errors.Join(err, problem)
		}
		resp := parse(t, text)
		if (err == nil) != (len(resp.GetErrors()) == 0) || err == nil && len(documents) != len(resp.GetDocuments()) {
			t.Fatalf("apply: %v; server: %v", err, resp)
		}
		for _, e := range resp.GetErrors() {
			if e.GetLine() < 1 || int(e.GetLine()) > len(drawn)+1 {
				t.Fatalf("error outside the text: %v", e)
			}
		}
	})
}

func TestFormatResources_Rejects(t *testing.T) {
	route := &pb.Resource{Value: &pb.Resource_Route{Route: &pb.Route{}}}
	many := make([]*pb.Resource, maxFormatted+1)
	for i := range many {
		many[i] = route
	}
	for _, resources := range [][]*pb.Resource{{{}}, many} {
		if _, err := NewService().FormatResources(t.Context(), &pb.FormatResourcesRequest{Resources: resources}); !fault.Is(err, fault.Invalid) {
			t.Errorf("%d resources: %v", len(resources), err)
		}
	}
}
