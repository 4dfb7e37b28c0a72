package group

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
)

// The leader of a region copies the data of a namespace between its own store and its replica of the group, since it has the keys
// of both. The group's leader tells it when, through the step of the setting.

// maxJobPause is the longest pause after a job has failed.
const maxJobPause = 10 * time.Second

// job is the work of this region for one namespace. It ends when any of these changes.
type job struct {
	*replica
	ns          registry.NamespaceKey
	id          uint64
	state, step string
	holdsKeys   bool
	// others and turn are those of the setting.
	others string
	turn   int
}

// jobOf returns false if a setting requires nothing of this region.
func (r *replica) jobOf(ns registry.NamespaceKey, s setting) (job, bool) {
	self, passes := r.host.self, s.Step == stepCopy || s.Step == stepFinish
	j := job{r, ns, s.ID, s.State, s.Step, registry.HoldsKeys(r.members(), self), s.Others, s.Turn}
	switch {
	case s.State == stateEnabling && !s.Stored:
		return j, passes && s.Source == self || j.merges() && s.due() == self
	case s.State == stateDisabling && s.Stored && s.Home == self:
		return j, passes
	}
	j.state, j.step = stateSurviving, ""
	return j, s.Stored
}

// merges reports whether the job is that of a further region with data.
func (j job) merges() bool { return j.step == stepCompare || j.step == stepMerge }

// tendData runs the jobs of this region until ctx ends. It runs on the leader of the region.
func (h *Host) tendData(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	running := map[job]context.CancelFunc{}
	for lifecycle.Sleep(ctx, dutyEvery) {
		wanted := map[job]bool{}
		if r := h.replica.Load(); r != nil && r.api.Load() != nil && r.raised() {
			for ns, s := range r.current().namespaces {
				if j, exists := r.jobOf(ns, s); exists {
					wanted[j] = true
				}
			}
		}
		for j, stop := range running {
			if !wanted[j] {
				stop()
				delete(running, j)
			}
		}
		for j := range wanted {
			if running[j] == nil {
				var during context.Context
				during, running[j] = context.WithCancel(ctx)
				all.Go(func() { j.run(during) })
			}
		}
	}
}

func (j job) run(ctx context.Context) {
	work := j.pass
	if j.state == stateSurviving {
		var watching sync.WaitGroup
		defer watching.Wait()
		watching.Go(func() { j.watchRegionalTokens(ctx) })
		work = j.mirror
	}
	for pauses := (retry.Backoff{First: dutyEvery, Max: maxJobPause}); ; {
		err := work(ctx)
		if err == nil || !lifecycle.Sleep(ctx, pauses.Next()) {
			return
		}
		j.host.cfg.Log.Debug("cannot copy the data of a namespace; retrying", "tenant", j.ns.Tenant, "namespace", j.ns.Namespace, "error", err)
	}
}

// pass copies the namespace once, and tells the group how that went.
func (j job) pass(ctx context.Context) error {
	work := j.copyAll
	if j.merges() {
		work = j.mergeAll
	}
	err := work(ctx)
	switch kind := fault.KindOf(err); {
	case err == nil && (j.step == stepCopy || j.step == stepCompare):
		return j.report(ctx, stepCopied, "")
	case err == nil:
		return j.report(ctx, stepFinished, "")
	case ctx.Err() == nil && (kind == fault.Conflict || kind == fault.Corrupt || kind == fault.Unsupported || kind == fault.Invalid):
		return j.report(ctx, stepFailed, fmt.Sprintf("in region %s: %s", j.host.name(j.host.self), fault.TextOf(err)))
	}
	return errors.Join(err, j.report(ctx, j.step, ": "+fault.TextOf(err)))
}

func (j job) copyAll(ctx context.Context) error {
	h := j.host
	from, to, epoch := h.cfg.Data, j.data, j.id-2
	c := transfer.Copy{Kinds: transfer.All, Actor: "federation"}
	if j.state == stateDisabling {
		from, to, epoch, c.Adapt = to, from, j.id-1, transfer.AtHome(h.self)
	}
	if j.step == stepFinish {
		epoch++
	}
	err := j.prepare(ctx, epoch)
	if err != nil {
		return err
	}
	at, _ := h.holdIn(j.ns, 0)
	if mirrored, err := h.hasMirror(at); err != nil {
		return err
	} else if mirrored && j.state == stateEnabling { // after a restore; its secrets have no values
		c.Kinds = func(kind record.Kind) bool { return kind == record.KindCertificate }
	}
	if c.From, err = from.Open(j.ns); err != nil {
		return err
	}
	defer c.From.Close()
	if c.To, err = to.Open(j.ns); err != nil {
		return err
	}
	defer c.To.Close()
	if c.To.Hold != epoch || j.step == stepFinish && c.From.Hold != j.id {
		return errChanged
	}
	c.Progress = j.progress(ctx)
	if j.others != "" { // their originals arrive later
		c.Adapt = c.From.WithoutCopiesFrom(strings.Fields(j.others))
	}
	if err := c.Run(ctx); err != nil || j.step != stepFinish {
		return err
	}
	if err := c.Prove(ctx); err != nil || j.state != stateDisabling {
		return err
	}
	return h.markMirror(ctx, j.ns, epoch, false)
}

// progress returns a function that now and then tells the group how many records are done.
func (j job) progress(ctx context.Context) func(done uint64) {
	reported := time.Now()
	return func(done uint64) {
		if time.Since(reported) > reportAfter {
			_ = j.report(ctx, j.step, fmt.Sprintf(": %d records so far", done)) // the next one replaces it
			reported = time.Now()
		}
	}
}

// prepare waits until both stores have all that was acknowledged. Before the data returns, it gives this region's hold the
// epoch of the pass, which stops earlier ones and the mirror.
func (j job) prepare(ctx context.Context, epoch uint64) error {
	h := j.host
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	all, err := j.fresh(ctx)
	if now, _ := j.jobOf(j.ns, all.of(j.ns)); err == nil && now != j {
		err = errChanged
	}
	if err = errors.Join(err, h.cfg.Data.Secrets.CatchUp(ctx)); err != nil || j.state != stateDisabling {
		return err
	}
	hold, inGroup := h.holdIn(j.ns, epoch)
	if !inGroup {
		return waiting("the region has not learned that the group is the home of the namespace")
	}
	first := hold
	first.Epoch = unreviewedHold // a region that has just been restored has no hold yet
	if err := placeHold(ctx, h.cfg.Region, first, "federation"); err != nil {
		return err
	}
	if err := h.setAsideRestored(ctx, j.ns); err != nil {
		return err
	}
	if err := placeHold(ctx, h.cfg.Region, hold, "federation"); err != nil {
		return err
	}
	return h.markMirror(ctx, j.ns, epoch, true) // in case the change is cancelled
}

// report updates the setting, unless it has moved on.
func (j job) report(ctx context.Context, step, text string) error {
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	for {
		all, err := j.fresh(ctx)
		s := all.of(j.ns)
		if now, _ := j.jobOf(j.ns, s); err != nil || now != j || s.Step == step && s.Copying == text {
			return err
		}
		s.Step, s.Copying, s.Proved = step, text, step == stepFinished
		if j.merges() && step != j.step {
			s.Turn++
		}
		if err := j.update(ctx, j.ns, s, false); !errors.Is(err, errChanged) {
			return err
		}
	}
}
