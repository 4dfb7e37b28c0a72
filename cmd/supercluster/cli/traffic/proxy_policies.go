package traffic

import (
	"context"
	"strings"

	"supercluster/auth"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy"
	"supercluster/registry"
	"supercluster/waf/rules"
)

// readPolicyFiles reads the files of --secrets, --issuer-ca and --rules.
func (b *builtinRun) readPolicyFiles() (err error) {
	if b.access.Secrets, err = b.engine.login.Secrets(b.app); err != nil {
		return err
	}
	if b.access.Issuers, err = b.engine.login.Transport(b.app); err != nil {
		return err
	}
	b.firewall.RuleSets, err = b.engine.rules.Read(b.app)
	return err
}

// restrictIssuers applies --foreign-issuers to a proxy of a namespace.
func (b *builtinRun) restrictIssuers(tenant, namespace string) {
	if b.engine.foreignIssuers != "" { // `none` equals no URL
		b.access.Foreign = &proxy.ForeignIssuers{Own: registry.NamespaceOf(tenant, namespace), URLs: strings.Split(b.engine.foreignIssuers, ",")}
	}
}

// policyReloader returns a function that reads --secrets and --rules again on each SIGHUP, until ctx ends.
func (b *builtinRun) policyReloader(ctx context.Context) func() {
	secrets, ruleSets := make(chan *auth.Secrets), make(chan map[string]*rules.Set)
	b.access.Reloads, b.firewall.Reloads = secrets, ruleSets
	return func() {
		for lifecycle.Await(ctx, b.signals.reread) {
			if err := b.engine.login.Reload(b.app, func(s *auth.Secrets) { deliver(ctx, secrets, s) }); err != nil {
				b.log.Error("cannot reload --secrets; the previous secrets remain in use", "error", err)
			}
			if sets, err := b.engine.rules.Read(b.app); err != nil {
				b.log.Error("cannot reload --rules; the previous rule sets remain in use", "error", err)
			} else if len(sets) > 0 {
				deliver(ctx, ruleSets, sets)
			}
		}
	}
}

func deliver[T any](ctx context.Context, to chan<- T, value T) {
	select {
	case to <- value:
	case <-ctx.Done():
	}
}
