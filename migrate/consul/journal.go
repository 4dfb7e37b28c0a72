package consul

import (
	"context"
	"maps"
)

// An announced item that is missing here may not have been written yet, or may have been revoked since. The journal tells
// the two apart: it is saved before each creation of something that can give access. It is a second ledger, which has only
// the latest of these items, so that saving it is cheap.

const (
	// uncertainVersion marks an item whose creation has begun. It is stored, so it must not change.
	uncertainVersion = "creating"
	// maxJournal is the number of entries at which they move to the ledger.
	maxJournal = 128
)

// loadJournal adds to the ledger what an interrupted import has left in the journal.
func (m *importer) loadJournal(ctx context.Context, datacenter string) (err error) {
	if m.journal, err = loadLedger(ctx, m.target, datacenter+"/journal", m.Region); err != nil {
		return err
	}
	for s, version := range m.journal.versions {
		if copied := m.recorded(s); copied == "" || copied == uncertainVersion {
			m.remember(s, version)
		}
	}
	return nil
}

// beginCreation precedes the write of an item that the ledger does not have. The caller records the result, or calls
// cancelCreation if the write is rejected.
func (m *importer) beginCreation(ctx context.Context, s subject) error {
	if !m.writes() || m.journal == nil || m.recorded(s) != "" {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.journal.versions) >= maxJournal {
		if err := m.ledger.save(ctx, m.target); err != nil {
			return err
		}
		// The writes that are in progress stay, because their results are still to come.
		maps.DeleteFunc(m.journal.versions, func(s subject, _ string) bool { return m.ledger.versions[s] != uncertainVersion })
	}
	for earlier := range m.journal.versions {
		m.journal.versions[earlier] = m.ledger.versions[earlier]
	}
	m.journal.versions[s] = uncertainVersion
	if err := m.journal.save(ctx, m.target); err != nil {
		return err
	}
	m.ledger.versions[s] = uncertainVersion
	return nil
}

func (m *importer) cancelCreation(s subject) {
	if m.recorded(s) == uncertainVersion {
		m.remember(s, "")
	}
}

// saveLedger is for the end of an import.
func (m *importer) saveLedger(ctx context.Context) error {
	if err := m.ledger.save(ctx, m.target); err != nil {
		return err
	}
	clear(m.journal.versions)
	return m.journal.save(ctx, m.target)
}

// assumeCreations applies Options.Assume to the items of a kind whose creation was interrupted.
func (m *importer) assumeCreations(kind string) {
	for s, version := range m.ledger.versions {
		switch {
		case s.Kind != kind || version != uncertainVersion:
		case m.Assume == AssumeImported:
			m.remember(s, "")
		case m.Assume == AssumeLocal:
			m.remember(s, localVersion)
		}
	}
}
