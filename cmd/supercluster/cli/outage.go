package cli

import (
	"context"
	"time"

	"supercluster/client"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// missingEvery is how often a long-running command asks for something that was deleted.
const missingEvery = 200 * time.Millisecond

// Outage paces the attempts of a long-running command after a failure, and reports the start and
// end of the outage on the standard error.
type Outage struct {
	app *App
	c   *Client
	// since is the time of the first failure in a row; zero while all is well.
	since   time.Time
	backoff retry.Backoff
	// reported and missing are true once the outage, or the deletion, was reported.
	reported, missing bool
}

// NewOutage returns an Outage for the calls of c.
func (a *App) NewOutage(c *Client) *Outage { return &Outage{app: a, c: c} }

// Wait pauses before the next attempt, which goes to the next server. It returns the error of ctx.
func (o *Outage) Wait(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	text := errtext.Of(err)
	if e, ok := fault.As(err); ok {
		text = e.Message // the hint is for a command that ends
	}
	pause := missingEvery
	if fault.Is(err, fault.NotFound) {
		if !o.missing {
			o.app.Remark("warning: %s; it was deleted, waiting for it to be recreated", text)
		}
		o.missing = true
	} else {
		if o.since.IsZero() {
			o.since, o.backoff = time.Now(), retry.Backoff{Max: retry.MaxPause / 2}
		}
		if !o.reported && time.Since(o.since) > retry.ReportAfter {
			o.reported = true
			o.app.Remark("warning: %s; retrying", text)
		}
		o.c.Conn.Next()
		pause = retry.Jitter(o.backoff.Next())
	}
	lifecycle.Sleep(ctx, pause)
	return ctx.Err()
}

// Retry reports whether a command that waits until end should try again after err. If so, it
// pauses first.
func (o *Outage) Retry(ctx context.Context, err error, end time.Time) bool {
	return err != nil && client.Temporary(err) && time.Now().Before(end) && o.Wait(ctx, err) == nil
}

// Reset records a successful call.
func (o *Outage) Reset() {
	if o.reported {
		o.app.Remark("connected to %s", o.c.Conn.Server())
	}
	o.since, o.reported, o.missing = time.Time{}, false, false
	o.c.longRunning = true
}
