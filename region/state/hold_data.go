package state

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// This file finds the data that prevents a hold.

// Holdable returns the error with which a new hold of a namespace would be rejected, or nil.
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
	var result record.Result
	if err := checkHoldable(r, tenant, namespace, &result); err != nil {
		return err
	}
	return result.Fault(&record.Op{Type: record.OpHold})
}

// checkHoldable rejects the hold of a namespace that has data which would be left behind.
func checkHoldable(r Reader, tenant, namespace uint32, result *record.Result) error {
	found, err := heldData(r, tenant, namespace)
	if err != nil {
		return err
	}
	system, err := heldSystemData(r, tenant, namespace)
	if found = append(found, system...); err == nil && len(found) > 0 {
		refuse(result, record.StatusNotEmpty, "the namespace has data that cannot move to another store yet: %s; delete it first",
			strings.Join(found, ", "))
	}
	return err
}

func addOnce(list []string, what string) []string {
	if slices.Contains(list, what) {
		return list
	}
	return append(list, what)
}

// barredName returns what users call the records of a kind.
func barredName(kind record.Kind) string {
	if kind == record.KindKV {
		return "keys"
	}
	return heldNames.Replace(kind.Row().Plural)
}

var heldNames = strings.NewReplacer("secret-values", "secrets", "vault-engines", "Vault mounts")

func heldData(r Reader, tenant, namespace uint32) (found []string, err error) {
	for _, kind := range record.Kinds() {
		if h := kind.Row().Holding; h != record.Routed && h != record.Barred {
			continue
		}
		rng := record.Range{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: kind, Scope: record.ScopeRegion}
		err := eachLive(r, rng, 0, func(_, _ []byte) (bool, error) {
			found = addOnce(found, barredName(kind))
			return false, nil
		})
		if err != nil {
			return nil, err
		}
	}
	leases, err := Leases(r, record.LeaseKey{Tenant: tenant, Namespace: namespace}, 1)
	if len(leases) > 0 {
		found = append(found, "leases")
	}
	return found, err
}

func heldSystemData(r Reader, tenant, namespace uint32) (found []string, err error) {
	first, _, err := Get(r, namespaceKey(tenant, DefaultName), 0)
	isDefault := uint32(first.Attributes.Flags) == namespace
	for _, kind := range record.Kinds() {
		if err != nil || kind.Row().Holding != record.PartlyBarred {
			continue
		}
		err = EachRecord(r, record.Range{Kind: kind, Scope: record.ScopeRegion}, 0, func(rec *record.Record) bool {
			if o := ownerOf(rec.Key, rec.Value); o.tenant == tenant && (o.namespace == namespace || o.shared && isDefault) {
				found = addOnce(found, o.what)
			}
			return true
		})
	}
	return found, err
}

// owner is the namespace that a record belongs to. It is zero for a system record that stays regional.
type owner struct {
	tenant, namespace uint32
	// shared is set instead of namespace for a record that follows the tenant's namespace `default`.
	shared bool
	what   string
}

// The numbers of fields in supercluster.v1.
const (
	tokenTenantField    = 2  // StoredToken.tenant_id
	tokenRegionsField   = 10 // StoredToken.regions
	tokenGrantField     = 12 // StoredToken.grant
	grantNamespaceField = 2  // StoredGrant.namespace_id
	roleRegionsField    = 5  // Role.regions
	bindingRegionsField = 8  // Binding.regions
)

// ownerOf returns the owner of a system record. docs/internals/formats.md describes their names.
func ownerOf(k record.Key, value []byte) owner {
	if k.Kind == record.KindSetting {
		return settingOwner(k.Name)
	}
	if k.Kind == record.KindToken {
		return tokenOwner(k.Name, value)
	}
	field, what := protowire.Number(roleRegionsField), "shared roles"
	if k.Kind == record.KindBinding {
		field, what = bindingRegionsField, "shared bindings"
	}
	if bytesField(value, field) == nil {
		return owner{}
	}
	tenant, _ := cutID(k.Name)
	return owner{tenant: tenant, shared: true, what: what}
}

func tokenOwner(name string, value []byte) owner {
	if !strings.HasPrefix(name, "api/") {
		return owner{}
	}
	tenant := numberField(value, tokenTenantField)
	if grant := bytesField(value, tokenGrantField); grant != nil {
		return owner{tenant: tenant, namespace: numberField(grant, grantNamespaceField), what: "Vault and Consul tokens"}
	}
	return owner{tenant: tenant, shared: bytesField(value, tokenRegionsField) != nil, what: "shared tokens"}
}

func settingOwner(name string) (o owner) {
	if rest, ok := strings.CutPrefix(name, "access/shared/"); ok {
		o.tenant, rest = cutID(rest)
		o.shared, o.what = strings.HasPrefix(rest, "adopted/token/"), "shared tokens"
		return o
	}
	rest, etcd := strings.CutPrefix(name, "access/etcd/")
	rest, logins := strings.CutPrefix(rest, "access/logins/")
	if !etcd && !logins {
		return owner{}
	}
	o.tenant, rest = cutID(rest)
	o.namespace, rest = cutID(rest)
	switch {
	case rest == "state" || rest == "vault/state" || rest == "consul/state": // these outlive the last object
		return owner{}
	case etcd:
		o.what = "etcd users and roles"
	case strings.HasPrefix(rest, "consul/"):
		o.what = "Consul ACLs"
	default:
		o.what = "Vault policies and login methods"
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
