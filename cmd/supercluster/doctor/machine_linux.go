package doctor

import "golang.org/x/sys/unix"

func timeSync(c *check) {
	state, err := unix.Adjtimex(&unix.Timex{}) // without modes the call only reads
	if err != nil {
		c.add(Skipped, syncClocks, "cannot query the kernel: %v", err)
	} else if state == unix.TIME_ERROR {
		c.add(Warning, syncClocks, "the clock of this machine is not synchronized")
	}
	c.pass("the clock of this machine is synchronized")
}

func localRoom(c *check, dir string) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		c.add(Skipped, "run doctor as the server's user", "%s: %v", dir, err)
		return
	}
	if disk.Type == unix.TMPFS_MAGIC || disk.Type == unix.NFS_SUPER_MAGIC {
		c.add(Warning, "put data-dir on a local disk or a block volume", "%s is in memory or on NFS", dir)
	}
	free := float64(disk.Bavail) * float64(disk.Bsize)
	if free < minRoom {
		c.add(Warning, "enlarge the disk; see docs/reference/limits.md for sizing", "%s has only %s free", dir, gibibytes(free))
	}
	c.pass("%s has %s free", dir, gibibytes(free))
}

func localFiles(c *check) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		c.add(Skipped, "see `ulimit -Hn`", "%v", err)
	} else if limit.Max < minFiles {
		c.add(Warning, raiseFiles, "a server started from this shell can open %d files; the recommended limit is %d", limit.Max, minFiles)
	}
	c.pass("a server started from this shell can open %d files", limit.Max)
}
