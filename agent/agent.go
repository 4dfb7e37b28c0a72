// Package agent keeps files current with config entries, feature flags, services and secrets, and
// renews the certificate files of workloads.
//
// It renders templates, replaces the files whose content has changed, and then runs their reload
// commands.
//
// Invariants:
//
//	I1 A reader sees the old file or the new file. A failure at any step leaves the old one.
//	I2 A failure of one template or command does not stop the others, and is retried.
//	I3 Commands run one at a time. A reload command runs once per batch, after all its files.
//	I4 The log contains names and paths, but no values and no command lines.
//	I5 A file that was replaced is reloaded at least once, even if the agent restarts in between.
//	I6 Only the owner, and the group if the mode says so, can ever read a file with secrets.
//	I7 A certificate and its key are replaced together, after the roots. The key never leaves the machine.
//
// An Agent belongs to one goroutine.
package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"supercluster/agent/data"
	"supercluster/agent/render"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/syntax"
)

// Options connect an agent to its surroundings. All fields are required.
type Options struct {
	// Load returns the configuration. It is called again when the agent rereads its templates.
	Load func() (Config, error)
	Log  *slog.Logger
	// Environ is the environment of commands and of the template function env.
	Environ []string
	// Stdout and Stderr are inherited by commands.
	Stdout, Stderr *os.File
}

// Agent maintains the files of a configuration.
type Agent struct {
	options  Options
	debounce Debounce
	files    []*file
	// certificates come from workloads.
	certificates []Certificate
	workloads    Workloads
	// reloads are the commands that have not succeeded since their files changed.
	reloads []*reload
	// empty are the services that had no endpoints in the last batch.
	empty map[data.Key]bool
}

// file is the state of one template.
type file struct {
	Template
	// parsed is nil if no version of the template could be parsed. parseErr is then the reason.
	parsed   *render.Template
	parseErr error
	used     map[data.Key]bool
	failure  failure
}

// New reads the configuration and the templates. It fails if there is neither a usable template nor a
// certificate.
func New(options Options) (*Agent, error) {
	a := &Agent{options: options}
	if err := a.load(); err != nil {
		return nil, err
	}
	a.scheduleFirstReloads()
	if len(a.certificates) > 0 {
		return a, nil
	}
	var errs []error
	for _, f := range a.files {
		if f.parsed != nil {
			return a, nil
		}
		errs = append(errs, f.parseErr)
	}
	return nil, combine(errs)
}

// load reads the configuration and the templates. A template that has become invalid keeps its
// previous version.
func (a *Agent) load() error {
	c, err := a.options.Load()
	if err == nil {
		err = c.validate()
	}
	if err != nil {
		return err
	}
	previous := a.files
	a.debounce, a.files, a.certificates = c.Debounce, nil, c.Certificates
	for _, t := range c.Templates {
		f := &file{Template: t}
		f.parsed, f.parseErr = parse(t)
		i := slices.IndexFunc(previous, func(old *file) bool { return old.Destination == t.Destination })
		if f.parseErr != nil && i >= 0 && previous[i].parsed != nil {
			a.options.Log.Error("cannot reread the template; keeping the previous version", "destination", t.Destination, "error", f.parseErr)
			f.parsed, f.parseErr = previous[i].parsed, nil
		}
		if err := f.checkMode(); err != nil {
			f.parsed, f.parseErr = nil, err
		}
		a.files = append(a.files, f)
	}
	pending := a.reloads
	a.reloads = nil
	for _, f := range a.targets() { // a file that still needs a reload gets its new command
		if slices.ContainsFunc(pending, func(r *reload) bool { return slices.Contains(r.destinations, f.Destination) }) {
			a.scheduleReload(f)
		}
	}
	return nil
}

// targets returns the templates and the certificate directories.
func (a *Agent) targets() []*file {
	all := slices.Clone(a.files)
	for _, c := range a.certificates {
		all = append(all, c.target())
	}
	return all
}

func parse(t Template) (*render.Template, error) {
	text := []byte(t.Contents)
	if t.Source != "" {
		var err error
		if text, err = readInput(t.Source); err != nil {
			return nil, err
		}
		if text, err = syntax.Text(text); err != nil {
			return nil, fault.New(fault.Invalid, "%s: %v", t.Source, err)
		}
	}
	return render.Parse(cmp.Or(t.Source, "contents of "+t.Destination), string(text), t.LeftDelimiter, t.RightDelimiter)
}

func (a *Agent) lookupEnv(name string) (string, bool) {
	for _, pair := range a.options.Environ {
		if value, found := strings.CutPrefix(pair, name+"="); found {
			return value, true
		}
	}
	return "", false
}

// Once updates all files, runs their reload commands, and returns all failures.
func (a *Agent) Once(ctx context.Context, store *data.Store) error {
	errs := a.updateCertificates(ctx)
	for i, out := range a.renderAll(ctx, store) {
		if err := a.install(ctx, a.files[i], out); err != nil {
			errs = append(errs, fmt.Errorf("%s was not updated: %w", a.files[i].Destination, err))
		}
	}
	a.runReloads(ctx, func(r *reload, err error) {
		errs = append(errs, fmt.Errorf("%s was not reloaded: %w", strings.Join(r.destinations, ", "), err))
	})
	return combine(errs)
}

// DryRun prints the output of all templates, with a heading for each if there are several. It
// writes no files, runs no commands, and shows no secrets.
func (a *Agent) DryRun(ctx context.Context, store *data.Store, w io.Writer) error {
	if len(a.files) == 0 {
		return fault.New(fault.Invalid, "a dry run prints templates, and there are none").WithHint("use --once to request the certificates")
	}
	for _, c := range a.certificates {
		a.options.Log.Info("a dry run does not request the certificate", "directory", c.Directory)
	}
	var errs []error
	for i, out := range a.renderAll(ctx, store) {
		if out.err != nil {
			errs = append(errs, out.err)
			continue
		}
		out.reading.Accept()
		text := a.preview(ctx, a.files[i], out)
		if len(a.files) > 1 {
			text = fmt.Sprintf("==> %s <==\n%s\n", a.files[i].Destination, strings.TrimSuffix(text, "\n"))
		}
		if _, err := io.WriteString(w, text); err != nil {
			return fileError(err, "cannot write the output")
		}
	}
	return combine(errs)
}

// combine returns one error with the kind of the first, or nil.
func combine(errs []error) error {
	switch len(errs) {
	case 0:
		return nil
	case 1:
		return errs[0]
	}
	var problems []string
	for _, err := range errs {
		problems = append(problems, err.Error())
	}
	return fault.List(fault.KindOf(errs[0]), problems)
}

// Run keeps the files current until ctx ends. A value from reread makes it read the configuration
// and the templates again.
func (a *Agent) Run(ctx context.Context, store *data.Store, reread <-chan os.Signal) {
	// first and last are the times of the changes that have not been rendered.
	var first, last time.Time
	certificates := &keepers{signal: make(chan struct{}, 1), stop: func() {}}
	certificates.start(ctx, a)
	defer func() { certificates.stop() }()
	a.update(ctx, store)
	for {
		renderAt, reloadAt := a.nextRetries()
		if !first.IsZero() {
			renderAt = lifecycle.Earliest(last.Add(a.debounce.Min), first.Add(a.debounce.Max))
		}
		select {
		case <-ctx.Done():
			return
		case <-store.Changed():
			last = time.Now()
			first = lifecycle.Earliest(first, last)
		case <-certificates.signal:
			a.scheduleCertificateReloads(certificates)
			a.runReloads(ctx, a.logReloadFailure)
		case <-reread:
			if err := a.load(); err != nil {
				a.options.Log.Error("cannot reread the configuration; keeping the previous one", "error", err)
				continue
			}
			a.options.Log.Info("reread the templates", "templates", len(a.files))
			certificates.start(ctx, a)
			first = time.Time{}
			a.update(ctx, store)
		case <-after(renderAt):
			first = time.Time{}
			a.update(ctx, store)
		case <-after(reloadAt):
			a.runReloads(ctx, a.logReloadFailure)
		}
	}
}

func after(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}
