package consul

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

// LedgerPrefix starts the keys in which imports record what they have copied.
const LedgerPrefix = "_supercluster/import/consul/"

const ledgerPageBytes = 256 << 10

// subject identifies an item. Name is a key, a node or a source, and Part a service ID or a destination.
type subject struct{ Kind, Name, Part string }

func (s subject) String() string {
	switch s.Kind {
	case KindService:
		return s.Name + "/" + s.Part
	case KindIntention:
		return s.Name + " => " + s.Part
	}
	return s.Name
}

// ledger holds the version that each item had here when it last equaled Consul's. The version of a key is its
// ModifyIndex, so that the ledger reveals nothing about values. That of another item is a digest.
//
// It is stored in numbered keys with a line for each item, which is the JSON array [KIND, NAME, PART, VERSION].
// An entry that a crash has lost returns when an import finds both sides equal; see also announce.
type ledger struct {
	prefix string
	// region is Options.Region. The stored kind of an item that stays in its region is then KIND@REGION.
	region   string
	versions map[subject]string
	pages    []*keyEntry
}

func loadLedger(ctx context.Context, target *API, datacenter, region string) (*ledger, error) {
	l := &ledger{prefix: LedgerPrefix + datacenter + "/", region: region, versions: map[subject]string{}}
	for {
		key := l.prefix + strconv.Itoa(len(l.pages))
		result, err := target.txn(ctx, []operation{{KV: &keyOperation{Verb: "get-or-empty", Key: key}}})
		switch {
		case err != nil:
			return nil, err
		case len(result.Errors) > 0:
			return nil, ledgerError("read", result.Errors[0].What)
		case len(result.Results) == 0 || result.Results[0].KV.version() == "":
			return l, nil
		}
		page := result.Results[0].KV
		for line := range bytes.Lines(page.Value) {
			var f [4]string
			if json.Unmarshal(line, &f) != nil {
				return nil, fault.New(fault.Invalid, "the key %s was not written by an import", key).WithHint("delete the keys that start with %s", l.prefix)
			}
			l.versions[subject{strings.TrimSuffix(f[0], "@"+region), f[1], f[2]}] = f[3]
		}
		l.pages = append(l.pages, page)
	}
}

func (l *ledger) storedKind(kind string) string {
	regional := []string{KindNode, KindService, kindChecks, kindIncarnation}
	if l.region != "" && slices.Contains(regional, strings.TrimPrefix(kind, pendingKinds)) {
		return kind + "@" + l.region
	}
	return kind
}

func ledgerError(verb, what string) error {
	kind, hint := fault.Conflict, "run one import at a time"
	if isDenial(what) {
		kind, hint = fault.Denied, "an import needs the permissions get and put on the keys that start with "+LedgerPrefix
	}
	return fault.New(kind, "cannot %s the record of earlier imports: %s", verb, what).WithHint("%s", hint)
}

// subjects returns the items of a kind, in order.
func (l *ledger) subjects(kind string) []subject {
	all := slices.DeleteFunc(slices.Collect(maps.Keys(l.versions)), func(s subject) bool { return s.Kind != kind })
	slices.SortFunc(all, compareSubjects)
	return all
}

// save writes the pages that have changed. Those that are no longer needed become empty.
func (l *ledger) save(ctx context.Context, target *API) error {
	var pages [][]byte
	for _, s := range slices.SortedFunc(maps.Keys(l.versions), compareSubjects) {
		line, err := json.Marshal([4]string{l.storedKind(s.Kind), s.Name, s.Part, l.versions[s]})
		if err != nil {
			return err
		}
		if len(pages) == 0 || len(pages[len(pages)-1]) > ledgerPageBytes {
			pages = append(pages, nil)
		}
		pages[len(pages)-1] = append(append(pages[len(pages)-1], line...), '\n')
	}
	for i := range max(len(pages), len(l.pages)) {
		op, stored := &keyOperation{Verb: "cas", Key: l.prefix + strconv.Itoa(i)}, &keyEntry{}
		if i < len(pages) {
			op.Value = pages[i]
		}
		if i < len(l.pages) {
			stored = l.pages[i]
		}
		if op.Index = stored.ModifyIndex; bytes.Equal(op.Value, stored.Value) {
			continue
		}
		result, err := target.txn(ctx, []operation{{KV: op}})
		if err != nil {
			return err
		}
		if len(result.Errors) > 0 {
			return ledgerError("write", result.Errors[0].What)
		}
		if i == len(l.pages) {
			l.pages = append(l.pages, stored)
		}
		stored.Value = op.Value
		if len(result.Results) > 0 {
			stored.ModifyIndex = result.Results[0].KV.ModifyIndex
		}
	}
	return nil
}
