package vault

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

const removedReason = "Vault no longer has it, but the imported secret here is still readable"

// reportRemoved reports the readable secrets that were imported from the selected paths, and that
// Vault no longer has. It does not delete them.
func (s *scan) reportRemoved(ctx context.Context) error {
	if len(s.mounts) == 0 {
		return nil
	}
	var unlisted []entry
	names := map[entry]string{}
	err := s.target.each(ctx, s.Prefix, func(m *pb.Secret) {
		if e, ok := s.sourceOf(m); ok && s.selects(e) && s.secrets[e.path()].mount == nil {
			unlisted, names[e] = append(unlisted, e), m.GetName()
		}
	})
	if ctx.Err() != nil || stops(err) {
		return err
	}
	if err != nil {
		s.warn("cannot list the secrets here, so those that Vault no longer has are not reported: %v", err)
	}
	for _, e := range unlisted {
		// A secret is also unlisted if the Vault token cannot list its folder.
		switch err := s.probe(ctx, e); {
		case ctx.Err() != nil || stops(err):
			return err
		case fault.Is(err, fault.NotFound):
			s.addRemoved(e.path(), names[e], removedReason)
		}
	}
	return nil
}

func (s *scan) addRemoved(path, name, reason string) {
	if slices.Contains(s.Paths, path) { // the path has already failed
		if i := slices.IndexFunc(s.report.Items, func(item Item) bool { return item.Source == path }); i >= 0 {
			s.report.Items[i].Name, s.report.Items[i].differs = name, true
			s.report.Items[i].note("the imported secret here is still readable")
			return
		}
	}
	s.report.Items = append(s.report.Items, Item{Source: path, Name: name, Result: Skipped, Reason: reason, differs: true})
}

// sourceOf returns the entry from which an import with these options has copied a readable secret.
func (s *scan) sourceOf(m *pb.Secret) (entry, bool) {
	if m.GetStatus().GetHome() != "" || secretspec.State(secretspec.Version(m, 0), time.Now()) != secretspec.Active {
		return entry{}, false
	}
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		o := parseOrigin(v.GetMessage())
		if o.path == "" {
			continue
		}
		for _, mount := range s.mounts {
			if key, ok := strings.CutPrefix(o.path, mount.Path); ok && o.accessor == mount.Accessor {
				e := entry{mount, key}
				return e, s.name(e) == m.GetName() || s.spareName(e) == m.GetName()
			}
		}
		break
	}
	return entry{}, false
}

// selects reports whether the paths of the import include a secret.
func (o Options) selects(e entry) bool {
	return len(o.Paths) == 0 || slices.ContainsFunc(o.Paths, func(path string) bool {
		path = strings.TrimLeft(path, "/")
		return e.path() == path || strings.HasPrefix(e.path(), strings.TrimSuffix(path, "/")+"/")
	})
}
