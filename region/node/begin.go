package node

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/roster"
)

// A node that lost its disk must not vote again as if it were new. An empty data folder does not tell the two apart, so this node
// probes the other members before it begins on one. docs/operations/running.md has a table of their answers and what follows.

// ProbeResult is what a member answers about this node.
type ProbeResult uint8

// Results of a probe.
const (
	ProbeFailed   ProbeResult = iota // no answer
	ProbeNew                         // the member is new itself, or its region has never seen this node
	ProbeUnsure                      // the member has not seen this node, and has no leader to ask whether the region has
	ProbeStarting                    // the member cannot read its state yet
	ProbeRestored                    // the region was restored from a backup, and has not seen this node since
	ProbeKnown                       // the region has seen this node
)

// Times of probing. The pause between two rounds is a tenth of the time waited so far, between firstPause and lastPause.
const (
	probeTimeout = time.Second
	firstPause   = 20 * time.Millisecond
	lastPause    = time.Second
	firstRemind  = 3 * time.Second // until the log names the members that are waited for; doubles each time, up to lastRemind
	lastRemind   = time.Hour
	// lateAfter is how long a node that may begin waits for members that do not answer: when all start at once, one of these may
	// be the only one that still has its disk.
	lateAfter = 2 * time.Second
)

// mayBegin waits until this node may begin on an empty folder, or says why it may not. In a region of several members one of
// them must answer that this node is new; there is no limit to that wait.
func (f *Folder) mayBegin(ctx context.Context, cfg FolderConfig) error {
	if err := cmp.Or(joinUnfinished(cfg.Dir), unused(cfg.Dir)); err != nil {
		return err
	}
	if cfg.Standby {
		return fault.New(fault.Conflict, "data directory %s is empty, and a replica or a standby cannot bootstrap a region", cfg.Dir).
			WithHint("create a token with `supercluster members add %s --role standby` or `--role replica`, then run `supercluster join`", cfg.Node)
	}
	if cfg.Refound != nil {
		return f.mayRefound(ctx, cfg)
	}
	if !cfg.Bootstrap && !cfg.Dev {
		return fault.New(fault.Conflict, "data directory %s is empty", cfg.Dir).
			WithHint("to start a new region, add --bootstrap on every node; if this node had data before, " +
				"its disk is lost or not mounted: recover the disk and do not bootstrap; to add or replace a node, use `supercluster join`")
	}
	if len(cfg.Members) == 1 || cfg.Probe == nil {
		return nil
	}
	own := roster.History{Stage: roster.StageNew, Origin: 1, Founders: slices.Sorted(slices.Values(cfg.Members))}
	cfg.beginProbing(ProbeNew, own)
	var agreed time.Time // when a member first answered that this node is new
	return probeUntil(ctx, cfg, func(answers []probed) (bool, error) {
		if err := f.replaced(); err != nil {
			return false, err
		}
		may, known := mayBeNew(cfg, answers)
		wait, other := checkFounders(cfg, own, answers)
		if err := cmp.Or(known, other); err != nil || wait {
			return false, err
		}
		if !may || !slices.ContainsFunc(answers, func(a probed) bool { return a.result == ProbeFailed }) {
			return may, nil
		}
		if agreed.IsZero() {
			agreed = time.Now()
		}
		return time.Since(agreed) >= election.Timeout(cfg.ElectionTimeout).Extend(lateAfter, 1), nil
	})
}

// beginProbing has this node answer the probes of the others.
func (cfg *FolderConfig) beginProbing(says ProbeResult, own roster.History) {
	if cfg.Announce != nil {
		cfg.Announce(&own)
	}
	cfg.AnswerProbes(says)
}

// replaced refuses to go on when the folder is another one than was locked: a disk that was mounted late may have the node's data.
func (f *Folder) replaced() error {
	locked, err := f.lock.Stat()
	if err != nil {
		return folderFault(f.dir, err)
	}
	if there, err := os.Stat(filepath.Join(f.dir, lockName)); err == nil && os.SameFile(locked, there) {
		return nil
	}
	return fault.New(fault.Conflict, "data directory %s was replaced while the node was waiting, for example by mounting a disk", f.dir).
		WithHint("restart the node")
}

// probeUntil probes the other members until their answers are enough for a decision or an error.
func probeUntil(ctx context.Context, cfg FolderConfig, judge func([]probed) (decided bool, err error)) error {
	began := time.Now()
	waits := waiting{log: cfg.Log, at: began}
	for {
		answers := probeMembers(ctx, cfg)
		if ctx.Err() != nil {
			return fault.Wrap(fault.Canceled, ctx.Err(), "startup was canceled while contacting the other members")
		}
		if decided, err := judge(answers); decided || err != nil {
			return err
		}
		waits.say(answers, time.Now())
		select {
		case <-ctx.Done():
		case <-time.After(min(max(time.Since(began)/10, firstPause), lastPause)):
		}
	}
}

// mayBeNew reports whether the answers let this node begin; false without an error: probe again. One member that knows this node, or
// can not tell yet, outweighs all for which it is new: those may have lost their disks as well.
func mayBeNew(cfg FolderConfig, answers []probed) (may bool, err error) {
	unsure := false
	for _, a := range answers {
		switch a.result {
		case ProbeKnown:
			return false, knownFault(cfg, a.member)
		case ProbeRestored:
			err = fault.New(fault.Conflict, "node %q reports that region %q was restored from a backup, but data directory %s is empty", a.member, cfg.Region, cfg.Dir).
				WithHint("restore this node from the same backup, then start it: `supercluster backup restore FILE --config CONFIG`")
		case ProbeStarting, ProbeUnsure:
			unsure = true
		case ProbeNew:
			may = true
		}
	}
	return may && !unsure && err == nil, err
}

// mayGoOn refuses a member that was restored from a backup while the others went on. The members of a restored region start
// together, so members that do not answer are not waited for.
func mayGoOn(ctx context.Context, cfg FolderConfig, own roster.History) error {
	if cfg.Probe == nil {
		return nil
	}
	cfg.beginProbing(ProbeRestored, own)
	return probeUntil(ctx, cfg, func(answers []probed) (bool, error) {
		decided := true
		for _, a := range answers {
			if a.result == ProbeKnown {
				return false, knownFault(cfg, a.member)
			}
			decided = decided && a.result != ProbeStarting
		}
		wait, err := checkFounders(cfg, own, answers)
		return decided && !wait && err == nil, err
	})
}

func knownFault(cfg FolderConfig, member string) error {
	return fault.New(fault.Conflict, "node %q reports that region %q exists and has already seen node %q", member, cfg.Region, cfg.Node).
		WithHint("this node's disk is lost or not mounted, or the node was restored from a backup again while the others kept running: recover its data " +
			"directory, because acknowledged writes must not be lost. To add or replace a node, use `supercluster join`")
}

// probed is the result of probing a member.
type probed struct {
	member string
	result ProbeResult
	err    error
}

// probeMembers probes all other members at the same time. The results are in the order of their names.
func probeMembers(ctx context.Context, cfg FolderConfig) []probed {
	ctx, cancel := context.WithTimeout(ctx, election.Timeout(cfg.ElectionTimeout).Extend(probeTimeout, 2))
	defer cancel()
	var answers []probed
	for _, member := range slices.Sorted(slices.Values(cfg.Members)) {
		if member != cfg.Node {
			answers = append(answers, probed{member: member})
		}
	}
	var asked sync.WaitGroup
	for i := range answers {
		asked.Go(func() { answers[i].result, answers[i].err = cfg.Probe(ctx, answers[i].member) })
	}
	asked.Wait()
	return answers
}

// waiting logs the members that a start waits for, less and less often.
type waiting struct {
	log    *slog.Logger
	at     time.Time
	logged int
}

func (w *waiting) say(answers []probed, now time.Time) {
	if now.Sub(w.at) < retry.Pause(firstRemind, lastRemind, w.logged+1) {
		return
	}
	w.at, w.logged = now, w.logged+1
	reasons := make([]any, 0, len(answers))
	for _, a := range answers {
		reason := "cannot tell yet whether this node is new: the member is starting, or its region has no leader"
		switch {
		case a.err != nil:
			reason = a.err.Error()
		case a.result == ProbeNew:
			reason = "confirmed that this node is new"
		}
		reasons = append(reasons, slog.String(a.member, reason))
	}
	w.log.Warn("waiting for another member to confirm that this node is new to the region", reasons...)
}
