package consul

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"supercluster/internal/base/fault"
)

// The parts of Consul's data.
const (
	PartKV         = "kv"
	PartServices   = "services"
	PartIntentions = "intentions"
	PartACL        = "acl"
)

// concurrency is the number of nodes, or of batches of keys, that are copied at a time.
const concurrency = 4

// Options select what an import does.
type Options struct {
	Parts []string
	// Prefix selects the keys.
	Prefix string
	// Overwrite replaces what was written here, except for locked keys and the nodes of agents and servers.
	Overwrite bool
	// Prune deletes what an import has copied and Consul no longer has.
	Prune bool
	// Force accepts permissions that cannot be compared. It also lets Prune delete a default deny, and items of a kind of
	// which Consul has none left.
	Force      bool
	DryRun     bool
	VerifyOnly bool
	// FromSuperCluster accepts a source that is SuperCluster. Such an import has its own ledger.
	FromSuperCluster bool
	// AnonymousToken lets PartACL copy the links of the anonymous token, which apply to requests without a credential.
	AnonymousToken bool
	// Assume is AssumeImported, AssumeLocal or empty. It says who wrote the items of which the ledger cannot tell.
	Assume string
	// Region is the name of the target's region if the namespace survives its loss. Other regions then have the same keys,
	// and so the same ledger, but another catalog.
	Region string
	// Progress is called after each item, never concurrently. It may be nil.
	Progress func(kind string, done int)
}

// importer is one import. mu guards the report and the ledger while several goroutines run.
type importer struct {
	Options
	source, target *API
	native         *Target
	// mayBeFiltered is set if Consul's ACLs could hide results without saying so.
	mayBeFiltered bool
	// sourceHasACLs is set unless Consul has them turned off, and opensDNS if they may hide names from its DNS clients.
	sourceHasACLs, opensDNS bool
	config                  sourceConfig
	// validates is set if a dry run has the server validate its writes.
	validates bool
	// lacksPolicy is set once a policy or a role cannot be copied.
	lacksPolicy bool
	// unsupported has the IDs of the ACL objects that cannot be copied, and labels the names of all in the report.
	unsupported map[string]bool
	labels      map[subject]string
	// stale has the imported tokens and roles that this import does not update, although their rules differ.
	stale []staleHolder
	// unreadACLs says why stale could not be determined.
	unreadACLs string

	mu     sync.Mutex
	report *Report
	ledger *ledger
	// journal has the latest creations; see beginCreation. It is nil in a trial.
	journal *ledger
	// lockers has the IDs of the sessions that hold selected keys in Consul.
	lockers map[string]bool
}

func newImporter(source *API, to *Target, o Options) *importer {
	m := &importer{Options: o, source: source, target: to.API, native: to, validates: o.DryRun, lockers: map[string]bool{}, report: &Report{
		DryRun: o.DryRun, VerifyOnly: o.VerifyOnly, Counts: map[string]map[string]int{},
		Items: []Item{}, Filtered: []string{}, NotCopied: []NotCopied{}, Warnings: []string{}, Gains: []Gain{}, Unverified: []Unverified{},
	}}
	m.unsupported, m.labels = map[string]bool{}, map[subject]string{}
	return m
}

// Import copies from source to target. The report is nil if the import could not start. An error with a
// complete report means that something important is missing here.
func Import(ctx context.Context, source *API, to *Target, o Options) (*Report, error) {
	m := newImporter(source, to, o)
	err := m.identify(ctx)
	if err != nil {
		return nil, err
	}
	name := m.report.Datacenter
	if o.FromSuperCluster {
		name += "@supercluster"
	}
	if m.ledger, err = loadLedger(ctx, to.API, name, o.Region); err != nil {
		return nil, err
	}
	if err := m.loadJournal(ctx, name); err != nil {
		return nil, err
	}
	if err := m.settleAll(ctx); err != nil {
		return nil, err
	}
	if err := m.noticeRestore(ctx); err != nil {
		return nil, err
	}
	if o.Prune && !o.Force {
		if err := m.checkPrune(ctx); err != nil {
			return m.report, err
		}
	}
	if err := m.checkVerifiable(ctx); err != nil {
		return m.report, err
	}
	// Intentions come before the services that they protect.
	for _, part := range []struct {
		name string
		run  func(context.Context) error
	}{{PartIntentions, m.copyIntentions}, {PartKV, m.copyKeys}, {PartServices, m.copyCatalog}, {PartACL, m.copyACLs}} {
		if err == nil && slices.Contains(o.Parts, part.name) {
			err = part.run(ctx)
		}
	}
	if m.writes() {
		err = cmp.Or(err, m.saveLedger(context.WithoutCancel(ctx)))
	} else if err == nil {
		err = m.validateLedger(ctx)
	}
	if err == nil {
		err = m.listRest(ctx)
	}
	if m.opensDNS {
		m.report.warn("%s", dnsWarning)
	}
	if m.report.sort(); err != nil {
		return m.report, err
	}
	m.report.Complete = true
	if err = m.report.verdict(o.Force); err == nil && o.VerifyOnly && o.Prefix != "" && len(m.report.Counts[KindKey]) == 0 {
		err = fault.New(fault.Conflict, "there are no keys to verify under %q", o.Prefix).WithHint("check --prefix and the address of Consul")
	}
	return m.report, err
}

// identify finds the datacenter, and whether the token sees everything.
func (m *importer) identify(ctx context.Context) error {
	if m.source.onlyConsul.Store(!m.FromSuperCluster); !m.FromSuperCluster {
		if err := m.source.rejectSuperCluster(ctx); err != nil {
			return err
		}
	}
	var nodes []struct{ Datacenter string }
	if _, err := m.source.get(ctx, "catalog/nodes", &nodes); err != nil {
		return err
	}
	var datacenters []string // the agent's own is first
	if _, err := m.source.get(ctx, "catalog/datacenters", &datacenters); err != nil {
		return err
	}
	if len(datacenters) == 0 {
		return fault.New(fault.Unavailable, "Consul knows no datacenter")
	}
	name := cmp.Or(m.source.Query.Get("dc"), datacenters[0])
	if len(nodes) > 0 {
		name = cmp.Or(nodes[0].Datacenter, name)
	}
	m.report.Datacenter = name
	m.leave("other datacenters", "import each into its own region", slices.DeleteFunc(datacenters, func(dc string) bool { return dc == name }))
	if err := m.inspectToken(ctx); err != nil {
		return err
	}
	return m.readConfig(ctx)
}

func (m *importer) writes() bool { return !m.DryRun && !m.VerifyOnly }

// imported returns the selected items of a kind that are in the ledger, in order.
func (m *importer) imported(kind string) []subject {
	return slices.DeleteFunc(m.ledger.subjects(kind), func(s subject) bool { return kind == KindKey && !strings.HasPrefix(s.Name, m.Prefix) })
}

// state describes an item on both sides.
type state struct {
	subject
	inConsul bool
	// version is that of the item here, or empty if it does not exist.
	version string
	equal   bool
	// serving is set for a node or service that is not critical here, and failing for one that is in Consul.
	serving, failing bool
}

// decide returns Created, Updated or Deleted if the item has to be written, and the caller then reports the
// result. It reports any other result itself. The result is empty for an item that neither side has.
func (m *importer) decide(s state) string {
	result, reason := m.compare(s, m.recorded(s.subject))
	switch {
	case result == "":
		m.remember(s.subject, "")
	case result == Unchanged:
		m.done(s.subject, Unchanged, s.version)
	case m.VerifyOnly:
		m.note(s.subject, Different, reason)
		return Different
	case result == Kept, result == Failed:
		m.note(s.subject, result, reason)
		return Kept // no write has failed, so the services of such a node are still copied
	}
	return result
}

// compare returns what to do with an item whose version in the ledger is copied.
func (m *importer) compare(s state, copied string) (result, reason string) {
	ours := s.version == copied || m.Overwrite
	switch {
	case !s.inConsul && s.version == "":
		return "", ""
	case !s.inConsul && copied == "" && m.Assume == AssumeLocal:
		return Kept, "it now counts as written here"
	case copied == unknownVersion && !s.inConsul:
		return Failed, "Consul does not have it, and since the region was restored it is not known whether it was imported; " + assumeHint
	case copied == unknownVersion && !s.equal && !ours:
		return Failed, "it differs from Consul's, and since the region was restored it is not known which has changed; " + assumeHint
	case !s.inConsul && !ours && s.serving && m.Prune:
		return Failed, "it was removed from Consul, but was changed here and still counts as healthy; " + assumeHint
	case !s.inConsul && !ours:
		return Kept, "it was removed from Consul, but changed here; --prune --overwrite deletes it here"
	case !s.inConsul && !m.Prune:
		return Kept, "it was removed from Consul; --prune deletes it here"
	case !s.inConsul:
		return Deleted, ""
	case s.equal:
		return Unchanged, ""
	case ours && s.version == "":
		return Created, "it is missing here"
	case ours:
		return Updated, "it has changed in Consul"
	case s.version == "" && copied == uncertainVersion:
		return Failed, "an import was interrupted while it created this, so it may have been deleted here since; " +
			"repeat the import once with --assume imported to create it, or with --assume local to leave it out"
	case s.version == "":
		return Kept, "it was deleted here after an import; --overwrite restores it"
	case s.serving && s.failing:
		return Failed, "it is critical in Consul, but has other content here and counts as healthy; --overwrite replaces it"
	case copied == "":
		return Kept, "it exists here with other content; --overwrite replaces it"
	}
	return Kept, "it was changed here after an import; --overwrite replaces it"
}

func isWrite(result string) bool { return result == Created || result == Updated || result == Deleted }

// done reports an item that now equals Consul's. version is empty if it was deleted.
func (m *importer) done(s subject, result, version string) {
	m.remember(s, version)
	if result == Deleted {
		m.note(s, result, "it was removed from Consul")
	} else {
		m.note(s, result, "")
	}
}

func (m *importer) recorded(s subject) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ledger.versions[s]
}

func (m *importer) remember(s subject, version string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ledger.versions[s] = version; version == "" {
		delete(m.ledger.versions, s)
	}
}

func (m *importer) note(s subject, result, reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.report.add(Item{Kind: s.Kind, Name: cmp.Or(m.labels[s], s.String()), Result: result, Reason: reason})
	if m.Progress != nil {
		done := 0
		for _, n := range m.report.Counts[s.Kind] {
			done += n
		}
		m.Progress(s.Kind, done)
	}
}

// hidden records that Consul's ACLs have removed results of a part.
func (m *importer) hidden(part string, filtered bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if filtered && !slices.Contains(m.report.Filtered, part) {
		m.report.Filtered = append(m.report.Filtered, part)
		m.report.warn("Consul's ACLs hide some of the %s data from the token; that data is not copied, and nothing is pruned", part)
	}
}

// seesAll reports whether an item that Consul has not listed is known not to exist.
func (m *importer) seesAll(part string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.mayBeFiltered && !slices.Contains(m.report.Filtered, part)
}

func compareSubjects(a, b subject) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Part, b.Part))
}

func isDenial(what string) bool { return strings.Contains(strings.ToLower(what), "permission denied") }

// explainFailure rewords the error of a conditional write.
func explainFailure(what string) string {
	if strings.Contains(what, "index is stale") {
		return "it changed here during the import"
	}
	return what
}

// digest returns the version of some content. It is stored, so the encoding of the content must not change.
func digest(content ...any) string {
	data, _ := json.Marshal(content) // it was decoded from JSON
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:12])
}
