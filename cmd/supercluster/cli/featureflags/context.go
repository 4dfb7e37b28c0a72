package featureflags

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
)

// contextFlag is --context of `flag eval`. It hides the global flag of that name, and passes on the
// values that are not attributes.
type contextFlag struct {
	cmd    *cobra.Command
	values []string
}

func (f *contextFlag) Type() string   { return "stringArray" }
func (f *contextFlag) String() string { return strings.Join(f.values, ",") }

func (f *contextFlag) Set(text string) error {
	if text == "" {
		return fault.New(fault.Invalid, "is empty")
	}
	if !strings.Contains(text, "=") && !startsLikeJSON(text) {
		return f.cmd.Root().PersistentFlags().Set("context", text)
	}
	f.values = append(f.values, text)
	return nil
}

// addAttributes adds the attributes in the values of a flag.
func addAttributes(to *structpb.Struct, flag string, values []string) error {
	for _, text := range values {
		fields, err := parseAttributes(flag, text)
		if err != nil {
			return err
		}
		for name, v := range fields {
			if err := addAttribute(to, flag, name, v); err != nil {
				return err
			}
		}
	}
	return nil
}

func parseAttributes(flag, text string) (map[string]*structpb.Value, error) {
	if strings.HasPrefix(text, "{") {
		v, err := parseValue(flag, text)
		return v.GetStructValue().GetFields(), err
	}
	name, value, found := strings.Cut(text, "=")
	if !found || name == "" || startsLikeJSON(name) {
		return nil, fault.Field(flag, "%.80q is neither KEY=VALUE nor a JSON object", text)
	}
	v, err := parseValue(flag, value)
	return map[string]*structpb.Value{name: v}, err
}

func addAttribute(to *structpb.Struct, flag, name string, v *structpb.Value) error {
	if _, twice := to.GetFields()[name]; twice {
		return fault.Field(flag, "the attribute %q is specified twice", name).WithHint(`write several values as a list: 'groups=["a","b"]'`)
	}
	to.Fields[name] = v
	return nil
}

// contextWarnings returns the likely mistakes in a context: an attribute that was read as a number
// or boolean but is compared with strings, and a missing key for a split.
func contextWarnings(def *pb.Flag, attributes *structpb.Struct, result *pb.FlagEvaluation) (all []string) {
	for _, r := range def.GetRules() {
		for _, c := range r.GetWhen() {
			v := attributes.GetFields()[c.GetAttribute()]
			if t := flags.TypeOf(v); (t == flags.Number || t == flags.Boolean) && expectsString(c, valueText(v)) {
				all = append(all, fmt.Sprintf(`%s is a %s, but a rule expects a string: use --attribute '%[1]s="%[3]s"'`, c.GetAttribute(), t, valueText(v)))
			}
		}
		byDefaultKey := len(r.GetSplit()) > 0 && (r.GetSplitBy() == "" || r.GetSplitBy() == flags.TargetingKey)
		if byDefaultKey && result.GetReason() == flags.ReasonDefault && attributes.GetFields()[flags.TargetingKey] == nil {
			all = append(all, "a split does not apply without --targeting-key")
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func expectsString(c *pb.FlagCondition, text string) bool {
	return c.GetVersionAtLeast()+c.GetVersionLessThan() != "" || len(c.GetStartsWith())+len(c.GetEndsWith())+len(c.GetContains()) > 0 ||
		slices.ContainsFunc(slices.Concat(c.GetIn(), c.GetNotIn()), func(v *structpb.Value) bool { return v.GetStringValue() == text })
}
