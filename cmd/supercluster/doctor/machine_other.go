//go:build !linux

package doctor

import "supercluster/api/diagnosis"

const linuxOnly = "checked on Linux only"

func timeSync(c *diagnosis.Check) { c.Add(diagnosis.Skipped, diagnosis.SyncClocks, linuxOnly) }

func localRoom(c *diagnosis.Check, _ string) { c.Add(diagnosis.Skipped, "see `df`", linuxOnly) }

func localFiles(c *diagnosis.Check) { c.Add(diagnosis.Skipped, "see `ulimit -Hn`", linuxOnly) }
