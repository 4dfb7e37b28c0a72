package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/secrets/keyring"
)

// reloading is how a server takes changes of its configuration while it runs.
type reloading struct {
	asked <-chan os.Signal
	// load reads the configuration again, from where the server had it.
	load func() (config.Server, error)
	// say tells whoever sent the signal what became of it.
	say func(string)
}

// newReload reloads the configuration at each signal.
func newReload(p *process, ring *keyring.Ring) feature {
	if p.reloading == nil {
		return feature{}
	}
	return task("reload", func(ctx context.Context) error {
		running := p.config
		for lifecycle.Await(ctx, p.reloading.asked) {
			p.reload(&running, ring)
		}
		return nil
	})
}

// reload reads configuration and certificates again. What can not be used changes nothing; keys that only a start
// reads are named.
func (p *process) reload(running *config.Server, ring *keyring.Ring) {
	log := p.telemetry.Log()
	next, err := p.reloading.load()
	if err != nil {
		log.Error("cannot reload the configuration; the previous configuration remains in use", "error", err)
		next = *running
	}
	var said []string
	if err := p.telemetry.SetLevel(next.Log.Level); err == nil { // loading checked it
		said = append(said, "log level "+next.Log.Level)
		running.Log.Level = next.Log.Level
	}
	if p.tlsFiles != nil && !next.TLS.Empty() {
		running.TLS = next.TLS
		if err := p.tlsFiles.Reload(filesOf(next)); err != nil {
			log.Error("cannot load the certificate files; the previous certificates remain in use", "error", err)
			said = append(said, "the certificate is unchanged: see the log")
		} else {
			said = append(said, fmt.Sprintf("certificate %s valid until %s", next.TLS.Cert, p.tlsFiles.Certificate().Until.UTC().Format(time.RFC3339)))
		}
	}
	said = append(said, p.reloadKeys(running, next, ring)...)
	if later := config.Changed(*running, next); len(later) > 0 {
		log.Warn("changes to these keys require a restart", "keys", later)
		said = append(said, "restart required for: "+strings.Join(slices.Sorted(slices.Values(later)), ", "))
	}
	p.reloading.say(strings.Join(said, "; "))
}
