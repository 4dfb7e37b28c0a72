package document

import (
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/flagspec"
)

func prepareFlag(text string) (*pb.Flag, error) {
	documents, err := Parse("f", []byte(text))
	if err != nil {
		return nil, err
	}
	p, err := documents[0].Expand(nil)[0].Prepare(Scope{})
	def, _ := p.Message.(*pb.Flag)
	return def, err
}

func flagWithVariants(variants string) string {
	return "{kind: flag, name: f, default_variant: a, variants: {" + variants + "}}"
}

func flagWithRules(rules string) string {
	return "{kind: flag, name: f, variants: {on: true, off: false}, default_variant: off, rules: [" + rules + "]}"
}

func flagWithCondition(operators string) string {
	return flagWithRules("{variant: on, when: [{attribute: a, " + operators + "}]}")
}

func TestFlag_UnquotedScalars(t *testing.T) {
	got, err := prepareFlag(flagWithCondition(`in: [NO, on, 7, 2.5, "007", true, 2026-01-02], starts_with: [007], version_at_least: 1.10, at_least: 0`))
	want := &pb.Flag{}
	if err := protojson.Unmarshal([]byte(`{"name": "f", "variants": {"on": true, "off": false}, "default_variant": "off", "rules": [{"variant": "on", "when": [
		{"attribute": "a", "in": ["NO", "on", 7, 2.5, "007", true, "2026-01-02"], "starts_with": ["007"], "version_at_least": "1.10", "at_least": 0}]}]}`), want); err != nil {
		t.Fatal(err)
	}
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestFlag_Errors(t *testing.T) {
	for text, want := range map[string]string{
		flagWithCondition("in: [1.10]"):                                                             `in[0]: 1.10 is ambiguous: write 1.1 for a number, or "1.10" for a string`,
		flagWithCondition("in: [007]"):                                                              `in[0]: 007 is ambiguous`,
		flagWithCondition("in: [089]"):                                                              `in[0]: 089 is ambiguous`,
		flagWithCondition("in: [+4930123]"):                                                         `+4930123 is ambiguous`,
		flagWithCondition("in: [12e4]"):                                                             `12e4 is ambiguous`,
		flagWithCondition("in: [9007199254740993]"):                                                 "too many digits",
		flagWithCondition("in: [[a]]"):                                                              "rules[0].when[0].in[0]: must be a string, a finite number or a boolean",
		flagWithCondition("in: [a, null]"):                                                          "an item of in has no value",
		flagWithCondition("in: [], exists: true"):                                                   "in is empty, which would turn this operator off",
		flagWithCondition(`contains: [""]`):                                                         "contains[0]: is empty, which would match every string",
		flagWithCondition(""):                                                                       "rules[0].when[0]: has no operator",
		flagWithCondition("matches: [a]"):                                                           `unknown field "matches"`,
		flagWithCondition("at_least: NaN"):                                                          "at_least: must be a finite number",
		flagWithCondition("version_at_least: latest"):                                               `version_at_least: "latest" is not a version`,
		flagWithRules("{variant: on, when: []}"):                                                    "when is empty, which would match every context",
		flagWithRules("{variant: maybe}"):                                                           `rules[0].variant: unknown variant "maybe" (use one of the variants: off, on)`,
		flagWithRules("{name: r}"):                                                                  "rules[0]: serves nothing (set variant or split)",
		flagWithRules("{variant: on, seed: s}"):                                                     "no effect without split",
		flagWithRules(strings.Repeat("{variant: on},", 101)):                                        "rules: has 101 entries, the limit is 100",
		flagWithRules("{variant: on, split: [{variant: on, percent: 100}]}"):                        "has both variant and split",
		flagWithRules("{split: [{variant: on, percent: 10}, {variant: off, percent: 80}]}"):         "rules[0].split: the percentages add up to 90, not 100",
		flagWithRules("{split: [{variant: on, percent: -10}, {variant: off, percent: 110}]}"):       "split[0].percent: -10 must be between 0 and 100",
		flagWithRules("{split: [{variant: on, percent: 33.333}, {variant: off, percent: 66.667}]}"): "more than two decimal places",
		flagWithVariants(""):                                                                        "a flag needs at least one variant",
		flagWithVariants("b: 1"):                                                                    `default_variant: unknown variant "a"`,
		flagWithVariants("a: yes, b: no"):                                                           "variants[a]: yes is ambiguous: write true or false",
		flagWithVariants(`a: true, b: "false"`):                                                     `"a" is of type boolean and "b" is of type string`,
		flagWithVariants("a: null"):                                                                 "has no value",
		flagWithVariants("a: .inf"):                                                                 ".inf is ambiguous",
		flagWithVariants("a: {b: !env X}"):                                                          "YAML tags are not supported",
		flagWithVariants("a: 1, a: 2"):                                                              "twice",
		flagWithVariants("a: " + strings.Repeat("[", 33) + strings.Repeat("]", 33)):                 "nested more than 32 levels",
		flagWithVariants("a: " + strings.Repeat("x", flagspec.MaxSize)):                             "a flag must not exceed 256 KiB",
		"{kind: flag, name: a/b, variants: {a: 1}, default_variant: a}":                             "not a valid flag name",
	} {
		if _, err := prepareFlag(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.200s\ngot  %v\nwant %s", text, err, want)
		}
	}
}

func TestFlag_Warnings(t *testing.T) {
	const (
		a, b  = "{attribute: a, in: [1]}", "{attribute: b, in: [1]}"
		split = "{split: [{variant: on, percent: 100}]}"
	)
	for text, want := range map[string]string{
		flagWithRules("{variant: on}, " + split):                                                      "rules[1] is unreachable",
		flagWithRules(split + ", " + split):                                                           "rules[1] is unreachable",
		flagWithRules(split + ", {variant: on}"):                                                      "",
		flagWithRules("{variant: on, when: [" + a + "]}, {variant: on, when: [" + b + "," + a + "]}"): "rules[1] is unreachable",
		flagWithRules("{variant: on, when: [" + b + "," + a + "]}, {variant: on, when: [" + a + "]}"): "",
		flagWithCondition("exists: false"):                                                            "",
		flagWithCondition("exists: false, not_in: [a]"):                                               "is never true",
		flagWithCondition("at_least: 5, less_than: 5"):                                                "is never true",
	} {
		def, err := prepareFlag(text)
		if got := strings.Join(flagspec.Warnings(def), "\n"); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}

// A flag applies unchanged after `get` has printed it as a document, as JSON or as YAML.
func TestFlag_RoundTrip(t *testing.T) {
	texts := rapid.OneOf(rapid.SampledFrom([]string{"on", "NO", "y", "007", "089", "1.10", "12e4", "null", "true", "", "~", "2026-01-02", "a\n", " a\nb", "0x1F", "1_000"}),
		rapid.StringMatching(`[ #:|>'"a~é0-9.e-]{0,6}`))
	numbers := rapid.OneOf(rapid.Float64Range(-1e30, 1e30), rapid.SampledFrom([]float64{0, 1e-7, 1e6, 1e19, 1e20, 1e21, 1 << 53, 1 << 62, math.MaxFloat64}))
	scalars := rapid.OneOf(texts.AsAny(), numbers.AsAny(), rapid.Bool().AsAny())
	rapid.Check(t, func(t *rapid.T) {
		value := func(v any) *structpb.Value {
			converted, err := structpb.NewValue(v)
			if err != nil {
				t.Fatal(err)
			}
			return converted
		}
		variant := scalars.Draw(t, "variant")
		if rapid.Bool().Draw(t, "object") {
			variant = map[string]any{texts.Draw(t, "key"): []any{variant, nil, map[string]any{}, []any{}}}
		}
		def := &pb.Flag{
			Name: "f", Variants: map[string]*structpb.Value{"on": value(variant)}, DefaultVariant: "on",
			Rules: []*pb.FlagRule{{Variant: "on", When: []*pb.FlagCondition{{Attribute: "a", In: []*structpb.Value{value(scalars.Draw(t, "operand"))}, AtLeast: new(0.0)}}}},
		}
		document, err := Describe("flag", def)
		if err != nil {
			t.Fatal(err)
		}
		def.Meta = &pb.Meta{Version: 1}
		asJSON := []byte(protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Format(def))
		asYAML, err := yaml.JSONToYAML(asJSON)
		if err != nil {
			t.Fatal(err)
		}
		def.Meta = nil
		for _, text := range [][]byte{document, asJSON, asYAML} {
			got, err := prepareFlag(string(text))
			if err != nil {
				t.Fatalf("%v in\n%s", err, text)
			}
			if got.Meta = nil; !proto.Equal(got, def) {
				t.Fatalf("%v became %v through\n%s", def, got, text)
			}
		}
	})
}
