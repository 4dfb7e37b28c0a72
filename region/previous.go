package region

import (
	"supercluster/region/record"
	"supercluster/region/state"
)

// bindsRequests reports whether every member can apply the hash of a request.
func (p *parts) bindsRequests() bool {
	if p.reached.Load() >= record.LevelSafeDefaults {
		return true
	}
	rows, release, err := p.store.Pin()
	if err != nil {
		return false
	}
	defer release()
	level, err := state.AppliedLevel(rows)
	return err == nil && level >= record.LevelSafeDefaults && p.allApply(level) == nil
}
