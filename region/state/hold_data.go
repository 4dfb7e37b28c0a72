package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// This file finds the regional data of a namespace, which moves with it to another store.

// Holdable fails if a namespace that is not held has data which a hold would make unreachable.
func Holdable(r Reader, tenant, namespace uint32) error {
	row, found, err := r.Get(record.AppendCountersKey(nil, tenant, namespace))
	if err != nil {
		return err
	}
	if !found || namespace == 0 {
		return fault.New(fault.NotFound, "there is no namespace with id %d in tenant %d", namespace, tenant)
	}
	if n, err := record.DecodeCounters(row); err != nil || n.Hold != 0 {
		return err
	}
	var all []string
	err = EachRouted(r, tenant, namespace, func(rec *record.Record) bool {
		if what := RoutedName(rec); what != "" && !slices.Contains(all, what) {
			all = append(all, what)
		}
		return true
	})
	leases, failed := Leases(r, record.LeaseKey{Tenant: tenant, Namespace: namespace}, 1)
	if len(leases) > 0 {
		all = append(all, "leases")
	}
	if err = cmp.Or(err, failed); err != nil || len(all) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "the namespace has data that would be left behind: %s; delete it first", strings.Join(all, ", "))
}

// RoutedRanges returns the ranges that contain the regional data of a namespace. Those of the system shard also have other
// records; see OwnerOf.
func RoutedRanges(tenant, namespace uint32) (all []record.Range) {
	for _, kind := range record.Kinds() {
		switch kind.Row().Holding {
		case record.Routed:
			all = append(all, record.Range{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: kind, Scope: record.ScopeRegion})
		case record.PartlyRouted:
			all = append(all, record.Range{Kind: kind, Scope: record.ScopeRegion})
		}
	}
	return all
}

// EachRouted calls fn with the regional data of a namespace until it returns false. A record is valid during the call.
func EachRouted(r Reader, tenant, namespace uint32, fn func(*record.Record) bool) error {
	more := true
	for _, rng := range RoutedRanges(tenant, namespace) {
		err := EachRecord(r, rng, 0, func(rec *record.Record) bool {
			if o := OwnerOf(rec.Key, rec.Value); o.Tenant == tenant && o.Namespace == namespace {
				more = fn(rec)
			}
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// RoutedName returns what users call a record of EachRouted, in the plural. It is empty for one that only accompanies others.
func RoutedName(rec *record.Record) string {
	name := rec.Key.Name
	switch kind := rec.Key.Kind; {
	case kind == record.KindKV:
		return "keys"
	case kind == record.KindSecretValue:
		return ""
	case kind == record.KindVaultEngine:
		return "records of Vault's engines"
	case kind == record.KindToken:
		return "Vault and Consul tokens"
	case kind != record.KindSetting:
		return kind.Row().Plural
	}
	switch rest := OwnerOf(rec.Key, nil).Rest; {
	case rest == "state" || rest == "vault/state" || rest == "consul/state": // these outlive the last object
		return ""
	case strings.HasPrefix(name, etcdSettings):
		return "etcd users and roles"
	case strings.HasPrefix(rest, "consul/"):
		return "Consul ACLs"
	}
	return "Vault policies and login methods"
}

// Owner is the namespace with which a record moves. It is zero for a record that stays in its region.
type Owner struct {
	Tenant, Namespace uint32
	// Rest is the part of the name of a setting that follows the IDs.
	Rest string
}

// The prefixes of the settings whose names continue with the IDs of a tenant and a namespace.
const (
	etcdSettings  = "access/etcd/"
	loginSettings = "access/logins/"
)

// The numbers of fields in supercluster.v1.
const (
	tokenTenantField    = 2  // StoredToken.tenant_id
	tokenGrantField     = 12 // StoredToken.grant
	grantNamespaceField = 2  // StoredGrant.namespace_id
	grantInheritsField  = 8  // StoredGrant.inherits
)

// OwnerOf returns the owner of a record. docs/internals/formats.md describes the names of system records.
func OwnerOf(k record.Key, value []byte) (o Owner) {
	switch {
	case k.Kind.Row().Holding == record.Routed:
		return Owner{Tenant: k.Tenant, Namespace: k.Namespace}
	case k.Kind == record.KindToken && strings.HasPrefix(k.Name, "api/"):
		// A token that inherits the roles of its parent means nothing in another region.
		if grant := bytesField(value, tokenGrantField); grant != nil && numberField(grant, grantInheritsField) == 0 {
			return Owner{Tenant: numberField(value, tokenTenantField), Namespace: numberField(grant, grantNamespaceField)}
		}
	case k.Kind == record.KindSetting:
		for _, prefix := range [...]string{etcdSettings, loginSettings} {
			if rest, ok := strings.CutPrefix(k.Name, prefix); ok {
				o.Tenant, rest = cutID(rest)
				o.Namespace, o.Rest = cutID(rest)
			}
		}
	}
	return o
}

// cutID splits a name that starts with an ID in hex and a slash. The ID is 0 if it does not.
func cutID(name string) (id uint32, rest string) {
	text, rest, _ := strings.Cut(name, "/")
	n, err := strconv.ParseUint(text, 16, 32)
	if err != nil {
		return 0, rest
	}
	return uint32(n), rest
}

// numberField returns a varint field of an encoded message, or 0.
func numberField(message []byte, field protowire.Number) uint32 {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeField(message)
		if n < 0 {
			break
		}
		if number == field && kind == protowire.VarintType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeVarint(message[tag:])
			return uint32(value)
		}
		message = message[n:]
	}
	return 0
}
