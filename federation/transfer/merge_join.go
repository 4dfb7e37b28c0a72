package transfer

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// Two Vault mounts or login methods with the same path become one in a merge. That of the receiver stays, so the records of the sender
// get its IDs. No ciphertext, secret ID or token depends on them.

const (
	methodPrefix   = vaultRealm + "auth/"
	reviewerPrefix = vaultRealm + rbac.SealedPrefix + "auth/"
	// ownedPrefix starts the names of the roles of a login method. Its UUID follows.
	ownedPrefix = vaultRealm + "of/"
	tokenMethod = "token"
	// maxMethods exceeds the number that a namespace can have.
	maxMethods = 1024
)

// Method identifies a login method of the Vault API.
type Method struct {
	Path, UUID, Accessor string

	created uint64
}

func methodID(path string) ID { return ID{record.KindSetting, methodPrefix + path} }

func (s *Space) methods() (all []Method) {
	prefix := s.prefixOf(methodPrefix)
	for setting := range s.view.Policy().Settings(prefix) {
		var m Method
		_ = json.Unmarshal(setting.Value, &m) // a damaged one equals no other
		m.Path, m.created = setting.Name[len(prefix):], setting.Created
		all = append(all, m)
	}
	return all
}

func (o *Outline) method(path string) *Method {
	if at := slices.IndexFunc(o.Methods, func(m Method) bool { return m.Path == path }); at >= 0 {
		return &o.Methods[at]
	}
	return nil
}

// join matches the mounts and the login methods. It reports their conflicts in the first call, and in the one that has the table.
func (m *merging) join() (err error) {
	if m.before, err = vaultengines.ParseTable(m.own.Mounts); err != nil {
		return err
	}
	if m.sent, err = vaultengines.ParseTable(m.From.Mounts); err != nil {
		return err
	}
	m.after, m.renames = m.before.Merge(m.sent, m.own.Secrets || m.own.Vault, m.From.Secrets || m.From.Vault), map[string]string{}
	for theirs, own := range m.after.Joined {
		m.renames["mount/"+theirs+"/"], m.renames["/engine/"+theirs+"/"] = "mount/"+own+"/", "/engine/"+own+"/"
	}
	var templates []string
	m.accessors = map[string]string{}
	for _, theirs := range m.From.Methods {
		if own := m.own.method(theirs.Path); own != nil && own.UUID != theirs.UUID {
			const parameter = "identity.entity.aliases."
			m.renames[ownedPrefix+theirs.UUID+"/"] = ownedPrefix + own.UUID + "/"
			m.accessors[theirs.Accessor] = own.Accessor
			templates = append(templates, parameter+theirs.Accessor+".", parameter+own.Accessor+".")
		}
	}
	m.templates, m.Joins = strings.NewReplacer(templates...), fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, m.renames)))
	if len(m.Items) == 0 || slices.ContainsFunc(m.Items, func(p Parcel) bool { return p.id() == tableID }) {
		m.checkPaths()
	}
	return nil
}

func (m *merging) checkPaths() {
	conflicts := m.after.Conflicts
	for secret := range m.view.SecretsUnder(m.in, "") {
		if path := m.after.PathOf(secret.Message); path != m.before.PathOf(secret.Message) && conflicts[path] == "" {
			conflicts[path] = "it would take secrets of another mount"
		}
	}
	for _, path := range slices.Sorted(maps.Keys(conflicts)) {
		m.Conflicts = append(m.Conflicts, fmt.Sprintf("Vault mount %q (%s)", path, conflicts[path]))
	}
	for _, theirs := range m.From.Methods {
		for _, own := range m.own.Methods {
			nested := strings.HasPrefix(own.Path, theirs.Path+"/") || strings.HasPrefix(theirs.Path, own.Path+"/")
			shares := own.UUID == theirs.UUID || own.Accessor == theirs.Accessor && m.own.method(theirs.Path) == nil
			if nested || own.Path != theirs.Path && shares {
				m.methodConflict(theirs.Path, "its path or accessor is in use at auth/"+own.Path+"/")
			}
		}
	}
}

func (m *merging) methodConflict(path, why string) {
	m.Conflicts = append(m.Conflicts, fmt.Sprintf("Vault login method %q (%s)", "auth/"+path+"/", why))
}

// compareMethods adds a conflict unless two login methods accept the same logins, and issue the same tokens.
func (m *merging) compareMethods(x *Item, old *record.Record) {
	var own, theirs map[string]any
	names := []string{"contents"}
	if json.Unmarshal(old.Value, &own) == nil && json.Unmarshal(x.Value, &theirs) == nil {
		names = differences(own, theirs)
	}
	if len(names) > 0 {
		m.methodConflict(strings.TrimPrefix(x.Name, methodPrefix), "different "+strings.Join(names, ", "))
	}
}

func differences(a, b map[string]any) (names []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))))) {
		innerA, _ := a[name].(map[string]any)
		innerB, _ := b[name].(map[string]any)
		switch {
		case slices.Contains([]string{"uuid", "accessor", "description", "local", "tenant_bound"}, name):
		case innerA != nil && innerB != nil:
			names = append(names, differences(innerA, innerB)...)
		case !reflect.DeepEqual(a[name], b[name]):
			names = append(names, name)
		}
	}
	return names
}

// rename makes an item refer to the mounts and the login methods of the receiver.
func (m *merging) rename(x *Item) {
	switch {
	case x.Kind == record.KindToken:
		change(x, func(t *pb.StoredToken) {
			m.renameOwner(t.GetGrant())
			m.renameLogin(t.GetGrant())
		})
	case x.Kind == record.KindSetting && strings.HasPrefix(x.Name, vaultRealm+"policy/"):
		x.Value = []byte(m.templates.Replace(string(x.Value)))
	case x.Kind == record.KindVaultEngine && strings.HasPrefix(x.Name, "lease/"):
		x.Value = editJSON(x.Value, func(lease map[string]json.RawMessage) {
			if id := ""; json.Unmarshal(lease["mount"], &id) == nil && m.after.Joined[id] != "" {
				lease["mount"], _ = json.Marshal(m.after.Joined[id])
			}
		})
	case x.Kind == record.KindSetting, x.Kind == record.KindVaultEngine, x.Kind == record.KindSecretValue && isMaterial(x.Name):
		x.Name = m.renamed(x.Name)
	}
}

func (m *merging) renamed(name string) string {
	for theirs, own := range m.renames {
		if rest, ok := strings.CutPrefix(name, theirs); ok {
			return own + rest
		}
	}
	return name
}

func (m *merging) renameOwner(g *pb.StoredGrant) {
	if g.GetOwner() == "" {
		return
	}
	g.Owner = m.renamed(g.GetOwner())
	path, ok := strings.CutPrefix(g.GetOwner(), methodPrefix)
	if own := m.own.method(path); ok && own != nil {
		g.OwnerCreated = own.created
	}
}

// renameLogin changes the accessor in the values for the templates of a token. The descendants of a login have those too.
func (m *merging) renameLogin(g *pb.StoredGrant) {
	var login struct{ Accessor string }
	if loginSettings+g.GetApi()+"/" != vaultRealm || json.Unmarshal(g.GetRules(), &login) != nil {
		return
	}
	if own, joined := m.accessors[login.Accessor]; joined {
		g.Rules = editJSON(g.GetRules(), func(login map[string]json.RawMessage) { login["accessor"], _ = json.Marshal(own) })
	}
}

// vaultPath returns the path in the Vault API of a record that belongs to a mount or a login method, or "".
func (m *merging) vaultPath(id ID) string {
	if id.Kind == record.KindVaultEngine {
		return m.after.APIPath(id.Name)
	}
	for _, methods := range [][]Method{m.own.Methods, m.From.Methods} {
		for i := 0; id.Kind == record.KindSetting && i < len(methods); i++ {
			if rest, ok := strings.CutPrefix(id.Name, ownedPrefix+methods[i].UUID+"/"); ok {
				if strings.HasPrefix(rest, "role-id/") { // its hash would let a reader test guesses
					rest = "role-id"
				}
				return "auth/" + methods[i].Path + "/" + rest
			}
		}
	}
	return ""
}

// nameOf returns the name by which users know a record.
func (m *merging) nameOf(id ID) string {
	switch path := m.vaultPath(id); {
	case path != "":
		return path
	case id.Kind == record.KindSecretValue:
		return secretOf(id.Name).Name
	case id.Kind == record.KindSetting:
		return strings.TrimPrefix(id.Name, loginSettings)
	case id.Kind == record.KindToken:
		return strings.TrimPrefix(id.Name, "api/")
	}
	return id.Name
}

func (m *merging) conflict(id ID) { m.Conflicts = append(m.Conflicts, m.show(id)) }

// show names a record in a message.
func (m *merging) show(id ID) string {
	text := describe(id)
	index, isConsul := strings.CutPrefix(id.Name, consulRealm)
	if path := m.vaultPath(id); path != "" {
		text = fmt.Sprintf("Vault path %q", path)
	} else if id.Kind == record.KindSecretValue {
		text = describe(secretOf(id.Name))
	} else if sort, name, ok := strings.Cut(index, "-name/"); ok && isConsul && id.Kind == record.KindSetting {
		text = fmt.Sprintf("Consul %s %q", sort, name)
	}
	return redact.All(text)
}
