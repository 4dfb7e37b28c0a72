package config

import (
	"time"

	"supercluster/internal/base/election"
)

func raftFields() []Field {
	return []Field{
		duration("raft.election-timeout", "raft-election-timeout",
			"How long a server waits for a silent leader before an election, from 200ms to 10s. Use ten times the round trip between servers.",
			func(s *Server) *time.Duration { return &s.RaftElectionTimeout }),
	}
}

func (c *checker) raft() {
	s := c.server
	if timeout := s.RaftElectionTimeout; timeout < election.Default || timeout > election.Max {
		c.problem("raft.election-timeout", "%v is not between %v and %v", timeout, election.Default, election.Max)
	} else if timeout > election.Default && s.Standby.After > 0 && s.Standby.After < 3*timeout {
		c.problem("standby.after", "%v is less than three times raft.election-timeout, so a node could be replaced during a pause",
			s.Standby.After)
	}
}
