package registry

import "supercluster/region/record"

// NextWithLate is Next, followed by events that the caller left out of earlier commits. No newer
// event for the key of a late event may have been applied.
func (v *View) NextWithLate(commits []record.Commit, late []record.Event) (*View, Changes) {
	s := begin(v)
	for i := range commits {
		s.commit(&commits[i])
	}
	for i := range late {
		if e := &late[i]; e.Type == record.EventPut {
			s.put(&e.Record)
		} else {
			s.remove(e.Record.Key, s.next.at.Data)
		}
	}
	return s.finish()
}
