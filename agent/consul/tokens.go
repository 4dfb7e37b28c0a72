package consul

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"supercluster/agent/consul/files"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agents"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// tokensInFiles returns the tokens of Consul's files, without those that a flag or a later file overrides.
func (s *settings) tokensInFiles() []files.Token {
	used := []string{s.fallback.Token, s.dnsAuthority.Token, s.files.RegistrationToken}
	return slices.DeleteFunc(slices.Clone(s.files.Tokens), func(t files.Token) bool { return t.Setting && !slices.Contains(used, t.Secret) })
}

// refusal returns why the servers do not accept a credential. It is nil if they do, or if they cannot tell.
func (a *Agent) refusal(ctx context.Context, c upstream.Credential) error {
	if a.servers.Down() {
		return nil
	}
	r := a.request(c)
	r.Method, r.Path, r.Timeout = http.MethodPost, agents.PermissionsPath, rightsTimeout
	err := a.servers.Call(ctx, r, agents.Question{Node: a.initial.Node}, nil)
	if isRejection(err) || fault.Is(err, fault.Denied) || fault.Is(err, fault.Unauthenticated) {
		return err
	}
	return nil
}

// checkTokens lists the tokens in the files that the servers do not accept.
func (a *Agent) checkTokens(ctx context.Context, s *settings) error {
	var problems []string
	refusals := map[string]error{}
	for _, t := range s.tokensInFiles() {
		err, asked := refusals[t.Secret]
		if !asked {
			err = a.refusal(ctx, upstream.Credential{Token: t.Secret})
			refusals[t.Secret] = err
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s: the servers reject this token; import it with `supercluster import consul`, remove it, or replace it: %v", t.Source, err))
		}
	}
	if len(problems) > 0 {
		return fault.List(fault.Invalid, problems)
	}
	return nil
}

// reportTokens logs the tokens that are invalid or missing, once the servers respond. The agent keeps running, so that
// one expired token does not take down all services of a host.
func (a *Agent) reportTokens(ctx context.Context) {
	if !lifecycle.Await(ctx, a.admitted) {
		return
	}
	a.reportExposure(ctx)
	s := a.settings.Load()
	if err := a.checkTokens(ctx, s); err != nil {
		a.options.Log.Error("what uses these tokens fails", "error", err)
	}
	if a.initial.DNS == Off {
		return
	}
	if err := a.refusal(ctx, s.dnsAuthority); err != nil {
		a.options.Log.Warn("DNS queries will be refused for lack of a valid token; specify --dns-token-file or --default-token-file", "error", err)
	}
}

// rejectedDefinitions lists the definitions in the files that the servers refuse to store.
func (a *Agent) rejectedDefinitions() error {
	var problems []string
	for name, source := range a.settings.Load().sources {
		kind, id, _ := strings.Cut(name, " ")
		err := a.syncer.Rejection(id, "")
		if kind == "check" {
			err = a.syncer.Rejection("", id)
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s: %s %q: %v", source, kind, id, err))
		}
	}
	if slices.Sort(problems); len(problems) > 0 {
		return fault.List(fault.Invalid, problems)
	}
	return nil
}
