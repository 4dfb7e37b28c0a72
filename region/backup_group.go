package region

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/node"
)

// The layout of a server's replicas of a group is DATA_DIR/group/ID[/history-TIME]/replica-TIME.
const (
	GroupDir           = node.GroupName
	GroupHistoryPrefix = "history-"
	GroupReplicaPrefix = "replica-"
)

// StoppedGroupReplica returns the data directory of the newest replica of a group that has run in a stopped server.
func StoppedGroupReplica(dataDir string) (string, error) {
	lock, err := node.Lock(dataDir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	var all []string
	for _, pattern := range []string{GroupReplicaPrefix + "*", filepath.Join(GroupHistoryPrefix+"*", GroupReplicaPrefix+"*")} {
		some, _ := fs.Glob(os.DirFS(dataDir), filepath.Join(GroupDir, "*", pattern)) // the patterns are valid
		all = append(all, some...)
	}
	created := func(dir string) int64 {
		n, _ := strconv.ParseInt(strings.TrimPrefix(filepath.Base(dir), GroupReplicaPrefix), 10, 64)
		return n
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Compare(created(b), created(a)) })
	for _, dir := range all {
		folder, err := node.OpenStopped(filepath.Join(dataDir, dir))
		if fault.Is(err, fault.NotFound) {
			continue // it has not joined, or has never run
		}
		if err != nil {
			return "", err
		}
		caughtUp := folder.WasReady()
		if err := folder.Close(); err != nil || caughtUp {
			return filepath.Join(dataDir, dir), err
		}
	}
	return "", fault.New(fault.NotFound, "%s has no replica of a group that has caught up", dataDir).
		WithHint("specify the data-dir of a server that has hosted the group")
}
