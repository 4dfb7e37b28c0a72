package store

// Region returns the region in which the secrets are stored.
func (s *Store) Region() Region { return s.region }

// Views returns the source of the views that the store reads.
func (s *Store) Views() Views { return s.views }
