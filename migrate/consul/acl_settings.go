package consul

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"supercluster/internal/base/fault"
)

const settingsPath = "internal/acl/settings"

// aclSettings are the restrictions that SuperCluster keeps for the tokens of a namespace.
type aclSettings struct {
	EnableKeyListPolicy, EnforceLocalTokens bool `json:",omitempty"`
}

// sourceConfig is what Consul's configuration adds to its rules. What is not known has Consul's defaults for a
// datacenter that denies.
type sourceConfig struct {
	allowsByDefault, keyListPolicy bool
}

// isRefusal reports whether a request has failed in a way that repeating the import would not change.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]fault.Kind{fault.Denied, fault.NotFound, fault.Invalid, fault.Conflict, fault.Unsupported},
		func(kind fault.Kind) bool { return fault.Is(err, kind) })
}

// readConfig reads the configuration of the source.
func (m *importer) readConfig(ctx context.Context) error {
	acls := slices.Contains(m.Parts, PartACL)
	if !m.sourceHasACLs || !acls && (m.FromSuperCluster || !slices.Contains(m.Parts, PartServices)) {
		return nil
	}
	if m.FromSuperCluster {
		var settings aclSettings
		if _, err := m.source.get(ctx, settingsPath, &settings); err != nil && !isRefusal(err) {
			return err
		}
		m.config.keyListPolicy = settings.EnableKeyListPolicy
		return nil
	}
	var self struct {
		DebugConfig struct {
			ServerMode, ACLEnableKeyListPolicy bool
			ACLDefaultPolicy                   string
			ACLResolverSettings                struct{ ACLDefaultPolicy string }
		}
		Config struct{ Datacenter string }
	}
	if _, err := m.source.get(ctx, "agent/self", &self); err != nil && !isRefusal(err) {
		return err
	}
	c := self.DebugConfig
	policy := cmp.Or(c.ACLDefaultPolicy, c.ACLResolverSettings.ACLDefaultPolicy)
	m.config = sourceConfig{allowsByDefault: policy == "allow", keyListPolicy: c.ACLEnableKeyListPolicy}
	const what = "Consul's default_policy and enable_key_list_policy"
	switch {
	case !acls:
	case policy == "":
		m.report.unverified(what, `the token may not read the agent's configuration; give it agent_prefix "" { policy = "read" }`)
	case !c.ServerMode || self.Config.Datacenter != m.report.Datacenter:
		m.report.unverified(what, "only the values of a server of the datacenter count; specify one with --consul-addr")
	}
	m.opensDNS = !m.config.allowsByDefault
	return nil
}

// dnsWarning is for a source that denies by default, or may.
const dnsWarning = `a server here answers DNS queries without a token, which Consul does not with default_policy = "deny"; ` +
	"keep listen.dns on loopback or behind a firewall, and resolve names through `supercluster agent` with --dns-token-file"

// keepSettings turns on the restrictions that the source has. It never turns one off.
func (m *importer) keepSettings(ctx context.Context, a *aclState) error {
	if _, err := m.target.get(ctx, settingsPath, &a.settings); err != nil {
		return err
	}
	want := a.settings
	want.EnableKeyListPolicy = want.EnableKeyListPolicy || m.config.keyListPolicy
	for _, t := range a.there[KindToken] {
		want.EnforceLocalTokens = want.EnforceLocalTokens || t.Local
	}
	for _, method := range a.there[KindAuthMethod] {
		want.EnforceLocalTokens = want.EnforceLocalTokens || method.TokenLocality != "global"
	}
	switch {
	case want == a.settings || m.VerifyOnly:
	case m.DryRun:
		a.settings = want
	default:
		if _, err := m.target.call(ctx, http.MethodPut, settingsPath, nil, want, &a.settings); isRefusal(err) {
			m.report.warn("Consul's restrictions on key lists and local tokens cannot be set here: %v", err)
		} else if err != nil {
			return err
		}
	}
	if want.EnforceLocalTokens && !a.settings.EnforceLocalTokens {
		m.report.unverified("local tokens in other datacenters", "they can use ?dc= here until an import has set the restriction")
	}
	return nil
}
