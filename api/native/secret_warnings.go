package native

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/rotation"
)

// droppedSettings warns of the settings that a secret has and a document for it omits. They are often
// set with flags, so the author of the document may not know of them. m is nil for other kinds.
func (api *API) droppedSettings(ref registry.Ref, m *pb.Secret) (all []string) {
	if m == nil {
		return nil
	}
	v := api.cfg.Views.View()
	stored, ok := v.Secret(ref.NamespaceKey, ref.Name)
	if !ok {
		return nil
	}
	old := stored.Message
	if regions := droppedRegions(v, old, m); len(regions) > 0 && len(m.GetRegions()) > 0 {
		all = append(all, fmt.Sprintf("this removes the copy of the secret in %s; to keep it, list the region in `regions`", strings.Join(regions, ", ")))
	}
	for _, s := range []struct {
		dropped       bool
		field, effect string
	}{
		{old.GetTtl() != nil && m.GetTtl() == nil, "ttl", "new versions do not expire"},
		{old.GetRequireVersion() && !m.GetRequireVersion(), "require_version", "writes no longer have to state a version"},
	} {
		if s.dropped {
			all = append(all, fmt.Sprintf("this removes `%s`, so %s; to keep the setting, add it to the document", s.field, s.effect))
		}
	}
	return append(all, rotation.LeftBehind(old, m)...)
}

// credentialsLeft warns of the credentials that stay valid after the deletion of a secret. v is the view before it.
func credentialsLeft(v *registry.View, ref registry.Ref) []string {
	if stored, ok := v.Secret(ref.NamespaceKey, ref.Name); ok && ref.Kind == record.KindSecret {
		return rotation.LeftBehind(stored.Message, nil)
	}
	return nil
}

// droppedRegions returns the regions of old that m does not list under any of their names.
func droppedRegions(v *registry.View, old, m *pb.Secret) (names []string) {
	for _, replica := range old.GetStatus().GetReplicas() {
		if !slices.ContainsFunc(m.GetRegions(), func(name string) bool {
			region, known := v.RegionNamed(name)
			return name == replica.GetRegion() || known && hex.EncodeToString(region.ID[:]) == replica.GetRegionId()
		}) {
			names = append(names, replica.GetRegion())
		}
	}
	return names
}
