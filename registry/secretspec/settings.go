package secretspec

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// Defaults and limits of the settings.
const (
	DefaultMaxVersions = 10
	MaxVersions        = 100
	// MaxTTL is the longest lifetime of a version.
	MaxTTL = 100 * 365 * 24 * time.Hour

	maxDescription = 1024
	maxLabels      = 64
	maxLabelKey    = 128
	maxLabelValue  = 512
	maxRegions     = 32
)

// Name checks the name of a secret.
func Name(field, name string) error { return valid.ConfigName(field, name) }

// Check validates the settings of a secret and fills in their defaults. It ignores the status.
func Check(m *pb.Secret) error {
	if m.GetMaxVersions() > MaxVersions {
		return fault.Field("secret.max_versions", "is %d; the limit is %d", m.GetMaxVersions(), MaxVersions)
	}
	if m.GetTtl() != nil {
		if err := valid.Duration("secret.ttl", &m.Ttl, 0, time.Second, MaxTTL); err != nil {
			return err
		}
	}
	return cmp.Or(valid.Text("secret.description", m.GetDescription(), maxDescription), checkLabels(m.GetLabels()), checkRegions(m), checkRotation(m))
}

func checkLabels(labels map[string]string) error {
	const field = "secret.labels"
	if len(labels) > maxLabels {
		return fault.Field(field, "has %d labels; the limit is %d", len(labels), maxLabels)
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if key == "" {
			return fault.Field(field, "has an empty key")
		}
		if err := cmp.Or(valid.Line(field, key, maxLabelKey), valid.Line(field, labels[key], maxLabelValue)); err != nil {
			return err
		}
	}
	return nil
}

func checkRegions(m *pb.Secret) error {
	const field = "secret.regions"
	if len(m.GetRegions()) > maxRegions {
		return fault.Field(field, "has %d regions; the limit is %d", len(m.GetRegions()), maxRegions)
	}
	for i, region := range m.GetRegions() {
		if err := valid.Label(valid.Indexed(field, i), region); err != nil {
			return err
		}
	}
	m.Regions = slices.Compact(slices.Sorted(slices.Values(m.GetRegions())))
	return nil
}

// Exposes returns the secrets whose values the settings of a secret use or send elsewhere. Writing
// the settings requires the verb reveal on each.
func Exposes(m *pb.Secret) (names []string) {
	r := m.GetRotation()
	if len(m.GetRegions()) > 0 || r.GetPostgres() != nil || r.GetWebhook() != nil {
		names = append(names, m.GetName())
	}
	if name := r.GetPostgres().GetAdminSecret(); name != "" {
		names = append(names, name)
	}
	if name, _ := SplitReference(r.GetWebhook().GetSigningSecret()); name != "" {
		names = append(names, name)
	}
	return names
}
