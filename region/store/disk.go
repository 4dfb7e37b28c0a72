package store

// DiskState reports whether the disk has enough room for the state.
type DiskState struct {
	Total uint64
	Free  uint64
	// State is the current size of the state in bytes. Reserve is what should stay free: a recovery from a snapshot
	// needs the received file and the new database beside the old one, three times the state at its peak.
	State   uint64
	Reserve uint64
	// Low means that the alarm should be raised, Enough that it should be cleared. Between the two it stays as it is.
	Low    bool
	Enough bool
}

// DiskState checks the disk with the state. It asks the file system, so call it at most once a second.
func (s *Store) DiskState() (DiskState, error) {
	v, err := s.acquire()
	if err != nil {
		return DiskState{}, err
	}
	defer v.release()
	usage, err := s.folder.fs.GetDiskUsage(s.folder.dir)
	if err != nil {
		return DiskState{}, diskFault(err, "cannot get the disk usage of %s", s.folder.dir)
	}
	return judgeDisk(usage.TotalBytes, usage.AvailBytes, v.database.Metrics().DiskSpaceUsage(), s.cfg.DiskMargin), nil
}

// judgeDisk computes the DiskState. The alarm is cleared only at a quarter above the level that raises it, to avoid
// flapping.
func judgeDisk(total, free, state, margin uint64) DiskState {
	d := DiskState{Total: total, Free: free, State: state, Reserve: 2*state + margin}
	d.Low = free < d.Reserve
	d.Enough = free >= d.Reserve+d.Reserve/4
	return d
}
