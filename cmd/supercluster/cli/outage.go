package cli

import (
	"context"
	"time"

	"supercluster/client"
	"supercluster/internal/fault"
	"supercluster/internal/retry"
)

// missingEvery is how often a long-running command asks for something that was deleted.
const missingEvery = 200 * time.Millisecond

// outage paces the attempts of a long-running command after a failure, and reports on the error
// output when the trouble begins and ends.
type outage struct {
	app *App
	c   *Client
	// since is the time of the first failure in a row; zero while all is well.
	since time.Time
	pause time.Duration
	// reported and missing are true once the outage, or the deletion, was reported.
	reported, missing bool
}

// wait pauses before the next attempt, which goes to the next server. It returns the error of ctx.
func (o *outage) wait(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	text := errorText(err)
	if e, ok := fault.As(err); ok {
		text = e.Message // the hint is for a command that ends
	}
	pause := missingEvery
	if fault.Is(err, fault.NotFound) {
		if !o.missing {
			o.app.remark("warning: %s; it was deleted, waiting for it to be recreated", text)
		}
		o.missing = true
	} else {
		if o.since.IsZero() {
			o.since, o.pause = time.Now(), retry.FirstPause
		}
		if !o.reported && time.Since(o.since) > retry.ReportAfter {
			o.reported = true
			o.app.remark("warning: %s; retrying", text)
		}
		o.c.conn.Next()
		pause, o.pause = retry.Jitter(o.pause), min(2*o.pause, retry.MaxPause/2)
	}
	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// outlasts pauses and reports true if a command that waits until end should try again after err.
func (o *outage) outlasts(ctx context.Context, err error, end time.Time) bool {
	return err != nil && client.Temporary(err) && time.Now().Before(end) && o.wait(ctx, err) == nil
}

// over records a success.
func (o *outage) over() {
	if o.reported {
		o.app.remark("connected to %s", o.c.conn.Server())
	}
	o.since, o.reported, o.missing = time.Time{}, false, false
	o.c.longRunning = true
}
