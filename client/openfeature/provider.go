// Package openfeature is an OpenFeature provider that evaluates the flags of a SuperCluster client in
// process. It is a separate package so that other users of the client do not depend on the
// OpenFeature SDK. A Provider is safe for concurrent use.
package openfeature

import (
	"context"
	"sync"
	"sync/atomic"

	of "github.com/open-feature/go-sdk/openfeature"

	"supercluster/client"
)

const providerName = "supercluster"

// Provider implements the provider, state handler and event handler interfaces of the OpenFeature SDK.
type Provider struct {
	client *client.Client
	prefix string
	// flags is nil until the first load has succeeded, and after Shutdown.
	flags  atomic.Pointer[client.FlagSet]
	events chan of.Event

	mu sync.Mutex
	// stop ends the goroutine that emits events, and waits for it.
	stop func()
}

var (
	_ of.FeatureProvider          = (*Provider)(nil)
	_ of.ContextAwareStateHandler = (*Provider)(nil)
	_ of.EventHandler             = (*Provider)(nil)
)

// NewProvider returns a provider for the flags of the client's namespace. Shutting the provider down
// does not close the client.
func NewProvider(c *client.Client) *Provider { return NewProviderWithPrefix(c, "") }

// NewProviderWithPrefix is [NewProvider] for the flags whose names start with prefix.
func NewProviderWithPrefix(c *client.Client, prefix string) *Provider {
	return &Provider{client: c, prefix: prefix, events: make(chan of.Event)}
}

// Metadata returns the name of the provider.
func (*Provider) Metadata() of.Metadata { return of.Metadata{Name: providerName} }

// Hooks returns no hooks.
func (*Provider) Hooks() []of.Hook { return nil }

// BooleanEvaluation evaluates a boolean flag.
func (p *Provider) BooleanEvaluation(_ context.Context, name string, fallback bool, ctx of.FlattenedContext) of.BoolResolutionDetail {
	return evaluate(p, (*client.FlagSet).Bool, name, fallback, ctx)
}

// StringEvaluation evaluates a string flag.
func (p *Provider) StringEvaluation(_ context.Context, name, fallback string, ctx of.FlattenedContext) of.StringResolutionDetail {
	return evaluate(p, (*client.FlagSet).String, name, fallback, ctx)
}

// FloatEvaluation evaluates a number flag.
func (p *Provider) FloatEvaluation(_ context.Context, name string, fallback float64, ctx of.FlattenedContext) of.FloatResolutionDetail {
	return evaluate(p, (*client.FlagSet).Float, name, fallback, ctx)
}

// IntEvaluation evaluates a number flag whose value has no fraction.
func (p *Provider) IntEvaluation(_ context.Context, name string, fallback int64, ctx of.FlattenedContext) of.IntResolutionDetail {
	return evaluate(p, (*client.FlagSet).Int, name, fallback, ctx)
}

// ObjectEvaluation evaluates a flag whose value is a map[string]any or a []any. The caller must not
// modify the value.
func (p *Provider) ObjectEvaluation(_ context.Context, name string, fallback any, ctx of.FlattenedContext) of.InterfaceResolutionDetail {
	return evaluate(p, (*client.FlagSet).Object, name, fallback, ctx)
}

func evaluate[T any](
	p *Provider, flag func(*client.FlagSet, string, T) *client.Flag[T], name string, fallback T, ctx of.FlattenedContext,
) (result of.GenericResolutionDetail[T]) {
	set := p.flags.Load()
	if set == nil {
		result.Value, result.Reason = fallback, of.ErrorReason
		result.ResolutionError = of.NewProviderNotReadyResolutionError("the flags have not been loaded")
		return result
	}
	details := flag(set, name, fallback).Details(ctx)
	result.Value, result.Variant, result.Reason = details.Value, details.Variant, of.Reason(details.Reason)
	switch {
	case details.ErrorCode == client.FlagNotFound:
		result.ResolutionError = of.NewFlagNotFoundResolutionError("flag " + name + " does not exist")
	case details.ErrorCode == client.FlagTypeMismatch:
		result.ResolutionError = of.NewTypeMismatchResolutionError("flag " + name + " has another type")
	case details.Rule != "":
		result.FlagMetadata = of.FlagMetadata{"rule": details.Rule}
	}
	return result
}
