package node

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"supercluster/node/config"
	"supercluster/node/devmode"
)

// printReady prints the addresses of a region. next, if not empty, replaces the suggested commands.
func printReady(w io.Writer, c config.Server, ports *devPorts, temporary bool, next string, took time.Duration) {
	kept := "kept"
	if temporary {
		kept = "temporary, removed on exit"
	}
	next = cmp.Or(next, fmt.Sprintf(`Next:
  %[1]s service register web --address 127.0.0.1 --port 9001 --check http:/healthz
  %[1]s route put shop --host shop.example --prefix / --service web
  %[1]s lookup web
`, devmode.CLI(c)))
	fmt.Fprintf(w, `supercluster dev: region %s, node %s. For development only: anyone who can connect has full access.

%s  HTTP   http://%s   (API, /metrics, /healthz, /readyz, /openapi.yaml)
  gRPC   %s   (API, xDS)
  DNS    %s   (*.service.%s)
  Raft   %s
  Probe  %s
  Links  %s   (QUIC, for other regions)
  Admin  http://%s/debug/pprof/
%s  data   %s (%s)

  export SUPERCLUSTER_SERVER=%s
%s
%s
ready in %d ms
`, c.Region, c.Node, uiLine(c), c.Listen.HTTP, c.Listen.GRPC, c.Listen.DNS, c.DNS.Domain, c.Listen.Raft, c.Listen.Probe, c.Listen.Federation, c.Listen.Admin,
		ports.lines(c, ""), c.DataDir, kept, c.Listen.GRPC, compatExports(c), next, took.Milliseconds())
}

// printRegionsReady is printReady for several regions.
func printRegionsReady(w io.Writer, d *devRegions, dir string, temporary bool, next string, took time.Duration) {
	kept := "kept"
	if temporary {
		kept = "temporary, removed on exit"
	}
	fmt.Fprintf(w, "supercluster dev: %d regions. For development only: anyone who can connect has full access.\n\n", len(d.all))
	for _, r := range d.all {
		l := r.config.Listen
		fmt.Fprintf(w, "  %s  HTTP http://%s  gRPC %s  DNS %s  federation %s/udp\n", r.config.Region, l.HTTP, l.GRPC, l.DNS, l.Federation)
	}
	first, last := d.all[0].config, d.all[len(d.all)-1].config
	compat := ""
	for _, r := range d.all {
		compat += r.ports.lines(r.config, r.config.Region+": ")
	}
	next = cmp.Or(next, fmt.Sprintf(`Next:
  supercluster --server %s service register web --address 127.0.0.1 --port 9001
  supercluster --server %s lookup web --all-regions
`, last.Listen.GRPC, first.Listen.GRPC))
	fmt.Fprintf(w, `
%s  Admin  http://%s/debug/pprof/, /dev/regions
%s  data   %s (%s)

  export SUPERCLUSTER_SERVER=%s
%s
%s  supercluster dev cut %s %s

ready in %d ms
`, uiLine(first), first.Listen.Admin, compat, dir, kept, first.Listen.GRPC, compatExports(first), next, first.Region, last.Region, took.Milliseconds())
}

// uiLine returns the line with the URL of the web UI, or nothing if the UI is disabled.
func uiLine(c config.Server) string {
	if !c.UI.Enabled {
		return ""
	}
	return "  UI     http://" + c.Listen.HTTP + "/ui/\n"
}
