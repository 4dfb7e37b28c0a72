package flags

// The reasons of a [Result]. They are the resolution reasons of OpenFeature.
const (
	// ReasonStatic means that the flag has no rules.
	ReasonStatic = "STATIC"
	// ReasonDefault means that no rule matched.
	ReasonDefault = "DEFAULT"
	// ReasonTargetingMatch means that a rule with a variant matched.
	ReasonTargetingMatch = "TARGETING_MATCH"
	// ReasonSplit means that a rule with a split matched.
	ReasonSplit = "SPLIT"
	// ReasonDisabled means that the rules were skipped because the flag is disabled.
	ReasonDisabled = "DISABLED"
	// ReasonError is for callers that return a fallback value. Evaluate never returns it.
	ReasonError = "ERROR"
)

// Type is the type that all variants of a flag share.
type Type string

// The types of flags.
const (
	Boolean Type = "boolean"
	String  Type = "string"
	Number  Type = "number"
	// Object covers objects and lists.
	Object Type = "object"
)

// Result is the outcome of an evaluation.
type Result struct {
	// Value is a bool, a string, a float64, a map[string]any or a []any. Maps and slices are shared
	// between evaluations and must not be modified.
	Value   any
	Variant string
	Reason  string
	// Rule is the name of the rule that matched. It is empty if none matched or the rule has no name.
	Rule string
}

// Flag is a compiled flag definition.
type Flag struct {
	name     string
	typ      Type
	variants map[string]any
	rules    []rule // empty if the flag is disabled
	fallback Result
}

type rule struct {
	when   []condition
	result Result // unused if the rule has a split
	split  *split
}

// Name returns the name of the flag.
func (f *Flag) Name() string { return f.name }

// Type returns the type of the flag's variants.
func (f *Flag) Type() Type { return f.typ }

// Static reports whether the result is the same for every context, because the flag is disabled or
// has no rules.
func (f *Flag) Static() bool { return len(f.rules) == 0 }

// Evaluate returns the variant for a context, which can be nil.
func (f *Flag) Evaluate(ctx Context) Result {
	for i := range f.rules {
		if result := f.rules[i].evaluate(ctx); result != nil {
			return *result
		}
	}
	return f.fallback
}

// evaluate returns nil if the rule does not match.
func (r *rule) evaluate(ctx Context) *Result {
	for i := range r.when {
		if !r.when[i].matches(ctx) {
			return nil
		}
	}
	if r.split != nil {
		return r.split.choose(ctx)
	}
	return &r.result
}
