package region

import (
	"slices"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/region/store"
)

func TestGoneNodes(t *testing.T) {
	members := map[string]uint64{"n1": 1, "n2": 2, "n3": 3}
	heard := func(name string) (time.Duration, bool) {
		switch name {
		case "n1":
			return 0, true // this node
		case "n2":
			return goneAfter + time.Second, true
		default:
			return 0, false // never
		}
	}
	var alarms []state.Alarm
	for _, replica := range []uint64{1, 2, 3, 9} {
		alarms = append(alarms, state.Alarm{Kind: record.AlarmNoSpace, Replica: replica})
	}
	if got := goneNodes(alarms, members, goneAfter, heard); !slices.Equal(got, []uint64{2, 3, 9}) {
		t.Errorf("gone are %v, want [2 3 9]: the one heard long ago, the one never heard and the one that is no member", got)
	}
}

// lowDisk starts a node whose disk has some bytes free, of a reserve of 100.
func (c *cluster) lowDisk(name string, free uint64) *member {
	r, err := New(c.config(name, false))
	if err != nil {
		c.t.Fatal(err)
	}
	r.disk = func() (store.DiskState, error) {
		return store.DiskState{Total: 1000, Free: free, Reserve: 100, Low: true}, nil
	}
	c.nodes[name] = runRegion(r)
	return c.nodes[name]
}
