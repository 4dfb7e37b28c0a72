package traffic

import (
	"context"
	"time"

	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// awaitBootstrap generates the bootstrap, and retries for as long as the servers are unavailable or sealed.
// A proxy with a status port also waits for its records, since a controller may be about to write them.
func (r *proxyRun) awaitBootstrap(ctx context.Context) (data []byte, err error) {
	err = r.app.Connect(func(c *cli.Client) error {
		outage, backoff, reported := r.app.NewOutage(c), retry.Backoff{Max: time.Second}, ""
		for {
			attempt, cancel := context.WithTimeout(ctx, r.app.Flags.Timeout)
			data, err = r.generate(attempt, r.app, c, r.id)
			cancel()
			switch {
			case err == nil:
				outage.Reset()
				return nil
			case client.Temporary(err):
				r.status.server.NotReady("waiting for the servers")
				if err := outage.Wait(ctx, err); err != nil {
					return err
				}
			case !r.patient || awaited(err) == "":
				return err
			default:
				r.status.server.NotReady("waiting for " + awaited(err))
				if text := errtext.Of(err); text != reported {
					reported = text
					r.app.Remark("waiting for %s: %s", awaited(err), text)
				}
				c.Conn.Next() // this server may be cut off from the others
				if !lifecycle.Sleep(ctx, retry.Jitter(backoff.Next())) {
					return ctx.Err()
				}
			}
		}
	})
	return data, err
}

// awaited names the change in the region that would resolve an error, or returns "".
func awaited(err error) string {
	switch fault.KindOf(err) {
	case fault.Unauthenticated:
		return "the servers to accept the credential"
	case fault.Denied:
		return "a binding"
	case fault.NotFound:
		return "the namespace"
	default:
		return ""
	}
}
