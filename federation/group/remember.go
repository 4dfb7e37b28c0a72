package group

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"supercluster/internal/base/atomicfile"
	"supercluster/registry"
)

// A server keeps the names of the namespaces that the group serves beside its replica. A restore of the region leaves that
// file alone, so it still protects those namespaces if the region has forgotten them, and reaches neither a peer nor a leader.

const namespacesFile = "namespaces.json"

type namespaceSet map[registry.NamespaceKey]bool

// Stores reports whether the group served a namespace when this server last knew.
func (h *Host) Stores(tenant, namespace uint32) bool {
	remembered := *h.remembered.Load()
	if len(remembered) == 0 {
		return false
	}
	ns, found := h.cfg.Views.View().NamespaceNamed(tenant, namespace)
	if !found || !remembered[ns] {
		return false
	}
	r := h.replica.Load()
	return r == nil || r.api.Load() == nil || r.serves(ns)
}

func (f folder) namespaces() (names []registry.NamespaceKey, err error) {
	data, err := os.ReadFile(filepath.Join(string(f), namespacesFile))
	if err == nil {
		err = json.Unmarshal(data, &names)
	}
	return names, err
}

// served reports whether the group of a folder served a namespace when its replica last ran.
func (f folder) served() bool {
	names, _ := f.namespaces()
	return len(names) > 0
}

// recall reads the files of all groups.
func (h *Host) recall() {
	all := namespaceSet{}
	entries, _ := os.ReadDir(h.cfg.Dir) // most servers have no such directory
	for _, e := range entries {
		names, err := h.folderOf(e.Name()).namespaces()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			h.cfg.Log.Warn("cannot read which namespaces the group stores", "group", e.Name(), "error", err)
		}
		for _, ns := range names {
			all[ns] = true
		}
	}
	h.remembered.Store(&all)
}

// remember updates the file of a replica that has caught up. It returns what the file has, given what it had or nil.
func (h *Host) remember(group string, r *replica, written namespaceSet) namespaceSet {
	s, err := r.load()
	if err != nil || r.api.Load() == nil {
		return written
	}
	served := namespaceSet{}
	for ns, setting := range s.namespaces {
		if setting.Stored {
			served[ns] = true
		}
	}
	if written != nil && maps.Equal(served, written) {
		return written
	}
	data, err := json.Marshal(slices.Collect(maps.Keys(served)))
	if err == nil {
		err = atomicfile.Write(filepath.Join(string(h.folderOf(group)), namespacesFile), data)
	}
	if err != nil {
		h.cfg.Log.Debug("cannot record which namespaces the group stores; retrying", "error", err)
		return nil
	}
	h.recall()
	return served
}
