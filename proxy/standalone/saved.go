package standalone

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"supercluster/api/document/docfile"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/errtext"
)

// The saved configuration is the text of the files that were last served. It starts with a checksum, which also covers
// the paths of --file, so that it is never served for other files.

const savedSuffix = ".saved"

type savedFile struct {
	// ID is that of the proxy, unless it derives from the paths.
	ID    string         `json:"id,omitempty"`
	Texts []docfile.Text `json:"texts"`
	// Sockets is set if the proxy applied the texts only in part, and has those that it could open before.
	Sockets []socket `json:"sockets,omitempty"`
}

// savedPath depends on the ID and on --gateway, because proxies that serve the same files can accept different versions of them.
func (r *Region) savedPath() string {
	name, gateway := DefaultID(r.cfg.Paths), r.cfg.Proxy.Gateway
	if r.cfg.Proxy.LoneGateway { // the files can rename it
		gateway = ""
	}
	if id := r.explicitID(); id != "" || gateway != "" {
		sum := sha256.Sum256([]byte(id + "\x00" + gateway))
		name += fmt.Sprintf("-%x", sum[:8])
	}
	return filepath.Join(r.cfg.DataDir, name+savedSuffix)
}

func checksum(path string, data []byte) []byte {
	return fmt.Appendf(nil, "%x\n", sha256.Sum256(append([]byte(filepath.Base(path)), data...)))
}

// save replaces the saved configuration with the current one. It returns a warning if it cannot.
func (r *Region) save(only ...socket) (warnings []string) {
	c := r.current
	if r.cfg.DataDir == "" {
		return nil
	}
	existing, _ := os.ReadFile(r.savedPath()) // one that cannot be read is replaced
	if c.Rejected != nil {
		r.copy = existing
		return nil
	}
	// A single file cannot repeat a name, so without protections it has nothing to lose.
	if single := len(c.texts) == 1 && c.texts[0].Path == r.cfg.Paths[0]; single && len(c.guards) == 0 && !r.cfg.SurviveInvalid {
		r.copy = nil
	} else if r.copy = r.encodeSaved(c.texts, only); bytes.Equal(r.copy, existing) || r.writeSaved() == nil {
		r.reloads.noteUnsaved("")
		return nil
	}
	_ = os.Remove(r.savedPath()) // an older version could lack a protection that is served now
	return r.keepSaved()
}

// keepSaved writes the saved configuration if it is missing, as after a full disk or the removal of the data directory.
func (r *Region) keepSaved() (warnings []string) {
	if _, err := os.Stat(r.savedPath()); err != nil && r.copy != nil {
		if err := r.writeSaved(); err != nil {
			warnings = []string{fmt.Sprintf("cannot save the configuration for the next start: %v; specify a writable --data-dir", err)}
		}
	}
	r.reloads.noteUnsaved(strings.Join(warnings, ""))
	return warnings
}

// saveApplied saves the current configuration after a reload. If the proxy has rejected a part, it still serves the others,
// which a restart must not undo. The copy then keeps the previous sockets, so that the proxy can start with it.
func (r *Region) saveApplied(ctx context.Context, rejections []string) (warnings []string) {
	if ctx.Err() != nil || r.current.Rejected != nil {
		return nil
	}
	if len(rejections) > 0 {
		return r.save(r.opened...)
	}
	r.opened = socketsOf(r.current.gateway(r.cfg.Proxy))
	return r.save()
}

func (r *Region) encodeSaved(texts []docfile.Text, only []socket) []byte {
	texts = slices.Clone(texts)
	for i := range texts {
		texts[i].Path = absolute(texts[i].Path)
	}
	data, _ := json.Marshal(savedFile{r.explicitID(), texts, only}) // it has only strings, bytes and numbers
	return append(checksum(r.savedPath(), data), data...)
}

func (r *Region) writeSaved() error {
	err := os.MkdirAll(r.cfg.DataDir, 0o700)
	if err != nil {
		return err
	}
	temp := atomicfile.TempName(r.savedPath()) // during a takeover, two processes write
	if err = atomicfile.Create(temp, r.copy, 0o600, nil); err == nil {
		err = atomicfile.IgnoreDirSync(atomicfile.Rename(temp, r.savedPath()))
	}
	if err != nil {
		_ = os.Remove(temp)
	}
	return err
}

// readSaved returns no texts if there is no saved configuration.
func (r *Region) readSaved() (saved savedFile, err error) {
	if r.cfg.DataDir == "" || slices.Contains(r.cfg.Paths, "-") {
		return saved, nil
	}
	saved, err = readSavedFile(r.savedPath())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return saved, nil
	}
	return saved, err
}

func readSavedFile(path string) (saved savedFile, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return saved, err
	}
	_, data, _ := bytes.Cut(content, []byte("\n"))
	if !bytes.HasPrefix(content, checksum(path, data)) || json.Unmarshal(data, &saved) != nil {
		return savedFile{}, errors.New("it is damaged")
	}
	return saved, nil
}

// first returns the configuration with which the proxy starts. It judges the files as a reload of the saved configuration.
func (r *Region) first() (*configuration, error) {
	c, err := r.load(r.read)
	exists := slices.ContainsFunc(r.read, func(f fileState) bool { return f.info != nil })
	if err != nil && (r.cfg.CheckOnly || !r.cfg.SurviveInvalid || !exists) {
		return nil, err
	}
	saved, warnings := r.restore(c)
	switch {
	case err != nil:
	case r.cfg.CheckOnly && !r.cfg.Proxy.unknown && len(c.hazards) > 0:
		err = c.hazards.since(nil)
	case saved != nil:
		err = c.judge(saved)
	default:
		err = r.checkUnserved(c)
	}
	if err != nil && (saved == nil || r.cfg.CheckOnly) {
		for _, text := range warnings {
			r.cfg.Remark("warning: %s", text)
		}
		return nil, err
	}
	if err != nil {
		c, saved.Rejected = saved, err
		warnings = []string{r.startsWithSaved()}
	}
	c.Warnings, c.Problems = slices.Concat(warnings, c.hazards.warnings(), c.Warnings), append(c.hazards.warnings(), c.Problems...)
	return c, nil
}

func (r *Region) startsWithSaved() string {
	return "the files are rejected, so the proxy starts with the last valid configuration, from " + r.savedPath()
}

// restore compiles the saved configuration, unless it cannot matter to next, which is nil if the files are invalid.
func (r *Region) restore(next *configuration) (saved *configuration, warnings []string) {
	file, err := r.readSaved()
	texts := file.Texts
	if texts != nil && (next == nil || len(next.guards)+len(next.hazards) > 0 && !slices.EqualFunc(next.texts, texts, sameText)) {
		saved, err = r.compile(texts, file.Sockets, docfile.Discard)
	}
	if err != nil {
		return nil, []string{fmt.Sprintf("cannot use the saved configuration %s: %s", r.savedPath(), errtext.Of(err))}
	}
	return saved, nil
}
