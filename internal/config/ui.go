package config

import (
	"os"
	"path/filepath"
)

// UI configures the web UI.
type UI struct {
	Enabled bool
	Dir     string
}

func uiFields() []Field {
	return []Field{
		boolean("ui.enabled", "ui-enabled", "Serve the web UI at /ui/ on the HTTP listener.", func(s *Server) *bool { return &s.UI.Enabled }),
		file("ui.dir", "ui-dir", "Directory with a build of the web UI to serve instead of the embedded one. Its files are read on each request and require no credentials.", func(s *Server) *string { return &s.UI.Dir }),
	}
}

func (c *checker) ui() {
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
