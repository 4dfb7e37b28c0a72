package consul

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
)

// checkVerifiable compares the ACLs in a trial, so that an import writes nothing if some permissions cannot be compared.
func (m *importer) checkVerifiable(ctx context.Context) error {
	if !m.writes() || m.Force || !slices.Contains(m.Parts, PartACL) {
		return nil
	}
	trial := m.trial()
	err := trial.copyACLs(ctx)
	m.report.Unverified = append(m.report.Unverified, trial.report.Unverified...)
	if m.report.sort(); err != nil {
		return err
	}
	return m.rejectUnverified("nothing was changed")
}

// rejectUnverified stops an import that has found permissions which it cannot compare. result says what it has left undone.
func (m *importer) rejectUnverified(result string) error {
	if !m.writes() || m.Force || len(m.report.Unverified) == 0 {
		return nil
	}
	return fault.New(fault.Denied, "permissions that could not be compared with Consul's: %d; %s", len(m.report.Unverified), result).
		WithHint("the report says what is missing; --force accepts them")
}
