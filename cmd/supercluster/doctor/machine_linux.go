package doctor

import (
	"golang.org/x/sys/unix"

	"supercluster/api/diagnosis"
)

func timeSync(c *diagnosis.Check) {
	state, err := unix.Adjtimex(&unix.Timex{}) // without modes the call only reads
	if err != nil {
		c.Add(diagnosis.Skipped, diagnosis.SyncClocks, "cannot query the kernel: %v", err)
	} else if state == unix.TIME_ERROR {
		c.Add(diagnosis.Warning, diagnosis.SyncClocks, "the clock of this machine is not synchronized")
	}
	c.Pass("the clock of this machine is synchronized")
}

func localRoom(c *diagnosis.Check, dir string) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		c.Add(diagnosis.Skipped, "run doctor as the server's user", "%s: %v", dir, err)
		return
	}
	if disk.Type == unix.TMPFS_MAGIC || disk.Type == unix.NFS_SUPER_MAGIC {
		c.Add(diagnosis.Warning, "put data-dir on a local disk or a block volume", "%s is in memory or on NFS", dir)
	}
	free := float64(disk.Bavail) * float64(disk.Bsize)
	if free < minRoom {
		c.Add(diagnosis.Warning, "enlarge the disk; see docs/reference/limits.md for sizing", "%s has only %s free", dir,
			diagnosis.Gibibytes(free))
	}
	c.Pass("%s has %s free", dir, diagnosis.Gibibytes(free))
}

func localFiles(c *diagnosis.Check) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		c.Add(diagnosis.Skipped, "see `ulimit -Hn`", "%v", err)
	} else if limit.Max < diagnosis.MinFiles {
		c.Add(diagnosis.Warning, diagnosis.RaiseFiles, "a server started from this shell can open %d files; the recommended limit is %d",
			limit.Max, diagnosis.MinFiles)
	}
	c.Pass("a server started from this shell can open %d files", limit.Max)
}
