//go:build !linux

package doctor

const linuxOnly = "checked on Linux only"

func timeSync(c *check) { c.add(Skipped, syncClocks, linuxOnly) }

func localRoom(c *check, _ string) { c.add(Skipped, "see `df`", linuxOnly) }

func localFiles(c *check) { c.add(Skipped, "see `ulimit -Hn`", linuxOnly) }
