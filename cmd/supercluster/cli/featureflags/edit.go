package featureflags

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// edit is the change that the arguments of `flag set` describe.
type edit struct {
	defaultVariant, description *string
	variants, split             []string
	noSplit, disable, enable    bool
}

func (e *edit) check() error {
	switch {
	case e.disable && e.enable:
		return fault.Field("--disable", "cannot be combined with --enable")
	case e.noSplit && len(e.split) > 0:
		return fault.Field("--no-split", "cannot be combined with --split")
	case e.defaultVariant == nil && e.description == nil && len(e.variants)+len(e.split) == 0 && !e.noSplit && !e.disable && !e.enable:
		return fault.New(fault.Invalid, "there is nothing to set").WithHint("specify a VARIANT such as on or off, or an option such as --split")
	}
	return nil
}

// newFlag prepares a flag that does not exist for apply.
func (e *edit) newFlag(def *pb.Flag) (*pb.Flag, error) {
	isBoolean := func(variant string) bool { return variant == "on" || variant == "off" }
	switch {
	case len(e.variants) > 0 && e.defaultVariant == nil:
		return nil, fault.Field("VARIANT", "is required, because flag %q does not exist yet", def.GetName()).WithHint("name its default variant")
	case len(e.variants) > 0:
	case e.defaultVariant == nil && len(e.split) > 0, e.defaultVariant != nil && isBoolean(*e.defaultVariant):
		def.Variants = map[string]*structpb.Value{"on": structpb.NewBoolValue(true), "off": structpb.NewBoolValue(false)}
		def.DefaultVariant = "off"
	default:
		return nil, fault.New(fault.NotFound, "there is no flag %q", def.GetName()).
			WithHint("to create it, use the VARIANT on or off, or define its variants with --variant NAME=VALUE")
	}
	return def, nil
}

// apply changes a flag. The server validates the result.
func (e *edit) apply(def *pb.Flag) error {
	if err := e.setVariants(def); err != nil {
		return err
	}
	if e.defaultVariant != nil {
		def.DefaultVariant = *e.defaultVariant
	}
	if e.description != nil {
		def.Description = *e.description
	}
	if e.disable || e.enable {
		def.Disabled = e.disable
	}
	if e.noSplit && finalSplit(def) != nil {
		def.Rules = def.Rules[:len(def.Rules)-1]
	}
	if len(e.split) > 0 {
		return e.setSplit(def)
	}
	return nil
}

func (e *edit) setVariants(def *pb.Flag) error {
	existing := flags.TypeOf(def.GetVariants()[def.GetDefaultVariant()])
	if def.Variants == nil {
		def.Variants = map[string]*structpb.Value{}
	}
	var seen []string
	for _, pair := range e.variants {
		name, text, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return fault.Field("--variant", "%q is not of the form NAME=VALUE", pair)
		}
		if slices.Contains(seen, name) {
			return fault.Field("--variant", "%q is specified twice", name)
		}
		seen = append(seen, name)
		v, err := variantValue(existing, text)
		if err != nil {
			return err
		}
		def.Variants[name] = v
	}
	return nil
}

// variantValue reads a value for a flag of a type, which is empty for a new flag.
func variantValue(existing flags.Type, text string) (*structpb.Value, error) {
	if existing == flags.String && !strings.HasPrefix(text, `"`) {
		return structpb.NewStringValue(text), nil
	}
	number := &structpb.Value{}
	if number.UnmarshalJSON([]byte(text)) == nil && flags.TypeOf(number) == flags.Number {
		return number, nil // including 1.0 and 9.90
	}
	return parseValue("--variant", text)
}

// finalSplit returns the last rule if it is a split without conditions, and otherwise nil.
func finalSplit(def *pb.Flag) *pb.FlagRule {
	if n := len(def.GetRules()); n > 0 {
		if last := def.GetRules()[n-1]; len(last.GetWhen()) == 0 && len(last.GetSplit()) > 0 {
			return last
		}
	}
	return nil
}

func (e *edit) setSplit(def *pb.Flag) error {
	var shares []*pb.FlagShare
	for _, pair := range e.split {
		variant, text, _ := strings.Cut(strings.TrimSpace(pair), "=")
		percent, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
		if err != nil || variant == "" {
			return fault.Field("--split", "%q is not of the form VARIANT=PERCENT", pair).WithHint("for example, --split on=10,off=90")
		}
		shares = append(shares, &pb.FlagShare{Variant: variant, Percent: percent})
	}
	rule := finalSplit(def)
	if rule == nil {
		rule = &pb.FlagRule{}
		def.Rules = append(def.Rules, rule)
	}
	// Another order would move contexts to other variants.
	position := func(s *pb.FlagShare) int {
		if i := slices.IndexFunc(rule.GetSplit(), func(old *pb.FlagShare) bool { return old.GetVariant() == s.GetVariant() }); i >= 0 {
			return i
		}
		return len(rule.GetSplit())
	}
	slices.SortStableFunc(shares, func(a, b *pb.FlagShare) int { return cmp.Compare(position(a), position(b)) })
	rule.Split = shares
	return nil
}

// warnings returns the reasons why the edited flag may not behave as the arguments suggest.
func (e *edit) warnings(def *pb.Flag) (all []string) {
	if len(e.split) > 0 && def.GetDisabled() && !e.disable {
		all = append(all, "the split has no effect while the flag is disabled: add --enable")
	}
	if e.noSplit && slices.ContainsFunc(def.GetRules(), func(r *pb.FlagRule) bool { return len(r.GetSplit()) > 0 }) {
		all = append(all, "other rules still have a split: edit them with `flag get` and `apply`")
	}
	if e.defaultVariant == nil || def.GetDisabled() || len(e.split) > 0 {
		return all
	}
	overriding := 0
	for _, r := range def.GetRules() {
		other := func(s *pb.FlagShare) bool { return s.GetVariant() != def.GetDefaultVariant() && s.GetPercent() > 0 }
		if r.GetVariant() != "" && r.GetVariant() != def.GetDefaultVariant() || slices.ContainsFunc(r.GetSplit(), other) {
			overriding++
		}
	}
	if overriding > 0 {
		all = append(all, fmt.Sprintf("%s can still serve another variant: add --disable to serve %q to everyone",
			cli.CountText(overriding, "rule"), def.GetDefaultVariant()))
	}
	return all
}
