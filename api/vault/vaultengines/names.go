package vaultengines

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/replica"
	"supercluster/secrets/store"
)

// owner returns the path by which secrets name the mount. A mount of the whole namespace is an alias of BuiltIn.
func (m *Mount) owner() string {
	if m.Folder == "" {
		return BuiltIn
	}
	return m.Path
}

func (m *Mount) spareFolder() string { return secretspec.SpareFolder(m.owner()) }

// Displaced reports whether the mount has its spare folder, because the usual one was in use when it was enabled.
func (m *Mount) Displaced() bool { return m.Folder == m.spareFolder() }

// Folders returns the folders that can have secrets of the mount, beginning with Folder.
func (m *Mount) Folders() []string {
	if m.Displaced() {
		return []string{m.Folder, m.Path} // for copies from regions in which it has the usual folder
	}
	return []string{m.Folder, m.spareFolder()}
}

// Through returns a context whose changes to secrets are requests to the mount.
func (m *Mount) Through(ctx context.Context) context.Context {
	through := store.Mount{Path: m.owner()}
	if m.Version == 2 {
		through.Config = m.Config
	}
	return store.Through(ctx, through)
}

// takes reports whether a secret in the folder of the mount belongs to it, given the mount that the secret claims.
func (m *Mount) takes(claim string) bool {
	switch {
	case claim == "" || m.Adopts:
		return true
	case claim == BuiltIn:
		// Stored mounts can lack Adopts. The folders that an import chooses end with the path.
		return !strings.HasSuffix("/"+m.Folder, "/"+m.Path)
	}
	return m.Folder != m.Path
}

// mountOf returns the path of the mount to which a secret belongs, which this region may lack. It is empty for a
// secret that BuiltIn serves only because no other mount has its folder.
func (t Table) mountOf(secret *pb.Secret) string {
	name := secret.GetName()
	if path := secretspec.SpareMount(name); path != "" {
		return path
	}
	if isCopy(secret) && secret.GetVaultMount() != "" { // it has the same path in every region
		return secret.GetVaultMount()
	}
	claim := secretspec.ClaimedMount(secret)
	for _, m := range t.Mounts {
		// The origin of what is imported from a mount inside BuiltIn looks like that of a secret of BuiltIn.
		imported := m.insideBuiltIn() && secret.GetVaultMount() == "" && strings.HasPrefix(secretspec.ImportedFrom(secret), m.Path)
		if m.Folder != "" && strings.HasPrefix(name, m.Folder) && (imported || m.takes(claim)) {
			return m.Path
		}
	}
	if claim != "" {
		return claim
	}
	if m, _ := t.Find(name); m != nil && m.Displaced() && secretspec.ImportedFrom(secret) == name {
		return m.Path
	}
	if secretspec.WrittenThrough(secret) != "" { // it has outlived that mount, which its copies cannot know
		return BuiltIn
	}
	return ""
}

// Belongs reports whether a secret is one of those of a mount.
func (t Table) Belongs(secret *pb.Secret, m *Mount) bool {
	return cmp.Or(t.mountOf(secret), BuiltIn) == m.owner()
}

// Serves reports whether a mount has a secret as part of one of its Folders. The folder of BuiltIn contains its spare
// folder, but a secret has only one path.
func (t Table) Serves(m *Mount, folder string, secret *pb.Secret) bool {
	return t.Belongs(secret, m) && (folder == m.spareFolder() || secretspec.SpareMount(secret.GetName()) == "")
}

// MountOf implements store.Mounts.
func (e *Engines) MountOf(ctx context.Context, in registry.NamespaceKey, secret *pb.Secret) (store.Mount, error) {
	s, err := e.Local(ctx, in)
	found := store.Mount{Path: s.mountOf(secret)}
	if m, rest := s.Find(cmp.Or(found.Path, BuiltIn)); m != nil && rest == "" && m.Version == 2 {
		found.Config = m.Config
	}
	return found, err
}

// SecretName returns the name of the secret that a KV mount has at a path, or that a write there would create.
func (s *Space) SecretName(m *Mount, path string) string {
	var found *pb.Secret
	for _, folder := range m.Folders() {
		secret := s.findSecret(folder + path)
		if secret == nil || !s.Serves(m, folder, secret) {
			continue
		}
		if found != nil && folder == m.spareFolder() && secret.GetStatus().GetVersion() == 0 && found.GetStatus().GetVersion() > 0 {
			continue // settings that the native API has stored under the spare name hide no value
		}
		// Neither a copy nor a later secret of the usual name replaces what the mount has served.
		if found == nil || isCopy(found) && !isCopy(secret) || isCopy(found) == isCopy(secret) && folder == m.spareFolder() {
			found = secret
		}
	}
	if found != nil {
		return found.GetName()
	}
	if usual := m.Folder + path; !s.HasSecret(usual) && s.Serves(m, m.Folder, &pb.Secret{Name: usual}) {
		return usual
	}
	return m.spareFolder() + path
}

// CheckHidden returns an error if a secret of another mount hides the copy that a mount would serve at a path.
func (s *Space) CheckHidden(m *Mount, path string) error {
	for _, folder := range m.Folders() {
		if secret := s.findSecret(folder + path); replica.HidesMount(secret, m.owner()) {
			return fault.New(fault.Invalid, "the copy from another region is hidden by the secret %q of another mount", secret.GetName()).
				WithHint("`supercluster secret get %s` shows the remedy", secret.GetName())
		}
	}
	return nil
}

func isCopy(secret *pb.Secret) bool { return secret.GetStatus().GetHome() != "" }

// Holds reports whether a mount has a secret in one of its Folders, at a path with a prefix.
func (s *Space) Holds(m *Mount, folder, prefix string) bool {
	for range s.secretsOf(m, folder, prefix) {
		return true
	}
	return false
}

// secretsOf lists the secrets that Holds looks for.
func (s *Space) secretsOf(m *Mount, folder, prefix string) iter.Seq[*pb.Secret] {
	return func(yield func(*pb.Secret) bool) {
		if s.missing != nil {
			return
		}
		for secret := range s.view().SecretsUnder(s.in, folder+prefix) {
			if s.Serves(m, folder, secret.Message) && !yield(secret.Message) {
				return
			}
		}
	}
}

// chooseFolder gives a new mount the folder with its path, or its spare folder if other mounts use that one.
func (s *Space) chooseFolder(m *Mount) {
	m.Folder = m.Path
	if strings.HasPrefix(m.Path, secretspec.SpareRoot) || slices.ContainsFunc(s.Mounts, m.overlaps) {
		m.Folder = m.spareFolder()
		return
	}
	for secret := range s.view().SecretsUnder(s.in, m.Path) {
		if !s.Belongs(secret.Message, m) {
			m.Folder = m.spareFolder()
			return
		}
	}
}

// mayServe checks that the author may open the secrets that already belong to the path of a new mount, such as copies.
func (s *Space) mayServe(m *Mount) error {
	for _, folder := range m.Folders() {
		if m.Folder == "" || !s.Holds(m, folder, "") {
			continue
		}
		if err := s.Author.Decide(ToAdopt(s.in, folder)); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mount) overlaps(other *Mount) bool {
	return m.Folder != "" && other.Folder != "" && (strings.HasPrefix(m.Folder, other.Folder) || strings.HasPrefix(other.Folder, m.Folder))
}
