// Package leaders is the scene of one region: three servers as real processes, writers with a recorded history and a
// real Envoy, while the leader is killed again and again, and then the server that Envoy is connected to. It checks that
// the history is linearizable, that every acknowledged write is there, that writes go on in time, and that the proxy
// keeps its configuration, fails no request and follows another server. Two more scenes upgrade such a region and
// change its members, and measure how a new node catches up.
package leaders

import (
	"context"
	"flag"
)

// options are the flags.
type options struct {
	binary  string
	envoy   string
	kills   int
	writers int
}

// Scene kills leaders.
func Scene(f *flag.FlagSet) func(context.Context) error {
	r := &runner{}
	f.StringVar(&r.binary, "binary", "bin/supercluster", "the server to test")
	f.StringVar(&r.envoy, "envoy", "", "the Envoy to use; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	f.IntVar(&r.kills, "kills", 20, "how often the leader is killed")
	f.IntVar(&r.writers, "writers", 8, "clients that write and read")
	return func(ctx context.Context) error { return r.End(r.run(ctx), "chaos leaders:") }
}
