package adoption

import "time"

// TakenOverAt returns when a placement of a region was last taken over, or the zero time.
func (a *Adopter) TakenOverAt(region [16]byte) (last time.Time, err error) {
	err = a.eachSpace(func(s *space) error {
		for _, p := range s.Placements {
			for _, step := range s.current(p.Prefix).GetSteps() {
				if at := time.Unix(0, step.GetTime()); isTakeover(step) && regionID(step.GetFrom()) == region && at.After(last) {
					last = at
				}
			}
		}
		return nil
	})
	return last, err
}

// IsHome reports whether a region is the home of a placement.
func (a *Adopter) IsHome(region [16]byte) (home bool, err error) {
	err = a.eachSpace(func(s *space) error {
		for _, p := range s.Placements {
			home = home || s.id(p.Home) == region
		}
		return nil
	})
	return home, err
}

// IsSilent reports whether a region has been silent for long enough to be taken over.
func (a *Adopter) IsSilent(region [16]byte) bool { return a.silence(region) >= silence }
