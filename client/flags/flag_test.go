package flags_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/structpb"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
)

// withRules returns a boolean flag that is off by default.
func withRules(t rapid.TB, rules string) *flags.Flag {
	t.Helper()
	f, err := flags.Parse([]byte(`{"name": "f", "variants": {"on": true, "off": false}, "default_variant": "off", "rules": [` + rules + `]}`))
	if err != nil {
		t.Fatalf("%s: %v", rules, err)
	}
	return f
}

func when(t rapid.TB, condition string) *flags.Flag {
	t.Helper()
	return withRules(t, `{"name": "r", "when": [{`+condition+`}], "variant": "on"}`)
}

func TestEvaluate_GoTypes(t *testing.T) {
	type plan string
	var cycle any
	cycle = &cycle
	in, nested := when(t, `"attribute": "a", "in": [7, 0.1, "pro", true]`), when(t, `"attribute": "a.b", "in": [7, "pro"]`)
	exists := when(t, `"attribute": "a", "exists": true`)
	for _, tt := range []struct {
		flag    *flags.Flag
		yes, no []any
	}{
		{
			in,
			[]any{7, int8(7), int64(7), uint(7), uint64(7), float32(7), float32(0.1), json.Number("7.0"), plan("pro"), new("pro"), new(true), []string{"x", "pro"}, []int{7}, [1]plan{"pro"}, &[]any{7}},
			[]any{"7", json.Number("pro"), math.NaN(), []string(nil), [][]int{{7}}, struct{}{}, time.Time{}, cycle, func() {}},
		},
		{
			nested,
			[]any{map[string]string{"b": "pro"}, map[string]int{"b": 7}, map[plan]any{"b": []plan{"pro"}}, flags.Context{"b": 7}},
			[]any{map[string]string(nil), map[int]int{0: 7}, map[string]int{"c": 7}, []string{"b"}},
		},
		{exists, []any{struct{}{}, []string(nil), new(0)}, []any{nil, (*string)(nil)}},
	} {
		for i, v := range append(tt.yes, tt.no...) {
			if got := tt.flag.Evaluate(flags.Context{"a": v}); got.Value != (i < len(tt.yes)) {
				t.Errorf("value %d (%T): %+v", i, v, got)
			}
		}
	}
}

func TestEvaluate_DoesNotAllocate(t *testing.T) {
	f := withRules(t, `{"name": "all", "when": [
		{"attribute": "groups", "in": ["beta"], "not_in": ["banned"]}, {"attribute": "age", "at_least": 18},
		{"attribute": "app.version", "version_at_least": "2.0.0-rc.1"}, {"attribute": "email", "ends_with": ["@example.com"]}
	], "split": [{"variant": "on", "percent": 100}]}`)
	ctx := flags.Context{
		flags.TargetingKey: int64(123456), "groups": []string{"a", "beta"}, "age": json.Number("30"),
		"app": map[string]string{"version": "v2.0.0-rc.2+b"}, "email": "a@example.com",
	}
	var got flags.Result
	if n := testing.AllocsPerRun(100, func() { got = f.Evaluate(ctx) }); n != 0 || got != (flags.Result{Value: true, Variant: "on", Reason: flags.ReasonSplit, Rule: "all"}) {
		t.Errorf("%v allocations: %+v", n, got)
	}
}

func TestSplit_IsProportionalAndSticky(t *testing.T) {
	splitAt := func(percent int) *flags.Flag {
		return withRules(t, fmt.Sprintf(`{"split": [{"variant": "on", "percent": %d}, {"variant": "off", "percent": %d}]}`, percent, 100-percent))
	}
	small, large, on := splitAt(10), splitAt(20), 0
	for id := range 20_000 {
		if ctx := (flags.Context{flags.TargetingKey: id}); small.Evaluate(ctx).Variant == "on" {
			if on++; large.Evaluate(ctx).Variant != "on" {
				t.Fatalf("%d lost its variant when the share grew", id)
			}
		}
	}
	if on < 1850 || on > 2150 {
		t.Errorf("%d of 20,000 contexts are in a share of 10%%", on)
	}
}

func TestVersions_AreTotallyOrdered(t *testing.T) {
	versions := rapid.StringMatching(`v?[01](\.0?[01]){0,2}(-[01a-]{1,2}(\.[01a]{1,2}){0,2})?(\+b)?`)
	rapid.Check(t, func(t *rapid.T) {
		test := func(a, operator, b string) bool {
			return when(t, fmt.Sprintf(`"attribute": "v", %q: %q`, operator, b)).Evaluate(flags.Context{"v": a}).Variant == "on"
		}
		atLeast := func(a, b string) bool { return test(a, "version_at_least", b) }
		a, b, c := versions.Draw(t, "a"), versions.Draw(t, "b"), versions.Draw(t, "c")
		if !atLeast(a, a) || atLeast(a, b) == test(a, "version_less_than", b) || !atLeast(a, b) && !atLeast(b, a) || atLeast(a, b) && atLeast(b, c) && !atLeast(a, c) {
			t.Fatal("the order is inconsistent")
		}
	})
}

func TestCompile_RejectsFieldsOfLaterReleases(t *testing.T) {
	condition := &pb.FlagCondition{Attribute: "a", Exists: new(true)}
	condition.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), "x"))
	_, err := flags.Compile(&pb.Flag{
		Variants: map[string]*structpb.Value{"a": structpb.NewBoolValue(true)}, DefaultVariant: "a",
		Rules: []*pb.FlagRule{{When: []*pb.FlagCondition{condition}, Variant: "a"}},
	})
	if e, ok := errors.AsType[*flags.DefinitionError](err); !ok || e.Field != "rules[0].when[0]" || !strings.Contains(e.Hint, "upgrade") {
		t.Errorf("got %v", err)
	}
	f, err := flags.Parse([]byte(`{"name": "f", "variants": {"a": 1}, "default_variant": "a", "owner": "from a later release"}`))
	if err != nil || f.Name() != "f" || f.Type() != flags.Number || !f.Static() {
		t.Errorf("an unknown field outside the rules: %+v, %v", f, err)
	}
}
