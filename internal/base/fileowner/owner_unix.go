//go:build unix

package fileowner

import (
	"io/fs"
	"syscall"
)

// Of gives the user and the group that a file belongs to.
func Of(info fs.FileInfo) (user, group int, known bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(stat.Uid), int(stat.Gid), true
}
