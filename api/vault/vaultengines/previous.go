package vaultengines

import "supercluster/region/record"

// shortGap is the least number of versions that leaveGap skips.
const shortGap = 1000

// leaveGap skips the versions that a restore may have lost in a form that release 0.5.0 reads, which does not know Key.Later. It
// returns the number of the next version, or otherwise if the key has no room for the gap.
func (k *Key) leaveGap(restore record.Restore, otherwise int) int {
	next := k.Latest() + shortGap + int(restore.Random(shortGap))
	if next > maxKeyVersions {
		return otherwise
	}
	k.Created = append(k.Created, make([]int64, next-1-len(k.Created))...)
	return next
}
