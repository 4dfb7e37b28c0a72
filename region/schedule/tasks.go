package schedule

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"supercluster/region/archive"
	"supercluster/region/backup"
	"supercluster/region/record"
)

// encryption returns that of a file with a feature level. The API rejects a schedule that has nothing to encrypt with, but one that
// is already stored must not stop, so it writes plaintext.
func (w *worker) encryption(ctx context.Context, level uint32) (archive.Encryption, error) {
	protection := archive.Protection{Recipients: w.schedule.GetRecipients(), Plaintext: w.schedule.GetPlaintext()}
	if w.cfg.Keys != nil {
		protection.Keys = func(ctx context.Context) ([]archive.Key, error) { return w.cfg.Keys(ctx, w.ofGroup) }
	}
	e, err := protection.For(ctx, level)
	keyless := errors.Is(err, archive.ErrNoKey)
	w.update(func(p *progress) { p.keyless = keyless })
	if keyless {
		return archive.Encryption{}, nil
	}
	return e, err
}

// chainPrefix begins the names of the chains with an encryption. Other keys need a new chain, since they cannot read the old full backup.
func chainPrefix(e archive.Encryption) string {
	sum := sha256.Sum256([]byte(e.ID))
	return hex.EncodeToString(sum[:4])
}

func newChain(e archive.Encryption) string {
	var id [4]byte
	rand.Read(id[:])
	return chainPrefix(e) + hex.EncodeToString(id[:])
}

// header describes the state once this node has every acknowledged write.
func (w *worker) header(ctx context.Context) (head backup.Header, err error) {
	err = w.store.PinBackup(ctx, func(h *backup.Header, _ func(io.Writer) error) error {
		head = *h
		return nil
	})
	return head, err
}

func (w *worker) file(h *backup.Header, chain string, last record.LogPoint) archive.File {
	return archive.File{
		Region: h.Region, RegionID: h.RegionID[:8], Schedule: w.name(), Time: h.Time, Revision: h.Revision,
		Chain: chain, After: h.After, Last: last,
	}
}

// list returns the files and the positions of this schedule of a region. Others may share the archive.
func (w *worker) list(ctx context.Context, a *archive.Archive, regionID string) (_ []archive.File, positions []archive.Position, _ error) {
	foreign := func(f archive.File) bool { return !strings.HasPrefix(regionID, f.RegionID) || f.Schedule != w.name() }
	all, other, err := a.Contents(ctx)
	for _, e := range other {
		if p, ok := e.Position(); ok && !foreign(archive.File(p)) {
			positions = append(positions, p)
		}
	}
	return slices.DeleteFunc(all, foreign), positions, err
}

// resume finds where the leader before stopped.
func (w *worker) resume(ctx context.Context, a *archive.Archive) error {
	h, err := w.header(ctx)
	if err != nil {
		return err
	}
	files, positions, err := w.list(ctx, a, h.RegionID)
	if err != nil {
		return err
	}
	encryption, err := w.encryption(ctx, h.FeatureLevel)
	if err != nil {
		return err
	}
	w.positions = positions
	span, err := archive.Plan(files, backup.Moment{})
	if err != nil {
		return nil // nothing to continue
	}
	full := span.Files[0]
	end := lastOfChanges(files, full)
	_, inTail := w.store.Tail().Behind(end.Last)
	continues := inTail && end.Last.Checksum != 0
	if w.schedule.GetChangesEvery().AsDuration() == 0 {
		// A backup that is ahead of the state is of a history that a restore has left.
		continues = span.End().Last.Index <= h.AppliedIndex && span.End().Revision <= h.Revision
	}
	continues = continues && strings.HasPrefix(end.Chain, chainPrefix(encryption)) && span.Reaches(archive.Missing(positions, files)) == nil
	w.update(func(p *progress) {
		if span.End().Last.Index == h.AppliedIndex {
			p.system = h.SystemRevision
		}
		p.full, p.end, p.covered, p.chained = full, end, span.Until, continues
	})
	w.made(full, 0)
	return nil
}

// lastOfChanges returns the file after which the changes of a full backup's chain go on: its last file of changes, or its first full backup. Going on
// after a later full backup would leave out the moments just before that.
func lastOfChanges(files []archive.File, full archive.File) archive.File {
	end := full
	for _, f := range files {
		switch {
		case f.Chain != full.Chain:
		case f.Full() && end.Full() && f.Last.Index < end.Last.Index, !f.Full() && (end.Full() || f.Last.Index > end.Last.Index):
			end = f
		}
	}
	return end
}

// addFull stores a full backup. Its content is checked on the way, since the node cannot decrypt what it reads back.
func (w *worker) addFull(ctx context.Context, a *archive.Archive) error {
	select {
	case w.slots <- struct{}{}:
		defer func() { <-w.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began, before := time.Now(), w.now()
	head, err := w.header(ctx)
	if err != nil {
		return err
	}
	encryption, err := w.encryption(ctx, head.FeatureLevel)
	if err != nil {
		return err
	}
	chain := before.end.Chain
	if !before.chained || w.schedule.GetChangesEvery().AsDuration() == 0 || !strings.HasPrefix(chain, chainPrefix(encryption)) {
		chain = newChain(encryption)
	}
	var system uint64
	f, err := w.put(ctx, a, encryption, func(out io.Writer) (f archive.File, err error) {
		err = w.store.PinBackup(ctx, func(h *backup.Header, write func(io.Writer) error) error {
			h.Version, h.Time, system = w.cfg.Version, time.Now().UTC(), h.SystemRevision
			f = w.file(h, chain, w.store.Tail().Point(h.AppliedIndex))
			return archive.Pipe(func(check io.Writer) error { return write(io.MultiWriter(out, check)) }, w.cfg.Check)
		})
		return f, err
	})
	if err != nil {
		return err
	}
	w.update(func(p *progress) {
		if p.full, p.system = f, max(p.system, system); chain != p.end.Chain {
			p.end, p.chained, p.covered = f, true, f.Time
		}
	})
	w.made(f, time.Since(began))
	w.log.Info("scheduled backup created and verified", "file", f.Name(), "size", f.Size, "took", time.Since(began))
	return nil
}

// put stores a file, and then its position.
func (w *worker) put(
	ctx context.Context, a *archive.Archive, e archive.Encryption, write func(io.Writer) (archive.File, error),
) (archive.File, error) {
	f, err := a.Put(ctx, e.Recipients, write)
	if err != nil {
		return f, err
	}
	return f, w.movePosition(ctx, a, f)
}

// movePosition replaces the stored position with that of a file, unless a concurrent task has stored a later one.
func (w *worker) movePosition(ctx context.Context, a *archive.Archive, f archive.File) error {
	w.moving.Lock()
	defer w.moving.Unlock()
	if slices.ContainsFunc(w.positions, func(p archive.Position) bool {
		if p.Chain == f.Chain {
			return p.Last.Index >= f.Last.Index
		}
		return !f.Full() && p.Time.After(f.Time)
	}) {
		return nil
	}
	if err := a.PutPosition(ctx, archive.Position(f)); err != nil {
		return err
	}
	// An earlier position does no harm, so one that cannot be removed is left to the next leader.
	for _, p := range w.positions {
		if err := a.RemovePosition(ctx, p); err != nil {
			w.log.Debug("cannot remove the previous position of the schedule", "error", err)
		}
	}
	w.positions = []archive.Position{archive.Position(f)}
	return nil
}

// addChanges stores the entries after the end of the chain, if there are any.
func (w *worker) addChanges(ctx context.Context, a *archive.Archive) error {
	began, end := time.Now().UTC(), w.now().end
	h, err := w.header(ctx)
	if err != nil {
		return err
	}
	entries, ok := w.store.Tail().After(end.Last)
	if !ok {
		w.breakChain(end.Chain, "the changes since the last backup exceed the node's in-memory buffer, or include a destroyed secret")
		return nil
	}
	if entries = slices.DeleteFunc(entries, func(e record.Applied) bool { return e.Index > h.AppliedIndex }); len(entries) > 0 {
		encryption, err := w.encryption(ctx, h.FeatureLevel)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(end.Chain, chainPrefix(encryption)) {
			w.breakChain(end.Chain, "the key that encrypts the backups has changed")
			return nil
		}
		h.Version, h.Time, h.After = w.cfg.Version, began, end.Last.Index
		next := w.file(&h, end.Chain, entries[len(entries)-1].Point())
		write := func(out io.Writer) (archive.File, error) { return next, backup.WriteChanges(out, &h, entries) }
		if end, err = w.put(ctx, a, encryption, write); err != nil {
			return err
		}
	}
	w.update(func(p *progress) {
		if p.chained && p.end.Chain == end.Chain {
			p.end, p.covered, p.system = end, began, max(p.system, h.SystemRevision)
		}
	})
	return nil
}

// breakChain asks for a full backup that begins a new chain.
func (w *worker) breakChain(chain, why string) {
	w.log.Warn("cannot continue the incremental backups; starting a full backup", "reason", why)
	w.update(func(p *progress) { p.chained = p.chained && p.end.Chain != chain })
}

// audit checks that the archive still has what restores the newest state, and that the other nodes see it. Then it removes what has expired.
func (w *worker) audit(ctx context.Context, a *archive.Archive) error {
	p := w.now()
	files, _, err := w.list(ctx, a, p.full.RegionID)
	if err != nil {
		return err
	}
	// Files that are added during a listing may be missing from it.
	chain := slices.DeleteFunc(slices.Clone(files), func(f archive.File) bool {
		return f.Chain != p.end.Chain || !f.Full() && f.Last.Index > p.end.Last.Index
	})
	if span, err := archive.Plan(chain, backup.Moment{}); err != nil || span.End().Last.Index < p.end.Last.Index || !slices.Contains(chain, p.full) {
		w.lost.Add(ctx, 1)
		w.breakChain(p.end.Chain, "a file is missing from "+w.schedule.GetTo())
		return nil
	}
	if err := cmp.Or(w.shared(ctx, p.full), w.prune(ctx, a, files, p.full)); err != nil {
		return err
	}
	w.update(func(now *progress) { now.audited, now.answered = p.full, p.asked })
	return nil
}

// prune removes expired files once after each full backup. It counts from that backup, so nothing expires while backups fail.
func (w *worker) prune(ctx context.Context, a *archive.Archive, files []archive.File, full archive.File) error {
	if w.now().audited == full {
		return nil
	}
	keep := int(w.schedule.GetKeep())
	files = slices.DeleteFunc(files, func(f archive.File) bool { return f.Time.After(full.Time) })
	for _, f := range archive.Expired(files, keep, full.Time.Add(-time.Duration(keep)*w.schedule.GetEvery().AsDuration())) {
		if err := cmp.Or(ctx.Err(), a.Remove(ctx, f)); err != nil {
			return err
		}
	}
	return a.Sweep(ctx, time.Now())
}
