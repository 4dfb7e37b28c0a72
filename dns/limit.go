package dns

import "supercluster/internal/security/sourcelimit"

// limitSlots is the number of slots for sources. The table takes 512 KiB, however many sources there are.
const limitSlots = 1 << 16

// newLimiter allows each source one query, and those of the next second in advance. A negative rate is no limit.
func newLimiter(perSecond int) *sourcelimit.Limiter[[8]byte] {
	if perSecond < 0 {
		return nil
	}
	return sourcelimit.New[[8]byte](limitSlots, perSecond, 1+perSecond)
}
