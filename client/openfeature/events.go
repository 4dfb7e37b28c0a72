package openfeature

import (
	"context"
	"errors"
	"time"

	of "github.com/open-feature/go-sdk/openfeature"

	"supercluster/client"
	"supercluster/internal/base/retry"
)

// settleTime is the pause between Init and the first event about the connection. The SDK sets the
// state of the provider after Init has returned, which would undo an earlier event.
const settleTime = 100 * time.Millisecond

// Init is InitWithContext without a deadline other than the timeout of the client.
func (p *Provider) Init(ctx of.EvaluationContext) error {
	return p.InitWithContext(context.Background(), ctx)
}

// InitWithContext loads the flags. If that fails, the provider keeps trying in the background, and
// emits PROVIDER_READY when it succeeds.
func (p *Provider) InitWithContext(ctx context.Context, _ of.EvaluationContext) error {
	set, err := p.client.FlagsWithPrefix(ctx, p.prefix)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		p.stop()
	}
	background, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	p.stop = func() { cancel(); <-done }
	stopChanges := func() {}
	if err == nil {
		stopChanges = p.use(background, set)
	}
	go func() {
		defer close(done)
		defer stopChanges()
		if err == nil {
			p.emitStatus(background, set)
		} else {
			p.keepLoading(background)
		}
	}()
	return err
}

// Shutdown ends the events. The provider can be initialized again.
func (p *Provider) Shutdown() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		p.stop()
	}
	p.flags.Store(nil)
}

// ShutdownWithContext is Shutdown, which does not block.
func (p *Provider) ShutdownWithContext(context.Context) error {
	p.Shutdown()
	return nil
}

// EventChannel returns the events: PROVIDER_CONFIGURATION_CHANGED with the names of the flags,
// PROVIDER_STALE when the client loses its connection, and PROVIDER_READY when it regains it.
func (p *Provider) EventChannel() <-chan of.Event { return p.events }

// use starts to evaluate a set and to emit its changes.
func (p *Provider) use(ctx context.Context, set *client.FlagSet) (stop func()) {
	defer p.flags.Store(set)
	return set.OnChange(func(names []string) {
		p.emit(ctx, of.ProviderConfigChange, of.ProviderEventDetails{FlagChanges: names})
	})
}

// keepLoading takes over after Init has failed.
func (p *Provider) keepLoading(ctx context.Context) {
	for retry.Sleep(ctx, retry.Jitter(retry.MaxPause)) {
		set, err := p.client.FlagsWithPrefix(ctx, p.prefix)
		if errors.Is(err, client.ErrClosed) {
			return
		}
		if err == nil {
			defer p.use(ctx, set)()
			p.emit(ctx, of.ProviderReady, of.ProviderEventDetails{})
			p.emitStatus(ctx, set)
			return
		}
	}
}

// emitStatus emits the changes of the connection until ctx ends.
func (p *Provider) emitStatus(ctx context.Context, set *client.FlagSet) {
	changed := make(chan struct{}, 1)
	defer set.OnStatus(func(client.Status) {
		select {
		case changed <- struct{}{}:
		default:
		}
	})()
	retry.Sleep(ctx, settleTime)
	for connected := true; ctx.Err() == nil; {
		if status := set.Status(); status.Connected != connected {
			if connected = status.Connected; connected {
				p.emit(ctx, of.ProviderReady, of.ProviderEventDetails{})
			} else {
				p.emit(ctx, of.ProviderStale, of.ProviderEventDetails{Message: status.Err.Error()})
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (p *Provider) emit(ctx context.Context, kind of.EventType, details of.ProviderEventDetails) {
	select {
	case p.events <- of.Event{ProviderName: providerName, EventType: kind, ProviderEventDetails: details}:
	case <-ctx.Done():
	}
}
