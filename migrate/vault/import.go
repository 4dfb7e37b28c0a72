package vault

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
)

// Options select what an import copies, and how.
type Options struct {
	// Paths are mounts, folders or secrets. If there are none, all KV mounts are copied.
	Paths []string
	// RootMount is the mount whose secrets keep their names. Those of other mounts start with the path
	// of their mount.
	RootMount string
	// Prefix is a folder that is prepended to all names.
	Prefix string
	// AllVersions copies every readable version instead of the current one.
	AllVersions bool
	// Overwrite adds a version to a secret whose current version was not imported from the same path.
	Overwrite bool
	DryRun    bool
	// Force writes values and roles although the access that they give could not be compared with that in Vault.
	Force bool
	// Verify compares both sides as they are, and fails if they differ. It writes nothing.
	Verify bool
	// Logins, if set, receives the policies, the login methods and their roles, the transit keys and the settings of mounts.
	Logins *Listener
	// Concurrency is the number of secrets that are copied at a time.
	Concurrency int
	// Progress, if set, is called with the number of finished and found secrets, one call at a time.
	Progress func(done, found int)
}

type importer struct {
	Options
	source *Source
	target Target
	report *Report
	// keys has the transit keys that can be imported.
	keys []key
	// earlier has the mounts from which earlier imports have copied something that this one does not select, by path.
	earlier map[string]*mount
	// found has the KV mounts that the import reads, by path.
	found map[string]*mount
	// spare has the spare names that the target had before the import.
	spare map[string]bool
	// taken has the paths of the mounts that this import has given the secrets in their folders.
	taken map[string]bool
	// spareOnly has the error for the secrets of a mount that do not get a spare name, by its path.
	spareOnly map[string]error
	// mayWrite fails if a new secret or key would be open to tokens that Vault does not allow to use it.
	mayWrite func(entry) error
	// orphans has the paths of the secrets whose mount Vault no longer has, by name. If mountsUnknown is set, there may be more.
	orphans       map[string]string
	mountsUnknown bool
}

// Import copies secrets, and returns an error if any failed. The report is nil if the import ended
// before it had found the secrets, in which case nothing was written.
func Import(ctx context.Context, source *Source, target Target, options Options) (*Report, error) {
	report := &Report{DryRun: options.DryRun, Items: []Item{}, Mounts: []Mount{}, OtherMounts: []OtherMount{}, Warnings: []string{}}
	report.VerifyOnly = options.Verify
	if options.Verify {
		options.DryRun, options.Overwrite = true, false
		target.MayPut, target.MayDelete = nil, func(context.Context, string) bool { return true }
	}
	im := &importer{Options: options, source: source, target: target, report: report, orphans: map[string]string{}}
	if im.Concurrency = max(im.Concurrency, 1); im.Progress == nil {
		im.Progress = func(int, int) {}
	}
	im.mayWrite = func(entry) error { return nil }
	entries, err := im.findSecrets(ctx)
	if err != nil {
		return nil, err
	}
	if err := im.findSpareNames(ctx); err != nil {
		return nil, err
	}
	items := im.newItems(entries)
	logins := &loginImporter{importer: im, save: target.saveState}
	stopped := im.keepPaths(ctx, entries, items)
	if stopped == nil && im.Logins != nil {
		stopped = logins.begin(ctx, entries)
	} else if stopped == nil && im.Verify {
		stopped = im.requireListener(ctx)
	} else if stopped == nil {
		im.protectPlain(ctx)
	}
	if stopped == nil {
		stopped = im.copyAll(ctx, entries, items)
	} else {
		abandon(items)
	}
	report.Items = append(report.Items, items...)
	if stopped == nil && im.Logins != nil {
		stopped = logins.finish(ctx)
	}
	logins.reportDisabled()
	slices.SortStableFunc(report.Items, func(a, b Item) int { return cmp.Compare(a.Source, b.Source) })
	failure := report.count()
	return report, cmp.Or(stopped, report.checkSource(), failure, report.verdict())
}

// name returns the name that a secret gets.
func (o Options) name(e entry) string {
	name := e.path()
	if o.isRoot(e.mount) {
		name = e.key
	}
	if o.Prefix != "" {
		name = strings.TrimSuffix(o.Prefix, "/") + "/" + name
	}
	return name
}

// newItems returns an item for each entry. Entries that would get the same name fail, unless they have spare names.
func (im *importer) newItems(entries []entry) []Item {
	items, first := make([]Item, len(entries)), make(map[string]int, len(entries))
	for i, e := range entries {
		item := &items[i]
		item.Source, item.Name = e.path(), im.name(e)
		j, taken := first[item.Name]
		if !taken {
			first[item.Name] = i
			continue
		}
		other := &items[j]
		if im.spareName(e) != "" && im.spareName(entries[j]) != "" {
			item.yields, other.yields = !im.isRoot(e.mount), !im.isRoot(entries[j].mount)
			continue
		}
		const format, hint = "%s would get the same name", "import the two mounts separately, one with --prefix"
		item.fail(fault.New(fault.Exists, format, other.Source).WithHint(hint))
		other.fail(fault.New(fault.Exists, format, item.Source).WithHint(hint))
	}
	return items
}

// copyAll gives every item a result. It returns the error that ended the import early, if any.
func (im *importer) copyAll(ctx context.Context, entries []entry, items []Item) error {
	var mu sync.Mutex
	done := 0
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(im.Concurrency)
	for i := range items {
		item := &items[i]
		if item.Result == "" && running.Err() != nil {
			abandon(items[i : i+1])
			continue
		}
		group.Go(func() (err error) {
			if item.Result == "" {
				// Not with running: a secret that has been started is finished if another one fails.
				if err = (&copier{importer: im, entry: entries[i], item: item}).copy(ctx); err != nil {
					item.fail(err)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			done++
			if im.Progress(done, len(items)); stops(err) {
				return err
			}
			return nil
		})
	}
	err := group.Wait()
	return cmp.Or(ctx.Err(), err)
}

// abandon fails the items that have no result.
func abandon(items []Item) {
	for i := range items {
		if items[i].Result == "" {
			items[i].fail(fault.New(fault.Canceled, "not attempted, because the import stopped"))
		}
	}
}

// stops reports whether an error would also occur for every other secret.
func stops(err error) bool {
	switch fault.KindOf(err) {
	case fault.Unavailable, fault.Sealed, fault.Unauthenticated, fault.Deadline, fault.Exhausted:
		return true
	default:
		return false
	}
}
