package callout

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"supercluster/internal/base/lifecycle"
	"supercluster/secrets/tlsfiles"
)

// catchHangups keeps SIGHUP from ending the process. It is called before any slow part of the start.
func (b *calloutServer) catchHangups() (stop func()) {
	b.hangups = make(chan os.Signal, 1)
	signal.Notify(b.hangups, syscall.SIGHUP)
	return func() { signal.Stop(b.hangups) }
}

// reloadOnHangup reads the certificates and the program's files again at each SIGHUP, until ctx
// ends. A file that is not valid changes nothing.
func (b *calloutServer) reloadOnHangup(ctx context.Context, id *tlsfiles.Identity, reload func() error, log *slog.Logger) {
	for lifecycle.Await(ctx, b.hangups) {
		errs := []error{reload()}
		if id != nil {
			errs = append(errs, id.Reload(b.tls))
		}
		failed := false
		for _, err := range errs {
			if err != nil {
				failed = true
				log.Error(b.name+": cannot reload a file; its previous content remains in use", "error", err)
			}
		}
		if !failed {
			log.Info(b.name + ": reloaded")
		}
	}
}
