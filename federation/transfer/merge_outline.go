package transfer

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/region/state"
)

// This file compares the settings of two namespaces, so that a merge weakens neither.

const (
	vaultRealm  = loginSettings + "vault/"
	consulRealm = loginSettings + "consul/"
	// anonymousAlias is the AccessorID of Consul's anonymous token, which is stored only while it grants something.
	anonymousAlias = "00000000-0000-0000-0000-000000000002"
)

var etcdStateID = ID{record.KindSetting, etcdSettings + "state"}

// Outline is what applies to a namespace as a whole.
type Outline struct {
	// Revision is the data revision of the store.
	Revision uint64
	// These are set if the namespace has keys, secrets, or logins of an API.
	Keys, Secrets, Vault, Consul, Etcd bool
	// Encrypted is set if moving it requires keys.
	Encrypted bool
	// Mounts is the stored table.
	Mounts []byte
	// Methods has the login methods of the Vault API.
	Methods []Method
	// EtcdChanges and EtcdEnabledAt are the state of etcd's authentication.
	EtcdChanges, EtcdEnabledAt uint64
	ConsulSettings             struct{ EnableKeyListPolicy, EnforceLocalTokens bool }
	Anonymous, Unrestricted    bool
	// Policies has the stored Vault policies, and Undefined the others that tokens or roles name.
	Policies, Undefined []string
}

func (o *Outline) hasLogins() bool { return o.Vault || o.Consul || o.Etcd }

// outline reads all records only if complete is set. Otherwise it omits Encrypted, Policies and Undefined.
func (s *Space) outline(complete bool) (o Outline, err error) {
	values := map[ID][]byte{}
	for _, id := range []ID{tableID, etcdStateID, consulSettingsID} {
		if rec, err := s.get(id); err != nil {
			return o, err
		} else if rec != nil {
			values[id] = rec.Value
		}
	}
	etcd, consul := values[etcdStateID], values[consulSettingsID]
	if etcd != nil && len(etcd) < 16 || consul != nil && json.Unmarshal(consul, &o.ConsulSettings) != nil {
		return o, fault.New(fault.Corrupt, "the settings of etcd's authentication or of Consul's ACLs are damaged")
	}
	o.Mounts, o.Methods = values[tableID], s.methods()
	if etcd != nil {
		o.EtcdChanges, o.EtcdEnabledAt = binary.BigEndian.Uint64(etcd), binary.BigEndian.Uint64(etcd[8:])
	}
	at, err := state.PositionsOf(s.rows)
	if err != nil {
		return o, err
	}
	keys := record.Range{Shard: record.ShardData, Tenant: s.tenant, Namespace: s.namespace, Kind: record.KindKV, Scope: record.ScopeRegion}
	if err := state.EachRecord(s.rows, keys, 0, func(*record.Record) bool { o.Keys = true; return false }); err != nil {
		return o, err
	}
	for range s.view.SecretsUnder(s.in, "") {
		o.Secrets = true
		break
	}
	for ns := range s.view.Namespaces(s.in.Tenant) {
		o.Unrestricted = o.Unrestricted || ns.GetName() == s.in.Namespace && ns.GetUnrestrictedVaultGrants()
	}
	o.Revision, o.Vault, o.Consul, o.Etcd = at.Data, s.hasLogins(vaultRealm), s.hasLogins(consulRealm), s.hasLogins(etcdSettings)
	_, o.Anonymous = s.view.Policy().GrantedAs(s.prefixOf(consulRealm), anonymousAlias)
	if !complete {
		return o, nil
	}
	survey, err := s.Survey()
	o.Encrypted = survey.Encrypted
	o.Policies, o.Undefined = s.vaultPolicies()
	return o, err
}

// prefixOf returns what starts the stored names of the settings of an API.
func (s *Space) prefixOf(api string) string { return s.keyOf(ID{record.KindSetting, api}).Name }

func (s *Space) hasLogins(api string) bool {
	prefix := s.prefixOf(api)
	for setting := range s.view.Policy().Settings(prefix) {
		if setting.Name != prefix+"state" {
			return true
		}
	}
	for t := range s.view.Policy().Granted(prefix) {
		if !t.IsRegional() {
			return true
		}
	}
	return false
}

func (s *Space) vaultPolicies() (stored, undefined []string) {
	prefix, named := s.prefixOf(vaultRealm), map[string]bool{}
	note := func(names []string) {
		for _, name := range names {
			named[name] = true
		}
	}
	for setting := range s.view.Policy().Settings(prefix) {
		var role struct{ Token struct{ Policies []string } }
		if name, ok := strings.CutPrefix(setting.Name, prefix+"policy/"); ok {
			stored = append(stored, name)
		} else if strings.HasPrefix(setting.Name, prefix+"of/") && json.Unmarshal(setting.Value, &role) == nil {
			note(append(role.Token.Policies, "default"))
		}
	}
	for t := range s.view.Policy().Granted(prefix) {
		note(t.GetGrant().GetPolicies())
	}
	for _, name := range stored {
		delete(named, name)
	}
	return stored, slices.Sorted(maps.Keys(named))
}

// obstacle says why the namespace of another region cannot be merged into this one, or returns "". here and there describe the two.
func (o *Outline) obstacle(from *Outline, here, there string) string {
	switch enabled, theirs := o.EtcdEnabledAt != 0, from.EtcdEnabledAt != 0; {
	case theirs && !enabled && (o.Keys || o.Etcd):
		return "etcd authentication is enabled only in " + there + ", and " + here + " has keys or users of its own"
	case enabled && !theirs && from.Etcd:
		return "etcd authentication is enabled only in " + here + ", where the users of " + there + " would gain access"
	case from.ConsulSettings.EnforceLocalTokens:
		return "the Consul setting EnforceLocalTokens is on, but local tokens would be valid in " + here
	case o.Consul && from.Consul && o.ConsulSettings != from.ConsulSettings:
		return "the settings of Consul's ACLs differ"
	case from.Anonymous:
		return "Consul's anonymous token has links in " + there + ", which would open " + here + " to requests without a token"
	case o.Anonymous && from.Keys:
		return "Consul's anonymous token has links in " + here + ", which could open the keys to requests without a token"
	case o.Unrestricted != from.Unrestricted && from.Vault:
		return "the setting unrestricted_vault_grants differs"
	case o.Vault && from.Vault && (o.method(tokenMethod) == nil) != (from.method(tokenMethod) == nil):
		return "only one region has tuned the Vault login method auth/token/"
	}
	for _, pair := range [][2]*Outline{{o, from}, {from, o}} {
		for _, name := range pair[0].Policies {
			if _, found := slices.BinarySearch(pair[1].Undefined, name); found {
				return fmt.Sprintf("only one region stores the Vault policy %q, but tokens or roles of the other name it", redact.All(name))
			}
		}
	}
	return ""
}
