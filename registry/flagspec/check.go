package flagspec

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// MaxSize is the maximum encoded size of a flag, in bytes. Every node and client holds it in memory.
const MaxSize = 256 << 10

const (
	maxName        = 128
	maxDescription = 1024
	maxVariants    = 64
	maxRules       = 100
	maxConditions  = 16
	maxShares      = 100
	maxAttribute   = 256
	maxSeed        = 128
	maxVersion     = 128
	// maxAffixes limits the operands of the operators that compare them one by one.
	maxAffixes = 100
	// maxDepth keeps a value within the nesting limits of the JSON parsers that clients use.
	maxDepth = 32
)

var nameForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// Name checks the name of a flag.
func Name(field, name string) error {
	if name == "" {
		return fault.Field(field, "is empty")
	}
	if err := valid.Text(field, name, maxName); err != nil {
		return err
	}
	if !nameForm.MatchString(name) {
		return fault.Field(field, "%s is not a valid flag name", valid.Quote(name)).
			WithHint("use letters, digits, `-`, `_` and `.`, starting with a letter or digit")
	}
	return nil
}

// Check validates a flag, except for its name.
func Check(def *pb.Flag) error {
	if n := proto.Size(def); n > MaxSize {
		return fault.Oversized("flag", "a flag", n, MaxSize).
			WithHint("store large values as config entries, and target a group attribute instead of listing its members")
	}
	err := cmp.Or(
		valid.Text("flag.description", def.GetDescription(), maxDescription),
		checkVariants(def.GetVariants()),
		atMost("flag.rules", len(def.GetRules()), maxRules),
	)
	for i, r := range def.GetRules() {
		err = cmp.Or(err, checkRule(valid.Indexed("flag.rules", i), r))
	}
	if err != nil {
		return err
	}
	_, err = flags.Compile(def)
	if e, ok := errors.AsType[*flags.DefinitionError](err); ok {
		return fault.Field("flag."+e.Field, "%s", e.Message).WithHint("%s", e.Hint)
	}
	return err
}

func atMost(field string, n, limit int) error {
	if n > limit {
		return fault.Field(field, "has %d entries, the limit is %d", n, limit)
	}
	return nil
}

func checkVariants(variants map[string]*structpb.Value) error {
	if err := atMost("flag.variants", len(variants), maxVariants); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(variants)) {
		if name == "" {
			return fault.Field("flag.variants", "a variant has an empty name")
		}
		if err := valid.Line("flag.variants", name, valid.MaxLabel); err != nil {
			return err
		}
		if err := checkJSON("flag.variants["+name+"]", variants[name], maxDepth); err != nil {
			return err
		}
	}
	return nil
}

// checkJSON rejects values that gRPC can carry but JSON cannot.
func checkJSON(field string, v *structpb.Value, depth int) error {
	if _, null := v.GetKind().(*structpb.Value_NullValue); !null && flags.TypeOf(v) == "" {
		return fault.Field(field, "contains a value that JSON cannot represent, such as NaN or infinity")
	}
	if depth == 0 && flags.TypeOf(v) == flags.Object {
		return fault.Field(field, "is nested more than %d levels deep", maxDepth)
	}
	items := v.GetListValue().GetValues()
	fields := v.GetStructValue().GetFields()
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		items = append(items, fields[key])
	}
	for _, item := range items {
		if err := checkJSON(field, item, depth-1); err != nil {
			return err
		}
	}
	return nil
}

func checkRule(field string, r *pb.FlagRule) error {
	if len(r.GetSplit()) == 0 && (r.GetSplitBy() != "" || r.GetSeed() != "") {
		return fault.Field(field, "split_by and seed have no effect without split").WithHint("add split, or remove them")
	}
	err := cmp.Or(
		valid.Line(field+".name", r.GetName(), valid.MaxLabel),
		valid.Line(field+".split_by", r.GetSplitBy(), maxAttribute),
		valid.Line(field+".seed", r.GetSeed(), maxSeed),
		atMost(field+".split", len(r.GetSplit()), maxShares),
		atMost(field+".when", len(r.GetWhen()), maxConditions),
	)
	for i, c := range r.GetWhen() {
		err = cmp.Or(err, checkCondition(valid.Indexed(field+".when", i), c))
	}
	return err
}

func checkCondition(field string, c *pb.FlagCondition) error {
	return cmp.Or(
		valid.Line(field+".attribute", c.GetAttribute(), maxAttribute),
		checkAffixes(field+".starts_with", c.GetStartsWith()),
		checkAffixes(field+".ends_with", c.GetEndsWith()),
		checkAffixes(field+".contains", c.GetContains()),
		valid.Text(field+".version_at_least", c.GetVersionAtLeast(), maxVersion),
		valid.Text(field+".version_less_than", c.GetVersionLessThan(), maxVersion),
	)
}

func checkAffixes(field string, texts []string) error {
	if i := slices.Index(texts, ""); i >= 0 {
		return fault.Field(valid.Indexed(field, i), "is empty, which would match every string").WithHint("remove it, or use `exists: true`")
	}
	return atMost(field, len(texts), maxAffixes)
}
