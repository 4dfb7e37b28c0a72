package consul

import (
	"context"
	"encoding/json"
	"time"

	"supercluster/agent/consul/cache"
	"supercluster/api/consul/agents"
	"supercluster/internal/base/lifecycle"
)

const (
	// decisionsFile keeps the decisions of the servers for a restart during an outage.
	decisionsFile = "decisions.json"
	// The file is written soon after a decision has changed, and otherwise only to update the times.
	minSavePause = time.Second
	maxSavePause = time.Hour
)

// decision is what the servers have allowed. Key is a hash of the token and the subject.
type decision struct {
	Key      []byte
	Rights   uint64
	Received time.Time
}

// newAuthority returns an authority with the saved decisions.
func newAuthority(agent *Agent) authority {
	a := authority{agent, cache.New(rightsSize), make(chan struct{}, 1)}
	var saved []decision
	if content, err := agent.directory.Read(decisionsFile); err != nil || content != nil && json.Unmarshal(content, &saved) != nil {
		agent.options.Log.Warn("cannot read the saved permissions of tokens; they are unknown until a server responds")
		return a
	}
	for _, d := range saved {
		if len(d.Key) == len(cache.Key{}) && d.Received.Before(time.Now()) {
			a.known.Put(cache.Key(d.Key), cache.Entry{Index: d.Rights, Received: d.Received})
		}
	}
	return a
}

func (a authority) remember(key cache.Key, rights agents.Rights) {
	last, found := a.known.Get(key)
	a.known.Put(key, cache.Entry{Index: uint64(rights), Received: time.Now()})
	if !found || agents.Rights(last.Index) != rights {
		lifecycle.Wake(a.changed)
	}
}

// keepSaved saves the decisions until ctx ends, and once more then.
func (a authority) keepSaved(ctx context.Context) {
	defer a.save()
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.changed:
		case <-time.After(maxSavePause):
		}
		a.save()
		lifecycle.Sleep(ctx, minSavePause)
	}
}

func (a authority) save() {
	var all []decision
	for key, e := range a.known.All() {
		if time.Since(e.Received) < cache.MaxAge {
			all = append(all, decision{key[:], e.Index, e.Received})
		}
	}
	content, err := json.Marshal(all)
	if err == nil {
		err = a.agent.directory.Write(decisionsFile, content)
	}
	if err != nil {
		a.agent.options.Log.Warn("cannot save the permissions of tokens", "error", err)
	}
}
