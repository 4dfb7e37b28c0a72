//go:build !linux

package doctor

import "supercluster/api/diagnosis"

const linuxOnly = "checked on Linux only"

func timeSync(c *diagnosis.Check) { c.Add(Skipped, diagnosis.SyncClocks, linuxOnly) }

func localRoom(c *diagnosis.Check, _ string) { c.Add(Skipped, "see `df`", linuxOnly) }

func localFiles(c *diagnosis.Check) { c.Add(Skipped, "see `ulimit -Hn`", linuxOnly) }
