package federation

import (
	"supercluster/region/record"
)

// counts of what a region took over.
func (s *site) taken() (records, chunked int) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	return s.store.taken, s.store.chunked
}

func (s *site) noSpace(raised bool) {
	s.w.t.Helper()
	s.do(record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: raised}})
}
