package tlsfiles

import (
	"context"
	"log/slog"
	"time"

	"supercluster/internal/base/lifecycle"
)

const (
	// lookEvery is how often the files are read. What replaces them may come by rename, by a symbolic link to another
	// folder, or be written in place over some time, and a few reads of kilobytes cost less than to watch for all that.
	lookEvery = 10 * time.Second
	// remindEvery is how often the log has a certificate that ends soon.
	remindEvery = 24 * time.Hour
)

// Run follows the files until ctx ends. A new content is taken when two looks in a row found it: then nobody is still
// writing. One that does not fit is logged once and never used; the old one stays in use.
func (id *Identity) Run(ctx context.Context, log *slog.Logger) error {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	var reminded time.Time
	for {
		if now := time.Now(); id.Certificate().Soon(now) && now.Sub(reminded) >= remindEvery {
			reminded = now
			log.Warn("this node's certificate expires soon: replace it with a new one", "file", id.names().Cert, "until", id.Certificate().Until)
		}
		if !lifecycle.Await(ctx, ticker.C) {
			return nil
		}
		id.look(log)
	}
}

func (id *Identity) names() Files {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.files
}

// look reads the files once.
func (id *Identity) look(log *slog.Logger) {
	id.mu.Lock()
	defer id.mu.Unlock()
	c := read(id.files)
	now := c.digest()
	settled := now == id.seen
	id.seen = now
	if !settled || now == id.taken && id.refused.Load() == nil {
		return
	}
	before := id.refused.Load()
	switch err := id.take(c, now); {
	case err == nil:
		log.Info("reloaded this node's certificate", "file", id.files.Cert, "until", id.Certificate().Until)
	case before == nil || (*before).Error() != err.Error():
		log.Error("the changed certificate files are invalid; continuing with the previous ones", "error", err, "until", id.Certificate().Until)
	}
}

// Reload reads files at once, these or others. When they do not fit, what is in use stays.
func (id *Identity) Reload(f Files) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	id.files = f
	c := read(f)
	id.seen = c.digest()
	return id.take(c, id.seen)
}

// take puts a content in use if it fits, and remembers why not.
func (id *Identity) take(c content, d digest) error {
	m, err := c.parse(time.Now())
	if err == nil && id.Accept != nil {
		next := &Identity{files: c.files}
		next.current.Store(m)
		err = id.Accept(next)
	}
	if err != nil {
		id.refused.Store(&err)
		return err
	}
	id.current.Store(m)
	id.taken = d
	id.refused.Store(nil)
	return nil
}

// Refused tells why the files as they are now are not in use; nil when they are.
func (id *Identity) Refused() error {
	if err := id.refused.Load(); err != nil {
		return *err
	}
	return nil
}
