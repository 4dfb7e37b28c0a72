package agent

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/agent/data"
	"supercluster/agent/render"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/internal/certs/certdir"
)

const (
	// A failure is retried after firstRetry, doubled each time up to maxRetry.
	firstRetry, maxRetry = 500 * time.Millisecond, 30 * time.Second
	// shutdownGrace is how long reload commands may run after the agent is told to stop.
	shutdownGrace = 5 * time.Second
)

// failure is the retry state of a template or command. The zero value means success.
type failure struct {
	text    string
	count   int
	retryAt time.Time
}

// record schedules the next attempt, and reports whether the error differs from the previous one.
func (f *failure) record(err error) (isNew bool) {
	isNew, f.text = f.text != err.Error(), err.Error()
	if f.count++; isNew || fault.Is(err, fault.Unavailable) { // a load waits for the servers with its own backoff
		f.count = 1
	}
	f.retryAt = time.Now().Add(retry.Jitter(retry.Pause(firstRetry, maxRetry, f.count)))
	return isNew
}

// reload is a command that has to run.
type reload struct {
	command      Command
	destinations []string
	failure      failure
}

// output is the result of a render.
type output struct {
	content []byte
	// reading is nil if the template could not be parsed.
	reading *data.Reading
	err     error
}

// renderAll renders the templates concurrently, so that their waits for data overlap, and then
// drops the subscriptions that none of them used.
func (a *Agent) renderAll(ctx context.Context, store *data.Store) []output {
	outputs := make([]output, len(a.files))
	var wg sync.WaitGroup
	for i, f := range a.files {
		if outputs[i].err = f.parseErr; f.parsed == nil {
			continue
		}
		wg.Go(func() {
			reading := store.NewReading()
			content, used, err := f.parsed.Render(ctx, render.Inputs{Store: reading, LookupEnv: a.lookupEnv})
			outputs[i], f.used = output{content, reading, err}, used
		})
	}
	wg.Wait()
	used := map[data.Key]bool{}
	for _, f := range a.files {
		maps.Copy(used, f.used)
	}
	store.Retain(used)
	a.warnOfEmptyServices(outputs)
	return outputs
}

// warnOfEmptyServices logs the services that have just been found without endpoints.
// A wrong name, port or tag is not an error, so nothing else would reveal it.
func (a *Agent) warnOfEmptyServices(outputs []output) {
	empty := map[data.Key]bool{}
	for i, out := range outputs {
		if out.reading == nil {
			continue
		}
		for _, key := range out.reading.EmptyServices() {
			if !a.empty[key] && !empty[key] {
				attributes := []any{"destination", a.files[i].Destination, "service", key.Name}
				for _, option := range [][2]string{{"port", key.Port}, {"tag", key.Tag}} {
					if option[1] != "" {
						attributes = append(attributes, option[0], option[1])
					}
				}
				a.options.Log.Warn("the service has no endpoints; check its name, port, tag and health", attributes...)
			}
			empty[key] = true
		}
	}
	a.empty = empty
}

// install writes the output of a template, and schedules its reload command if the file changed.
func (a *Agent) install(ctx context.Context, f *file, out output) error {
	if err := cmp.Or(out.err, ctx.Err()); err != nil {
		return err
	}
	changed, err := replace(f.Destination, out.content, f.mode(), func(candidate string) error {
		if f.Check.Line != "" {
			if err := a.execute(ctx, "check", f.Check, "CANDIDATE="+candidate); err != nil {
				return err
			}
		}
		if f.Reload.Line == "" {
			return nil
		}
		return markPending(f.Destination)
	})
	if err == nil {
		out.reading.Accept()
	}
	if changed {
		attributes := []any{"destination", f.Destination}
		if !f.usesSecrets() { // the size would give away the length of a password
			attributes = append(attributes, "bytes", len(out.content))
		}
		a.options.Log.Info("updated the file", attributes...)
		a.scheduleReload(f)
	}
	return err
}

// update runs one batch, and logs the failures that are new.
func (a *Agent) update(ctx context.Context, store *data.Store) {
	for i, out := range a.renderAll(ctx, store) {
		f := a.files[i]
		switch err := a.install(ctx, f, out); {
		case ctx.Err() != nil:
		case err != nil:
			if f.failure.record(err) {
				a.options.Log.Error("cannot update the file; leaving it unchanged", "destination", f.Destination, "error", err)
			}
		case f.failure.text != "":
			f.failure = failure{}
			a.options.Log.Info("the file is current again", "destination", f.Destination)
		}
	}
	a.runReloads(ctx, a.logReloadFailure)
}

// scheduleFirstReloads schedules the commands that an earlier agent left pending, and those that run
// at every start. A file that does not exist yet is reloaded once it has been written.
func (a *Agent) scheduleFirstReloads() {
	schedule := func(f *file, path string) {
		if _, err := os.Stat(path); err == nil && (f.ReloadOnStart || isPending(f.Destination)) {
			a.scheduleReload(f)
		}
	}
	for _, f := range a.files {
		schedule(f, f.Destination)
	}
	for _, c := range a.certificates {
		schedule(c.target(), filepath.Join(c.Directory, certdir.Certificate))
	}
}

// scheduleReload makes the reload command of a file due. Equal commands run once, with the longest
// of their timeouts.
func (a *Agent) scheduleReload(f *file) {
	if f.Reload.Line == "" {
		return
	}
	i := slices.IndexFunc(a.reloads, func(r *reload) bool { return r.command.Line == f.Reload.Line && r.command.Dir == f.Reload.Dir })
	if i < 0 {
		i, a.reloads = len(a.reloads), append(a.reloads, &reload{command: f.Reload})
	}
	r := a.reloads[i]
	r.command.Timeout = max(r.command.Timeout, cmp.Or(f.Reload.Timeout, defaultTimeout))
	r.failure.retryAt = time.Time{}
	if !slices.Contains(r.destinations, f.Destination) {
		r.destinations = append(r.destinations, f.Destination)
	}
}

// runReloads runs the commands that are due. It continues for a short time after ctx ends, so that
// the programs do not have to wait for the next agent.
func (a *Agent) runReloads(ctx context.Context, failed func(*reload, error)) {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, cancel) })()
	a.reloads = slices.DeleteFunc(a.reloads, func(r *reload) bool {
		if time.Now().Before(r.failure.retryAt) {
			return false
		}
		if err := a.execute(graceful, "reload", r.command); err != nil {
			failed(r, err)
			return false
		}
		a.options.Log.Info("ran the reload command", "destination", strings.Join(r.destinations, ","))
		for _, destination := range r.destinations {
			if err := clearPending(destination); err != nil {
				a.options.Log.Warn("the next start will repeat the reload", "error", err)
			}
		}
		return true
	})
}

func (a *Agent) logReloadFailure(r *reload, err error) {
	if r.failure.record(err) {
		a.options.Log.Error("cannot reload; retrying", "destination", strings.Join(r.destinations, ","), "error", err)
	}
}

// nextRetries returns when the next failed template and the next failed command are due.
func (a *Agent) nextRetries() (renderAt, reloadAt time.Time) {
	for _, f := range a.files {
		if f.parsed != nil {
			renderAt = lifecycle.Earliest(renderAt, f.failure.retryAt)
		}
	}
	for _, r := range a.reloads {
		reloadAt = lifecycle.Earliest(reloadAt, r.failure.retryAt)
	}
	return renderAt, reloadAt
}
