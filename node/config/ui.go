package config

import (
	"os"
	"path/filepath"
	"strings"
)

// UI configures the web UI.
type UI struct {
	Enabled bool
	Dir     string
	// Regions has the addresses of the UIs of other regions, as NAME=ORIGIN.
	Regions []string
}

func uiFields() []Field {
	return []Field{
		boolean("ui.enabled", "ui-enabled", "Serve the web UI at /ui/ on the HTTP listener.", func(s *Server) *bool { return &s.UI.Enabled }),
		file("ui.dir", "ui-dir", "Directory with a build of the web UI to serve instead of the embedded one. Its files are read on each request and require no credentials.", func(s *Server) *string { return &s.UI.Dir }),
		list("ui.regions", "ui-region", "Addresses of the web UIs of other regions, for links to them: NAME=ORIGIN, such as dc2=https://dc2.example.org:8500. Reading them requires no credentials.", func(s *Server) *[]string { return &s.UI.Regions }),
	}
}

func (c *checker) ui() {
	seen := map[string]bool{}
	for _, entry := range c.server.UI.Regions {
		name, origin, _ := strings.Cut(entry, "=")
		switch {
		case !c.server.UI.Enabled:
			c.problem("ui.regions", "has no effect, because ui.enabled is false")
		case name == "" || !webOrigin.MatchString(origin):
			c.problem("ui.regions", "%q is not NAME=ORIGIN, such as dc2=https://dc2.example.org:8500; paths are not supported", entry)
		case seen[name]:
			c.problem("ui.regions", "has more than one address for region %q", name)
		}
		seen[name] = true
	}
	switch ui := c.server.UI; {
	case ui.Dir == "":
	case !ui.Enabled:
		c.problem("ui.dir", "has no effect, because ui.enabled is false")
	default:
		if _, err := os.Stat(filepath.Join(ui.Dir, "index.html")); err != nil {
			c.problem("ui.dir", "must be a directory with an index.html: %v", err)
		}
	}
}
