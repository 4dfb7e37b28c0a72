package node

import (
	"cmp"
	"context"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/roster"
)

const (
	// joinWithin is how long the members are asked to take a token.
	joinWithin = 30 * time.Second
	// progressEvery is how often a node that joins looks at how far it is.
	progressEvery = 500 * time.Millisecond
)

// Join redeems a token, prepares the data directory for Run, and returns the replica ID of the node.
// It first checks files and ports, so that a node that could not start costs no token.
func Join(ctx context.Context, c config.Server, token *roster.Token) (_ uint64, err error) {
	if err := c.Check(); err != nil {
		return 0, err
	}
	p, now := &process{start: start{config: c}}, time.Now()
	if p.tlsFiles, err = loadTLS(c, now); err != nil {
		return 0, err
	}
	if p.identity, err = readIdentity(c, now); err != nil {
		return 0, err
	}
	certain, likely := misfits(c, p.tlsFiles, now)
	_, err = p.keys.configure(c)
	if err := cmp.Or(certain, likely, err); err != nil {
		return 0, err
	}
	if err := p.listeners.open(c, false); err != nil {
		return 0, err
	}
	p.listeners.close()
	ctx, cancel := context.WithTimeout(ctx, election.Timeout(c.RaftElectionTimeout).Extend(joinWithin, 3))
	defer cancel()
	return region.Join(ctx, p.memberConfig(), token)
}

// memberConfig is what makes this node a member of its region.
func (p *process) memberConfig() region.Config {
	c := p.config
	cfg := region.Config{
		Region: firstName(c, p.identity), ID: p.regionID(), Node: c.Node, Members: c.Members, DataDir: c.DataDir,
		ServerTLS: p.serverTLS(), ClientTLS: p.clientTLS(), NodeCAs: p.nodeCAs(),
		Standby: roster.Role(c.Role) == roster.Standby, ManualFinish: c.Upgrade.Finish == "manual",
		ElectionTimeout: c.RaftElectionTimeout,
	}
	if cfg.Standby {
		cfg.TakeOverAfter = c.Standby.After
	}
	if roster.Role(c.Role) == roster.Replica {
		cfg.Standby, cfg.Replica = true, true
	}
	if key := p.keys.load().Key; key != nil {
		cfg.KeyID = key.ID()
	}
	if p.tlsFiles != nil {
		cfg.Fingerprints = p.tlsFiles.Fingerprints
	}
	return cfg
}

// showProgress prints how far this node is for as long as it joins.
func (e env) showProgress(ctx context.Context) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for said := ""; ; {
		if !lifecycle.Await(ctx, tick.C) {
			return nil
		}
		text := ""
		switch role := e.region.Members().Role(); role {
		case "":
		case roster.Joining:
			text = e.region.Members().Progress(ctx)[e.config.Node]
		default:
			tick.Stop()
			if role != roster.Leaving && (e.joined || said != "") {
				text = "is a " + string(role)
			}
		}
		if text != "" && text != said && e.say != nil {
			said = text
			e.say(text)
		}
	}
}
