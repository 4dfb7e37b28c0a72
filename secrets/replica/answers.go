package replica

import (
	"sync"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// answer is what a region has last reported about its copy. The zero value means that it has not.
type answer struct {
	outdated bool
	// confirmed is the creation time of the version that the copy has.
	confirmed *timestamppb.Timestamp
}

// answers remembers these reports for the time when a region cannot be asked. The zero value is empty.
type answers struct {
	mu  sync.Mutex
	all map[secretID]map[[16]byte]answer
}

func (a *answers) get(id secretID, region [16]byte) answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.all[id][region]
}

func (a *answers) set(id secretID, region [16]byte, last answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all == nil {
		a.all = map[secretID]map[[16]byte]answer{}
	}
	if a.all[id] == nil {
		a.all[id] = map[[16]byte]answer{}
	}
	a.all[id][region] = last
}

func (a *answers) forget(id secretID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.all, id)
}

func (a *answers) forgetAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = nil
}
