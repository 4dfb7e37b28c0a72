package client

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
)

// The error codes of [FlagDetails], which are those of OpenFeature.
const (
	FlagNotFound     = "FLAG_NOT_FOUND"
	FlagTypeMismatch = "TYPE_MISMATCH"
)

// A FlagSet holds the definitions of feature flags and evaluates them in process. It lives as long as
// its client, and is safe for concurrent use.
type FlagSet struct{ definitions PrefixHandle[*flags.Flag] }

// Flags returns the flags of the client's namespace. The first call subscribes to them and waits as
// [Watch] does. Later calls return the same set.
func (c *Client) Flags(ctx context.Context) (*FlagSet, error) { return c.FlagsWithPrefix(ctx, "") }

// FlagsWithPrefix is [Client.Flags] for the flags whose names start with prefix. The methods of the
// set take full names.
func (c *Client) FlagsWithPrefix(ctx context.Context, prefix string) (*FlagSet, error) {
	if known, ok := c.flagSets.Load(prefix); ok && c.hub.ctx.Err() == nil {
		return known.(*FlagSet), nil
	}
	s := &FlagSet{}
	if err := s.definitions.subscribe(ctx, c, selector{Kind: "flag", Prefix: prefix}, decodeFlag); err != nil {
		return nil, err
	}
	known, lostRace := c.flagSets.LoadOrStore(prefix, s)
	if lostRace {
		s.definitions.Close()
	}
	return known.(*FlagSet), nil
}

func decodeFlag(e *pb.TargetEntry) (**flags.Flag, error) {
	f, err := flags.Parse([]byte(e.GetValue()))
	if e.GetError() != "" {
		err = errors.New(e.GetError())
	}
	if err != nil {
		return nil, fault.Wrap(fault.Decode, err, "cannot use flag %q", e.GetName())
	}
	return &f, nil
}

// Bool returns a handle for a boolean flag, which does not have to exist yet. The handle returns
// fallback while the flag is missing or has another type. It does not have to be closed.
func (s *FlagSet) Bool(name string, fallback bool) *Flag[bool] {
	return newFlag(s, name, fallback, as[bool])
}

// String is [FlagSet.Bool] for a string flag.
func (s *FlagSet) String(name, fallback string) *Flag[string] {
	return newFlag(s, name, fallback, as[string])
}

// Int is [FlagSet.Bool] for a number without a fraction.
func (s *FlagSet) Int(name string, fallback int64) *Flag[int64] {
	return newFlag(s, name, fallback, asInt)
}

// Float is [FlagSet.Bool] for a number.
func (s *FlagSet) Float(name string, fallback float64) *Flag[float64] {
	return newFlag(s, name, fallback, as[float64])
}

// Object is [FlagSet.Bool] for a map[string]any or a []any, which the caller must not modify.
func (s *FlagSet) Object(name string, fallback any) *Flag[any] {
	return newFlag(s, name, fallback, asObject)
}

// Names returns the names of all flags in ascending order.
func (s *FlagSet) Names() []string { return slices.Sorted(maps.Keys(s.definitions.All())) }

// Rejected returns the errors of the flags whose current definition cannot be used, by name. Such a
// flag keeps its previous definition, or is missing from the set.
func (s *FlagSet) Rejected() map[string]error { return s.definitions.Rejected() }

// OnChange calls f with the sorted names of the flags that were created, changed or deleted since
// its previous call. See [Handle.OnChange].
func (s *FlagSet) OnChange(f func(names []string)) (stop func()) {
	t := s.definitions.handle.target
	t.mu.Lock() // so that no revision is published between the two steps
	defer t.mu.Unlock()
	seen := s.definitions.All()
	return s.definitions.OnChange(func(current map[string]*flags.Flag) {
		var names []string
		for name, flag := range current {
			if seen[name] != flag {
				names = append(names, name)
			}
		}
		for name := range seen {
			if current[name] == nil {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		if seen = current; len(names) > 0 {
			f(names)
		}
	})
}

// Status returns the current status.
func (s *FlagSet) Status() Status { return s.definitions.Status() }

// Overrides returns the sorted names of the flags for which the region serves a temporary override.
func (s *FlagSet) Overrides() []string { return s.definitions.Overrides() }

// OnStatus calls f whenever a field of the status other than Age changes.
func (s *FlagSet) OnStatus(f func(Status)) (stop func()) { return s.definitions.OnStatus(f) }

// FlagDetails is the value of a flag with the reason for it.
type FlagDetails[T any] struct {
	Value   T
	Variant string
	// Reason is one of the Reason constants of package flags.
	Reason string
	// Rule is the name of the rule that matched, if it has one.
	Rule string
	// ErrorCode is FlagNotFound or FlagTypeMismatch if Value is the fallback, and otherwise empty.
	ErrorCode string
}

// A Flag evaluates one feature flag. It never fails or blocks, and is safe for concurrent use.
type Flag[T any] struct {
	set      *atomic.Pointer[table[*flags.Flag]]
	resolved atomic.Pointer[resolvedFlag[T]]
	name     string
	fallback T
	convert  func(any) (T, bool)
}

// resolvedFlag is the state of a flag in one version of its set. The first reader after a change
// computes it, so the set does not have to know its handles.
type resolvedFlag[T any] struct {
	version *table[*flags.Flag]
	// value is the result for an empty context.
	value T
	// targeted is the definition if its result depends on the context.
	targeted *flags.Flag
}

func newFlag[T any](s *FlagSet, name string, fallback T, convert func(any) (T, bool)) *Flag[T] {
	f := &Flag[T]{set: &s.definitions.handle.value, name: name, fallback: fallback, convert: convert}
	f.resolve()
	return f
}

func (f *Flag[T]) resolve() *resolvedFlag[T] {
	r := &resolvedFlag[T]{version: f.set.Load(), value: f.fallback}
	if it := r.version.find(f.name); it != nil {
		if r.value = f.evaluate(it.value, nil); !it.value.Static() {
			r.targeted = it.value
		}
	}
	f.resolved.Store(r)
	return r
}

func (f *Flag[T]) evaluate(definition *flags.Flag, ctx flags.Context) T {
	if value, ok := f.convert(definition.Evaluate(ctx).Value); ok {
		return value
	}
	return f.fallback
}

// Get returns the value for an empty context.
func (f *Flag[T]) Get() T {
	r := f.resolved.Load()
	if r.version != f.set.Load() {
		r = f.resolve()
	}
	return r.value
}

// For returns the value for a context.
func (f *Flag[T]) For(ctx flags.Context) T {
	r := f.resolved.Load()
	if r.version != f.set.Load() {
		r = f.resolve()
	}
	if r.targeted == nil {
		return r.value
	}
	return f.evaluate(r.targeted, ctx)
}

// Details returns the value for a context, with the variant and the reason.
func (f *Flag[T]) Details(ctx flags.Context) FlagDetails[T] {
	it := f.set.Load().find(f.name)
	if it == nil {
		return FlagDetails[T]{Value: f.fallback, Reason: flags.ReasonError, ErrorCode: FlagNotFound}
	}
	result := it.value.Evaluate(ctx)
	value, ok := f.convert(result.Value)
	if !ok {
		return FlagDetails[T]{Value: f.fallback, Reason: flags.ReasonError, ErrorCode: FlagTypeMismatch}
	}
	return FlagDetails[T]{Value: value, Variant: result.Variant, Reason: result.Reason, Rule: result.Rule}
}

func as[T any](value any) (T, bool) {
	v, ok := value.(T)
	return v, ok
}

func asInt(value any) (int64, bool) {
	n, ok := value.(float64)
	return int64(n), ok && n == math.Trunc(n) && n >= -(1<<63) && n < 1<<63
}

func asObject(value any) (any, bool) {
	switch value.(type) {
	case map[string]any, []any:
		return value, true
	default:
		return nil, false
	}
}
