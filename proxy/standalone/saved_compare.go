package standalone

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/api/document/docfile"
	"supercluster/internal/base/fault"
)

// checkUnserved compares the files with a saved configuration that the proxy cannot serve in their place: its own one if
// that no longer compiles, or else the one from before --file changed.
func (r *Region) checkUnserved(c *configuration) error {
	if len(c.guards)+len(c.hazards) == 0 {
		return nil
	}
	path, why := r.savedPath(), "can no longer be served"
	own, _ := r.readSaved() // restore warns of an error
	texts := own.Texts
	if texts == nil {
		path, texts = r.savedForOtherPaths(c)
		why = "is for other paths"
	}
	if texts == nil || slices.EqualFunc(c.texts, texts, sameText) {
		return nil
	}
	err := c.hazards.since(nil)
	if saved := r.outline(texts); saved != nil {
		err = c.judge(saved)
	}
	if e, ok := fault.As(err); ok {
		return e.WithHint("the last valid configuration %s: correct the files, or delete %s to serve them as they are", why, path)
	}
	return err
}

func sameText(a, saved docfile.Text) bool {
	return absolute(a.Path) == saved.Path && slices.Equal(a.Data, saved.Data)
}

// outline compiles files without what depends on the flags and on other files. It returns nil if they are invalid even so.
func (r *Region) outline(texts []docfile.Text) *configuration {
	docs, err := docfile.Read(texts, r.options(), docfile.Discard)
	if err != nil {
		return nil
	}
	p := r.cfg.Proxy
	p.unknown = true
	if p.Site != nil && len(p.gatewaysOf(docs)) == 0 {
		if docs, err = r.withSite(docs); err != nil {
			return nil
		}
	}
	if names := p.gatewaysOf(docs); !slices.Contains(names, p.Gateway) {
		p.Gateway, _ = p.loneGateway(docs, "") // without one, only the policies of gateways are not compared
	}
	c, _ := compile(docs, p, r.key, r.current)
	return c
}

// explicitID returns the ID of the proxy, unless it derives from the paths.
func (r *Region) explicitID() string {
	if r.cfg.Proxy.ID == DefaultID(r.cfg.Paths) {
		return ""
	}
	return r.cfg.Proxy.ID
}

// savedForOtherPaths returns the newest configuration that has one of the files of c, and that a proxy with the same explicit
// ID, or also without one, has saved.
func (r *Region) savedForOtherPaths(c *configuration) (path string, texts []docfile.Text) {
	if r.cfg.DataDir == "" {
		return "", nil
	}
	dirs, files := append(r.siblingDirs(), r.cfg.DataDir), map[string]bool{}
	for _, t := range c.texts {
		files[absolute(t.Path)] = true
	}
	var newest time.Time
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // a directory that cannot be read has no copy
		for _, entry := range entries {
			info, err := entry.Info()
			if err != nil || filepath.Ext(entry.Name()) != savedSuffix || info.ModTime().Before(newest) {
				continue
			}
			at := filepath.Join(dir, entry.Name())
			saved, _ := readSavedFile(at)
			if saved.ID == r.explicitID() && slices.ContainsFunc(saved.Texts, func(t docfile.Text) bool { return files[t.Path] }) {
				path, texts, newest = at, saved.Texts, info.ModTime()
			}
		}
	}
	return path, texts
}
