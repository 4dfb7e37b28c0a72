package flags

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
)

const upgradeHint = "upgrade to the release that wrote the flag"

// Compile validates a definition and prepares it for evaluation. The error is a [*DefinitionError].
// The result does not refer to def.
func Compile(def *pb.Flag) (*Flag, error) {
	f := &Flag{name: def.GetName()}
	if err := f.setVariants(def.GetVariants()); err != nil {
		return nil, err
	}
	reason := ReasonDefault
	switch {
	case def.GetDisabled():
		reason = ReasonDisabled
	case len(def.GetRules()) == 0:
		reason = ReasonStatic
	}
	var err error
	if f.fallback, err = f.result("default_variant", def.GetDefaultVariant(), reason, ""); err != nil {
		return nil, err
	}
	for i, r := range def.GetRules() {
		compiled, err := f.compileRule(indexed("rules", i), r)
		if err != nil {
			return nil, err
		}
		if !def.GetDisabled() {
			f.rules = append(f.rules, compiled)
		}
	}
	return f, nil
}

func (f *Flag) setVariants(variants map[string]*structpb.Value) error {
	if len(variants) == 0 {
		return invalid("variants", "a flag needs at least one variant").withHint(`for example, {"on": true, "off": false}`)
	}
	f.variants = make(map[string]any, len(variants))
	names := slices.Sorted(maps.Keys(variants))
	f.typ = TypeOf(variants[names[0]])
	for _, name := range names {
		switch t := TypeOf(variants[name]); {
		case t == "":
			return invalid("variants["+name+"]", "must be a boolean, a string, a finite number, an object or a list")
		case t != f.typ:
			return invalid("variants", "all variants must have the same type, but %.80q is of type %s and %.80q is of type %s", names[0], f.typ, name, t).
				withHint("quote a value to make it a string, or use a separate flag for each type")
		}
		f.variants[name] = variants[name].AsInterface()
	}
	return nil
}

// TypeOf returns the type of a variant's value, or "" for null, NaN and infinity.
func TypeOf(v *structpb.Value) Type {
	switch v.GetKind().(type) {
	case *structpb.Value_BoolValue:
		return Boolean
	case *structpb.Value_StringValue:
		return String
	case *structpb.Value_StructValue, *structpb.Value_ListValue:
		return Object
	case *structpb.Value_NumberValue:
		if finite(v.GetNumberValue()) {
			return Number
		}
	}
	return ""
}

func finite(n float64) bool { return !math.IsNaN(n) && !math.IsInf(n, 0) }

// result returns the result that serves a variant.
func (f *Flag) result(field, variant, reason, rule string) (Result, error) {
	if v, ok := f.variants[variant]; ok {
		return Result{Value: v, Variant: variant, Reason: reason, Rule: rule}, nil
	}
	hint := "use one of the variants: " + strings.Join(slices.Sorted(maps.Keys(f.variants)), ", ")
	if variant == "" {
		return Result{}, invalid(field, "is required").withHint(hint)
	}
	return Result{}, invalid(field, "unknown variant %.80q", variant).withHint(hint)
}

// checkKnown rejects a message with a field from a later release. Ignoring the field could make a
// rule match more contexts than intended.
func checkKnown(field string, m proto.Message) error {
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return invalid(field, "has a field that this version does not support").withHint(upgradeHint)
	}
	return nil
}

func (f *Flag) compileRule(field string, def *pb.FlagRule) (r rule, err error) {
	if err := checkKnown(field, def); err != nil {
		return rule{}, err
	}
	for i, c := range def.GetWhen() {
		compiled, err := compileCondition(indexed(field+".when", i), c)
		if err != nil {
			return rule{}, err
		}
		r.when = append(r.when, compiled)
	}
	switch hasVariant, hasSplit := def.GetVariant() != "", len(def.GetSplit()) > 0; {
	case hasVariant && hasSplit:
		err = invalid(field, "has both variant and split").withHint("remove one of them")
	case hasVariant:
		r.result, err = f.result(field+".variant", def.GetVariant(), ReasonTargetingMatch, def.GetName())
	case hasSplit:
		r.split, err = f.compileSplit(field+".split", def)
	default:
		err = invalid(field, "serves nothing").withHint("set variant or split")
	}
	return r, err
}

func (f *Flag) compileSplit(field string, def *pb.FlagRule) (*split, error) {
	s := &split{by: attributeNamed(cmp.Or(def.GetSplitBy(), TargetingKey)), seed: cmp.Or(def.GetSeed(), f.name)}
	var end uint64
	for i, part := range def.GetSplit() {
		at := indexed(field, i)
		if err := checkKnown(at, part); err != nil {
			return nil, err
		}
		result, err := f.result(at+".variant", part.GetVariant(), ReasonSplit, def.GetName())
		if err != nil {
			return nil, err
		}
		percent := part.GetPercent()
		size := math.Round(percent * 100)
		switch {
		case !finite(percent) || percent < 0 || percent > 100:
			return nil, invalid(at+".percent", "%v must be between 0 and 100", percent)
		case math.Abs(percent*100-size) > 1e-6:
			return nil, invalid(at+".percent", "%v has more than two decimal places", percent).
				withHint("round the shares, for example to 33.33, 33.33 and 33.34")
		}
		end += uint64(size)
		s.shares = append(s.shares, share{end, result})
	}
	if end != buckets {
		return nil, invalid(field, "the percentages add up to %v, not 100", float64(end)/100).
			withHint("list every share, including that of the default variant")
	}
	return s, nil
}
