package vault

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// builtInMount is the mount that SuperCluster's Vault API always has. It serves all secrets.
const builtInMount = "secret/"

// Mount is a KV mount of SuperCluster's Vault API.
type Mount struct {
	Path    string `json:"path"`
	Version uint32 `json:"version"`
	// Folder is the prefix of the names of its secrets.
	Folder string `json:"folder"`
}

// keepPaths enables the mounts that the import reads, so that applications keep their paths. It runs before any secret is
// written, because the policies for secret/ reach a secret without a mount. It returns an error only if that stops the import.
func (im *importer) keepPaths(ctx context.Context, entries []entry, items []Item) error {
	im.taken, im.spareOnly = map[string]bool{}, map[string]error{}
	for _, path := range slices.Sorted(maps.Keys(im.found)) {
		from := im.found[path]
		m := Mount{Path: path, Version: from.version(), Folder: im.folderFor(ctx, from, entries, items)}
		if path == builtInMount {
			if im.Logins == nil && !im.Verify && im.builtInIsOff(ctx) {
				im.warn("secret/ is disabled here, so only the native API serves its secrets until you run `%s`", enableBuiltIn(from))
			}
			if m.Version == 1 && m.Folder == "" && im.Logins == nil {
				im.warn("secret/ is KV version 1 in Vault, and version 2 here unless you run `vault secrets tune -version=1 secret`")
			}
			continue
		}
		switch err := im.enable(ctx, &m); {
		case err == nil:
			im.report.Mounts = append(im.report.Mounts, m)
		case ends(err):
			return err
		case m.Folder != path && m.Folder != secretspec.SpareFolder(path): // the user has chosen a place in secret/
			im.warn("the Vault API serves the secrets of %s only below secret/%s: %s", path, m.Folder, textOf(err))
		case isInUse(err, builtInMount) && im.mayShareBuiltIn(ctx):
			im.warn("the Vault API serves the secrets of %s only below secret/%s: %s; to keep their paths, run "+
				"`vault secrets disable secret` here before the first import", path, m.Folder, textOf(err))
		default:
			im.leaveMount(ctx, path, err, entries, items)
		}
	}
	return nil
}

// mayShareBuiltIn reports whether no imported role can gain a secret unnoticed if secret/ serves it.
func (im *importer) mayShareBuiltIn(ctx context.Context) bool {
	if im.Logins != nil {
		return true
	}
	states, err := im.target.loadLedger(ctx)
	return len(states) == 0 && (err == nil || fault.Is(err, fault.Denied))
}

// builtInIsOff reports whether secret/ is known to be disabled here. Asking for that mount changes nothing: it succeeds if
// secret/ is enabled with the version, and is refused otherwise.
func (im *importer) builtInIsOff(ctx context.Context) bool {
	for _, version := range []uint32{2, 1} {
		if !im.target.mayDelete(ctx, "") { // a mount requires it
			return false
		}
		if _, err := im.target.mount(ctx, Mount{Path: builtInMount, Version: version}); !isInUse(err, builtInMount) {
			return false
		}
	}
	return true
}

func enableBuiltIn(from *mount) string {
	return fmt.Sprintf("vault secrets enable -path=secret -version=%d kv", from.version())
}

// leaveMount fails the secrets of a mount that cannot be enabled. Unless an earlier import has copied some, no role reaches them.
func (im *importer) leaveMount(ctx context.Context, path string, cause error, entries []entry, items []Item) {
	err := fault.New(fault.KindOf(cause), "cannot enable the mount %s, without which the policies for secret/ would reach it: %s",
		path, textOf(cause)).WithHint("remove the cause, or choose a folder of secret/ with --prefix")
	if isInUse(cause, path) { // that mount has another folder, but also serves the spare names
		im.spareOnly[path] = err
		return
	}
	for i := range items {
		if entries[i].mount.Path == path && items[i].Result == "" {
			items[i].fail(err)
		}
	}
	copied := false
	if im.target.each(ctx, path, func(m *pb.Secret) { copied = copied || lastOrigin(m).path == m.GetName() }) == nil && !copied {
		delete(im.found, path)
	}
}

// enable enables a mount unless it is here. It changes the version of m to that of the mount here.
func (im *importer) enable(ctx context.Context, m *Mount) error {
	if im.DryRun {
		if strings.HasPrefix(m.Path, builtInMount) && !im.Verify && !im.builtInIsOff(ctx) {
			return fault.New(fault.Invalid, "path is already in use at %s", builtInMount).
				WithReason(fault.PathInUse, fault.Details{"path": builtInMount})
		}
		im.taken[m.Path] = m.Folder == m.Path
		return nil
	}
	created, err := im.target.mount(ctx, *m)
	im.taken[m.Path] = created && m.Folder == m.Path
	if !isInUse(err, m.Path) {
		return err
	}
	other := Mount{Path: m.Path, Version: 3 - m.Version, Folder: m.Folder}
	if _, failure := im.target.mount(ctx, other); failure != nil {
		return err
	}
	im.warn("%s is KV version %d in Vault, and version %d here, so its paths differ", m.Path, m.Version, other.Version)
	*m = other
	return nil
}

// isInUse reports whether an error says that another mount has exactly this path.
func isInUse(err error, path string) bool {
	e, ok := fault.As(err)
	return ok && e.Reason == fault.PathInUse && e.Details["path"] == path
}

func textOf(err error) string {
	if e, ok := fault.As(err); ok {
		return e.Text()
	}
	return fmt.Sprint(err)
}

func (t Target) mount(ctx context.Context, m Mount) (created bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	request := &pb.MountSecretsRequest{Tenant: t.Tenant, Namespace: t.Namespace, Name: m.Path, Version: m.Version, Folder: m.Folder, Options: &pb.WriteOptions{}}
	if err := t.PrepareWrite(ctx, request.GetOptions()); err != nil {
		return false, err
	}
	r, err := pb.NewSecretServiceClient(t.Conn).MountSecrets(ctx, request)
	return r.GetCreated(), err
}
