package standalone

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"supercluster/api/document/docfile"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// DefaultID returns the ID of the proxy that serves some paths. Their order and the working directory do not affect it.
func DefaultID(paths []string) string {
	all := make([]string, len(paths))
	for i, path := range paths {
		all[i] = absolute(path)
	}
	slices.Sort(all)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(all), "\x00")))
	return "lb-" + hex.EncodeToString(sum[:8])
}

// DefaultDataDir returns the data directory for some paths, or "" if the user has no place for state.
func DefaultDataDir(getenv func(string) string, paths []string) string {
	ofUnit, _, _ := strings.Cut(getenv("STATE_DIRECTORY"), ":")
	for _, place := range [][2]string{
		{ofUnit, ""}, {getenv("XDG_STATE_HOME"), "supercluster/proxy"}, {getenv("HOME"), ".local/state/supercluster/proxy"},
	} {
		if filepath.IsAbs(place[0]) {
			return filepath.Join(place[0], place[1], DefaultID(paths))
		}
	}
	return ""
}

// siblingDirs returns the default data directories that the user has for other paths, if the proxy has a default one.
func (r *Region) siblingDirs() (all []string) {
	parent, own := filepath.Split(r.cfg.DataDir)
	if own != DefaultID(r.cfg.Paths) {
		return nil
	}
	entries, _ := os.ReadDir(parent) // the first start has none
	for _, entry := range entries {
		info, err := entry.Info()
		if name := entry.Name(); err != nil || !entry.IsDir() || name == own || len(name) != len(own) || !strings.HasPrefix(name, "lb-") {
			continue
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) == os.Geteuid() {
			all = append(all, filepath.Join(parent, entry.Name()))
		}
	}
	return all
}

// gatewaysOf lists the gateways in the namespace of the proxy.
func (p Proxy) gatewaysOf(docs []docfile.Document) (names []string) {
	for _, d := range docs {
		if d.Kind == record.KindGateway && d.NamespaceKey == p.Namespace {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// loneGateway returns the gateway of a proxy whose flags name none. A running proxy cannot change the one that it serves.
func (p Proxy) loneGateway(docs []docfile.Document, serves string) (string, error) {
	switch names := p.gatewaysOf(docs); {
	case len(names) == 0:
		return "", fault.Field("--listen", "is required, because the files have no gateway in namespace %q", p.Namespace.Namespace).
			WithHint("use --listen HOST:PORT for plain HTTP or --acme EMAIL for HTTPS, or add a document with `kind: gateway`")
	case len(names) > 1:
		return "", fault.Field("--gateway", "is required, because the files have several gateways: %s", strings.Join(bounded(names), ", ")).
			WithHint("start the proxy with one of them")
	case serves != "" && serves != names[0]:
		return "", fault.New(fault.Invalid, "the proxy serves gateway %q, which the files now call %q", serves, names[0]).
			WithHint("restore the name, or run the command again: the new process takes over the ports")
	default:
		return names[0], nil
	}
}
