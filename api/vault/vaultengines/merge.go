package vaultengines

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// TableRecord is the name of the record that has the Table.
const TableRecord = tableName

// ParseTable decodes the value of TableRecord, which is empty if there is no such record.
func ParseTable(value []byte) (t Table, _ error) {
	if len(value) == 0 {
		return defaultTable, nil
	}
	if json.Unmarshal(value, &t.Mounts) != nil || slices.Contains(t.Mounts, nil) || t.withID(builtInID) == nil {
		return t, fault.New(fault.Corrupt, "the table of Vault's mounts is damaged")
	}
	return t, nil
}

// Encode returns the value of TableRecord, or nil if the table needs no record.
func (t Table) Encode() []byte {
	if len(t.Mounts) == 1 && *t.Mounts[0] == *defaultTable.Mounts[0] {
		return nil
	}
	value, _ := json.Marshal(t.Mounts) // only strings and numbers
	return value
}

// PathOf returns the path of the mount to which a secret belongs.
func (t Table) PathOf(secret *pb.Secret) string { return cmp.Or(t.mountOf(secret), BuiltIn) }

// Union is the result of Table.Merge.
type Union struct {
	Table
	// Joined maps the ID of a mount of the other table to that of the mount which takes its records.
	Joined map[string]string
	// Conflicts says for the path of each mount that does not fit why that is so.
	Conflicts map[string]string
}

// Merge adds the mounts of another region's table. Two mounts with the same path and settings become one. If the settings of
// BuiltIn differ, those of a table that is not used give way.
func (t Table) Merge(other Table, used, otherUsed bool) Union {
	u := Union{Table{Mounts: slices.Clone(t.Mounts)}, map[string]string{}, map[string]string{}}
	own, theirs := t.withID(builtInID), other.withID(builtInID)
	switch why := own.differences(theirs); {
	case why == "", !otherUsed && defaultTable.Mounts[0].differences(theirs) == "":
	case !used && len(t.Mounts) == 1 && theirs.Path == BuiltIn && theirs.Folder == "" && theirs.check() == nil:
		u.Mounts[0] = theirs
	default:
		u.Conflicts[BuiltIn] = why
	}
	for _, m := range other.Mounts {
		if m.ID == builtInID {
			continue
		}
		if why := u.add(m); why != "" {
			u.Conflicts[m.Path] = why
		}
	}
	return u
}

func (u *Union) add(m *Mount) (conflict string) {
	at, found := slices.BinarySearchFunc(u.Mounts, m.Path, byPath)
	if found {
		if own := u.Mounts[at]; own.ID != m.ID && own.Type == m.Type && m.Type != KV { // the data of a KV mount lacks its ID
			u.Joined[m.ID] = own.ID
		}
		return u.Mounts[at].differences(m)
	}
	if u.withID(m.ID) != nil {
		return "its ID is in use"
	}
	if f, ok := fault.As(cmp.Or(m.check(), u.admit(m))); ok {
		return f.Message
	}
	u.Mounts = slices.Insert(u.Mounts, at, m)
	return ""
}

// differences names the settings in which two mounts would treat the same data differently, or returns "".
func (m *Mount) differences(other *Mount) string {
	if m.Type != other.Type {
		return "different type"
	}
	var names []string
	for name, same := range map[string]bool{
		"version": m.Version == other.Version, "folder": m.Folder == other.Folder && m.Adopts == other.Adopts,
		"config": m.Config == other.Config, "default_lease_ttl": m.DefaultTTL == other.DefaultTTL, "max_lease_ttl": m.MaxTTL == other.MaxTTL,
		"state: it is disabled in one region": m.Disabling == other.Disabling,
	} {
		if !same {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	if len(names) == 0 {
		return ""
	}
	return "different " + strings.Join(names, ", ")
}

// locate splits the name of a record of a mount. The mount is nil if the table lacks it.
func (t Table) locate(record string) (m *Mount, sort, name string) {
	id, rest, _ := strings.Cut(strings.TrimPrefix(record, "mount/"), "/")
	sort, name, _ = strings.Cut(rest, "/")
	return t.withID(id), sort, name
}

// APIPath returns the path of a record in the Vault API, or "" if it has none.
func (t Table) APIPath(record string) string {
	m, sort, name := t.locate(record)
	folder := map[string]string{"key": "keys/", "connection": "config/", "role": "roles/", "static": "static-roles/"}[sort]
	if m == nil || folder == "" {
		return ""
	}
	return m.Path + folder + name
}

// Needs is what some records cannot do without.
type Needs struct {
	// Mounts has IDs, and the others names. Secrets includes the material of transit keys.
	Mounts, Records, Secrets map[string]bool
}

// AddNeeds adds what a record depends on.
func (t Table) AddNeeds(n Needs, record string, value []byte) {
	var l Lease
	if strings.HasPrefix(record, leasePrefix) && json.Unmarshal(value, &l) == nil && t.withID(l.Mount) != nil {
		m := t.withID(l.Mount)
		n.Records[connectionName(m, l.Connection)], n.Secrets[adminSecret(m, l.Connection)] = true, true
	}
	m, sort, name := t.locate(record)
	if m == nil {
		return
	}
	n.Mounts[m.ID] = true
	if k := (Key{}); sort == "key" && json.Unmarshal(value, &k) == nil {
		n.Secrets[materialPrefix(m)+k.ID] = true
	} else if r := (Role{}); sort == "role" && json.Unmarshal(value, &r) == nil {
		n.Records[connectionName(m, r.Connection)] = true
	} else if sort == "connection" {
		n.Secrets[adminSecret(m, name)] = true
	}
}

// AddSecretNeeds adds what a secret depends on if it is that of a static role.
func (t Table) AddSecretNeeds(n Needs, name string, secret *pb.Secret) {
	admin := cmp.Or(secret.GetRotation(), secret.GetStatus().GetPausedRotation()).GetPostgres().GetAdminSecret()
	for _, m := range t.Mounts {
		if role, ok := strings.CutPrefix(name, staticSecret(m, "")); ok && m.Type == Database {
			n.Records[statementsName(m, role)], n.Records[connectionName(m, strings.TrimPrefix(admin, adminSecret(m, "")))] = true, true
		}
	}
}

// IsAdminSecret reports whether a name is that of the secret of a database connection.
func (t Table) IsAdminSecret(name string) bool {
	return slices.ContainsFunc(t.Mounts, func(m *Mount) bool { return m.Type == Database && strings.HasPrefix(name, adminSecret(m, "")) })
}
