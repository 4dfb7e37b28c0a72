package rbac

import (
	"fmt"
	"strconv"
	"strings"

	"supercluster/region/record"
)

// RegionID is the tenant ID of region-wide roles, bindings and tokens.
const RegionID = 0

// SettingPrefix starts the names of the setting records that a Policy holds.
const SettingPrefix = "access/"

// IssuerPrefix starts the names of the settings that hold issuers.
const IssuerPrefix = SettingPrefix + "issuer/"

const (
	tokenRecords = "api/"
	// A name record has no content. It makes the store reject a second token with the same name.
	nameRecords = "name/"
)

func systemKey(kind record.Kind, name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: kind, Scope: record.ScopeRegion, Name: name}
}

// Key returns the key of a role or a binding. System records cannot have a tenant in their key, so
// its ID starts the name.
func Key(kind record.Kind, tenant uint32, name string) record.Key {
	return systemKey(kind, scoped(tenant, name))
}

// SettingKey returns the key of a setting. The name must start with SettingPrefix.
func SettingKey(name string) record.Key { return systemKey(record.KindSetting, name) }

func tokenKey(accessor string) record.Key { return systemKey(record.KindToken, tokenRecords+accessor) }

func nameKey(tenant uint32, name string) record.Key {
	return systemKey(record.KindToken, nameRecords+scoped(tenant, name))
}

func scoped(tenant uint32, name string) string { return fmt.Sprintf("%08x/%s", tenant, name) }

// SplitName returns the tenant ID and the name in the key of a role or a binding.
func SplitName(keyName string) (tenant uint32, name string, ok bool) {
	hex, name, found := strings.Cut(keyName, "/")
	id, err := strconv.ParseUint(hex, 16, 32)
	return uint32(id), name, found && err == nil && len(hex) == 8
}

// AccessorOf returns the accessor in the key name of a token record.
func AccessorOf(keyName string) (accessor string, ok bool) {
	return strings.CutPrefix(keyName, tokenRecords)
}

// ReservedName returns the tenant ID and the token name in the key name of a name record.
func ReservedName(keyName string) (tenant uint32, name string, ok bool) {
	rest, isName := strings.CutPrefix(keyName, nameRecords)
	tenant, name, ok = SplitName(rest)
	return tenant, name, isName && ok
}
