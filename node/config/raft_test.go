package config

import (
	"testing"
	"time"
)

func TestRaft_Limits(t *testing.T) {
	for _, tt := range []struct {
		timeout, standby time.Duration
		valid            bool
	}{
		{200 * time.Millisecond, 5 * time.Second, true},
		{10 * time.Second, 0, true},
		{0, 0, false},
		{199 * time.Millisecond, 0, false},
		{11 * time.Second, 0, false},
		{2 * time.Second, 5 * time.Second, false},
	} {
		c := &checker{server: &Server{RaftElectionTimeout: tt.timeout, Standby: Standby{After: tt.standby}}}
		c.raft()
		if (len(c.problems) == 0) != tt.valid {
			t.Errorf("timeout %v, standby.after %v: %q", tt.timeout, tt.standby, c.problems)
		}
	}
}
