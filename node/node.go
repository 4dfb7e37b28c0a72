package node

import (
	"context"
	"io"
	"os"

	"supercluster/node/config"
)

// Options are the settings of Run that are not part of the configuration. All are optional.
type Options struct {
	// Bootstrap allows a first start with an empty data directory.
	Bootstrap bool
	// Joined indicates that Join has just prepared the data directory, so the node reports the role that it gets.
	Joined bool
	// Version is the version that the node reports.
	Version string
	// Logs receives the log. The default is standard error.
	Logs io.Writer
	// Ready is called once, when all listeners serve.
	Ready func()
	// Report receives messages for the operator, about the progress of a join and the result of a reload.
	Report func(string)
	// Reload makes the node read its certificates and keys again, with the configuration from Load. Set both or neither.
	Reload <-chan os.Signal
	Load   func() (config.Server, error)
}

// Run runs a node until ctx ends or a component fails. It rejects an invalid configuration, as LoadConfig does.
func Run(ctx context.Context, c config.Server, o Options) error {
	if err := c.Check(); err != nil {
		return err
	}
	if o.Report == nil {
		o.Report = func(string) {}
	}
	s := start{config: c, bootstrap: o.Bootstrap, joined: o.Joined, version: o.Version, logs: o.Logs, say: o.Report, ready: o.Ready}
	if o.Load != nil {
		s.reloading = &reloading{asked: o.Reload, load: o.Load, say: func(what string) { o.Report("reloaded: " + what) }}
	}
	return serve(ctx, s)
}
