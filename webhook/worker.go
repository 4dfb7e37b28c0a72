package webhook

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/signedhook"
	"supercluster/region/record"
	"supercluster/registry"
)

// errFinished ends a worker that has nothing to do until its webhook is written again.
var errFinished = errors.New("this version of the webhook is finished")

// warnAfter is the number of consecutive failures at which a worker logs a warning.
const warnAfter = 5

// worker delivers the events of one version of a webhook. A key rotation does not count as a new version.
type worker struct {
	term   *term
	hook   *registry.WebhookView
	kinds  []record.Kind
	excess bool // the webhook is beyond the limit of its tenant
	log    *slog.Logger
	// stop returns when the worker has ended. It may be called more than once.
	stop     func()
	progress progress

	sender  *sender
	encoder *encoder
}

// change is one event of a commit.
type change struct {
	commit *record.Commit
	index  int
}

func (w *worker) paused() bool { return w.hook.Message.GetPaused() || w.term.cfg.Paused }

func (w *worker) run(ctx context.Context) {
	if w.paused() || w.progress.snapshot().GetDisabledRevision() == w.hook.Written {
		return
	}
	if !w.start(ctx) {
		return
	}
	defer w.sender.close()
	w.encoder = newEncoder(&w.term.cfg, w.hook, w.term.history)
	for ctx.Err() == nil {
		switch err := w.follow(ctx); {
		case errors.Is(err, errFinished) || ctx.Err() != nil:
			return
		case fault.Is(err, fault.Compacted):
			lifecycle.Sleep(ctx, firstBackoff) // the next round finds the gap, unless it is in the system shard
		case err != nil:
			w.log.Error("a webhook cannot read changes; retrying", "error", err)
			w.progress.failed(signedhook.Text(err), storeTimeout)
			lifecycle.Sleep(ctx, storeTimeout)
		}
	}
}

// keyRetry is the time between attempts to decrypt the secret, since the node can gain the key.
const keyRetry = 2 * time.Second

// start creates the sender, and reports whether it succeeded before ctx ended.
func (w *worker) start(ctx context.Context) bool {
	err := registry.TooManyWebhooks(w.hook.Message.GetTenant())
	for first := true; ; first = false {
		if !w.excess {
			if w.sender, err = newSender(&w.term.cfg, w.hook); err == nil {
				if !first {
					w.progress.recovered()
				}
				return true
			}
		}
		if first {
			w.log.Error("a webhook cannot send events", "error", err)
			w.progress.failed(signedhook.Text(err), retryNever)
		}
		if w.excess || !lifecycle.Sleep(ctx, keyRetry) {
			return false
		}
	}
}

// follow reports a gap if there is one, and otherwise delivers changes until it fails.
func (w *worker) follow(ctx context.Context) error {
	cfg := &w.term.cfg
	if gap := w.progress.gap(w.term.history, cfg.Oldest()); gap != nil {
		w.log.Warn("a webhook has missed changes", "reason", gap.GetReason(), "first", gap.GetFirstRevision(), "last", gap.GetLastRevision())
		if err := w.insist(ctx, w.encoder.gap(gap), func() bool { return false }); err != nil {
			return err
		}
		w.progress.reported(gap, w.term.history)
		return nil
	}
	from := cfg.Region.Freshness().Positions.With(record.ShardData, w.progress.snapshot().GetRevision())
	return cfg.Region.Follow(ctx, from, 0, func(commits []record.Commit, at record.Positions) error {
		return w.deliver(ctx, commits, at.Data)
	})
}

// deliver sends the selected changes of the commits, which end at a data revision. It stops before
// a commit that changes the webhook itself, because from there on the new version applies.
func (w *worker) deliver(ctx context.Context, commits []record.Commit, end uint64) (finished error) {
	if i := slices.IndexFunc(commits, w.replacedBy); i >= 0 {
		commits, end, finished = commits[:i], commits[i].Position.Revision-1, errFinished
	}
	queue := slices.DeleteFunc(w.selected(commits, end), func(c change) bool { return w.repeatsHealth(ctx, c) })
	backlog := func() bool { return uint64(len(queue))+max(w.term.head(), end)-end > backlogSize }
	for len(queue) > 0 {
		w.progress.pass(queue[0].commit.Position.Revision - 1)
		m, n := w.encoder.changes(queue)
		if err := w.insist(ctx, m, backlog); err != nil {
			return err
		}
		w.progress.delivered(queue[:n])
		w.term.metrics.delivered.Add(ctx, int64(n))
		queue = queue[n:]
	}
	w.progress.pass(end)
	return finished
}

func (w *worker) replacedBy(c record.Commit) bool {
	if c.Position.Shard != record.ShardData || c.Position.Revision <= w.hook.ModifyRevision {
		return false
	}
	for i := range c.Events {
		if r := &c.Events[i].Record; r.Key == w.hook.Key && registry.WebhookWritten(r) != w.hook.Written {
			return true
		}
	}
	return false
}

// selected returns the changes that the webhook selects and that are not done yet.
func (w *worker) selected(commits []record.Commit, end uint64) (queue []change) {
	next, done := w.progress.hold(end)
	for i := range commits {
		c := &commits[i]
		for index := range c.Events {
			if w.selects(&c.Events[index].Record) && (c.Position.Revision > next || index >= done) {
				queue = append(queue, change{c, index})
			}
		}
	}
	return queue
}

func (w *worker) selects(r *record.Record) bool {
	k, m := &r.Key, w.hook.Message
	if k.Tenant != w.hook.Key.Tenant || k.Namespace != w.hook.Key.Namespace || !slices.Contains(w.kinds, k.Kind) {
		return false
	}
	imported := r.Origin.Home != [16]byte{} || k.Scope > record.ScopeRegion
	return strings.HasPrefix(k.Name, m.GetPrefix()) && (!imported || !m.GetLocalOnly())
}

// repeatsHealth reports whether a change rewrites the status of a check with the health that it had,
// as a new output does. If the earlier status cannot be read, the change is delivered.
func (w *worker) repeatsHealth(ctx context.Context, c change) bool {
	ev := &c.commit.Events[c.index]
	k := ev.Record.Key
	if k.Kind != record.KindCheckStatus || ev.Type == record.EventDelete || ev.Previous == 0 {
		return false
	}
	found, _, err := w.term.cfg.Region.Range(ctx, record.Range{
		Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind, Scope: k.Scope, From: k.Name, To: k.Name + "\x00",
	}, c.commit.Position.Revision-1, record.LevelLocal)
	var before, now pb.CheckStatus
	return err == nil && len(found.Records) == 1 && proto.Unmarshal(found.Records[0].Value, &before) == nil &&
		proto.Unmarshal(ev.Record.Value, &now) == nil && before.GetHealth() == now.GetHealth()
}

// insist sends a message until the receiver accepts it. backlog reports whether many more are waiting.
func (w *worker) insist(ctx context.Context, m message, backlog func() bool) error {
	var pace backoff
	for {
		res := w.sender.send(ctx, m)
		if res.problem != "" && ctx.Err() != nil {
			return ctx.Err()
		}
		w.term.metrics.count(ctx, res)
		switch {
		case res.problem == "":
			if w.progress.succeeded(); pace.failures >= warnAfter {
				w.log.Info("a webhook's receiver has recovered", "failures", pace.failures)
			}
			return nil
		case res.status == http.StatusGone:
			w.log.Warn("a webhook is disabled because its receiver responded with 410")
			w.progress.failed(res.problem, retryNever)
			w.progress.disable(w.hook.Written)
			return errFinished
		}
		wait := pace.next(res, backlog())
		if w.progress.failed(res.problem, wait); pace.failures == warnAfter {
			w.log.Warn("a webhook's receiver is failing; retrying", "error", res.problem)
		}
		if wait > 0 && !lifecycle.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}
