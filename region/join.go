package region

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"maps"
	"net"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/node"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/wire"
)

// joinRequest is what a new node tells the region.
type joinRequest struct {
	Node    string `json:"node"`
	Address string `json:"address"`
	Secret  string `json:"secret"`
	Claim   string `json:"claim"`
	Level   uint32 `json:"level"`
	Standby bool   `json:"standby,omitempty"`
	// Identity: it has the identity files of the region.
	Identity bool `json:"identity,omitempty"`
}

// Join uses a token to make the empty data folder of cfg that of a new member, and gives its replica id. The node then starts like any
// other. Join asks the members until one decides or ctx ends. It may be repeated after any interruption.
func Join(ctx context.Context, cfg Config, token *roster.Token) (uint64, error) {
	if err := cfg.fits(token); err != nil {
		return 0, err
	}
	w, err := wire.New(wire.Config{
		Region: cfg.Region, Node: cfg.Node, Members: cfg.Members, Server: cfg.ServerTLS, Client: pinned(cfg.ClientTLS, token.CAs),
		Roots: cfg.NodeCAs, Faults: cfg.Faults, ElectionTimeout: cfg.ElectionTimeout,
	})
	if err != nil {
		return 0, err
	}
	var id [16]byte
	_, _ = hex.Decode(id[:], []byte(token.RegionID)) // ParseToken checked it
	w.SetRegion(id, nil)
	return node.Join(cfg.DataDir, token, func(claim string) (*roster.Roster, error) {
		return askToJoin(ctx, w, joinRequest{
			Node: cfg.Node, Address: cfg.Members[cfg.Node], Secret: token.Secret, Claim: claim,
			Level: record.FeatureLevel, Standby: cfg.Standby, Identity: cfg.ID != [16]byte{},
		}, token.Ask, cfg.Members)
	})
}

func (cfg *Config) fingerprints() []string {
	if cfg.Fingerprints == nil {
		return nil
	}
	return cfg.Fingerprints()
}

func (cfg *Config) tokenKeyID() string {
	if cfg.CurrentKeyID == nil {
		return cfg.KeyID
	}
	return cfg.CurrentKeyID()
}

// fits refuses a token that is not for this node, before anything is sent or written.
func (cfg *Config) fits(t *roster.Token) error {
	own := cfg.fingerprints()
	switch {
	case t.Region != cfg.Region:
		return fault.New(fault.Conflict, "the token is for region %s, but this node is configured for region %s", t.Region, cfg.Region).
			WithHint("create the token in region %s, or set region: %s", cfg.Region, t.Region)
	case cfg.ID != [16]byte{} && hex.EncodeToString(cfg.ID[:]) != t.RegionID:
		return fault.New(fault.Conflict, "the token is for the region with id %s, but this node's identity belongs to region %x", t.RegionID, cfg.ID).
			WithHint("copy the identity files from a node of the region")
	case t.Node != cfg.Node:
		return fault.New(fault.Conflict, "the token is for node %s, but this is node %s", t.Node, cfg.Node).WithHint("set node: %s, or create another token", t.Node)
	case t.AsReplica && !cfg.Replica:
		return fault.New(fault.Conflict, "the token is for a replica").WithHint("set role: replica, or create another token")
	case cfg.Replica && !t.Standby:
		return fault.New(fault.Conflict, "the token is for a voter, but this node has the role replica").
			WithHint("remove `role: replica`, or create a token with `supercluster members add --role replica`")
	case t.Standby && !cfg.Standby:
		return fault.New(fault.Conflict, "the token is for a standby").WithHint("set role: standby, or create another token")
	case t.KeyID != "" && t.KeyID != cfg.KeyID:
		return fault.New(fault.Conflict, "this node does not have the secrets.key of region %s, so it would be unable to decrypt the region's certificates", t.Region).
			WithHint("copy the key file from another node and set secrets.key to its path")
	case len(t.CAs) == 0 && cfg.ClientTLS != nil:
		return fault.New(fault.Conflict, "region %s does not use TLS, but this node does", t.Region).WithHint("either all nodes use TLS or none does; see docs/guides/tls.md")
	case len(t.CAs) > 0 && !slices.ContainsFunc(t.CAs, func(ca string) bool { return slices.Contains(own, ca) }):
		return fault.New(fault.Conflict, "the CA of region %s has the SHA-256 fingerprint %s, which is not in this node's tls.client-ca", t.Region, t.CAs[0]).
			WithHint("configure this node with the region's CA and a certificate issued by that CA; see docs/guides/tls.md")
	}
	return nil
}

// pinned takes only servers of some CAs, so that the secret goes to no other that this node trusts.
func pinned(client *tls.Config, cas []string) *tls.Config {
	if client == nil {
		return nil
	}
	client = client.Clone()
	client.VerifyConnection = func(s tls.ConnectionState) error {
		for _, chain := range s.VerifiedChains {
			if sum := sha256.Sum256(chain[len(chain)-1].Raw); slices.Contains(cas, hex.EncodeToString(sum[:])) {
				return nil
			}
		}
		return fault.New(fault.Unauthenticated, "the server's certificate was not issued by the CA specified in the token")
	}
	return client
}

// askToJoin asks at each address in turn. A refusal counts once all were asked: an address may be that of another region by now.
func askToJoin(ctx context.Context, w *wire.Wire, req joinRequest, where ...map[string]string) (*roster.Roster, error) {
	for last := error(errStarting); ; {
		var refusal error
		asked := map[string]bool{}
		for _, addresses := range where {
			for _, name := range slices.Sorted(maps.Keys(addresses)) {
				if name == req.Node || asked[addresses[name]] {
					continue
				}
				asked[addresses[name]] = true
				answer, err := w.CallAsGuest(ctx, name, addresses[name], noderpc.Join, encode(req))
				switch kind := fault.KindOf(err); {
				case err == nil:
					list := &roster.Roster{}
					return list, decode(answer, list)
				case ctx.Err() != nil:
				case kind.Retryable() || kind == fault.Deadline || kind == fault.Canceled || kind == fault.Internal:
					last = err
				case refusal == nil:
					refusal = err
				}
			}
		}
		if refusal != nil {
			return nil, refusal
		}
		if !lifecycle.Sleep(ctx, dutyRetry) {
			return nil, fault.Wrap(fault.Unavailable, last, "no member of the region admitted this node").WithHint("run the same command again")
		}
	}
}

// serveJoin hands the request of a new node to the leader. Who has no token does not get that far.
func (m *Members) serveJoin(ctx context.Context, p *parts, g wire.Guest) ([]byte, error) {
	var req joinRequest
	if err := decode(g.Payload, &req); err != nil {
		return nil, err
	}
	if host, _, err := net.SplitHostPort(req.Address); err != nil || host == "" || len(req.Address) > 260 || net.ParseIP(host).IsUnspecified() {
		return nil, fault.Field("members", "%.260q is not an address at which other nodes can reach this node", req.Address).WithHint("use listen.raft to set the listen address")
	}
	if err := g.Proves(req.Address); err != nil {
		return nil, err
	}
	if err := p.node.Linearize(ctx); err != nil {
		return nil, err
	}
	m.adoptStored(p)
	if list := p.folder.Roster(); !req.admitted(list) {
		if _, err := p.grantOf(&req, list.Origin); err != nil {
			return nil, err
		}
	}
	answer, err := m.request(ctx, change{Join: &req})
	return encode(answer.Roster), err
}

// admitted reports whether the request was granted before, and the answer lost.
func (req *joinRequest) admitted(list *roster.Roster) bool {
	m := list.Named(req.Node)
	return m != nil && m.Shown() == roster.Joining && m.Claim == roster.Hash(req.Claim) && m.Address == req.Address
}

// grantOf gives the stored token that a request may use.
func (p *parts) grantOf(req *joinRequest, origin uint64) (grant roster.Grant, err error) {
	if _, err = p.readJSON(grantKey(req.Node), &grant); err == nil {
		err = grant.Check(req.Secret, origin, time.Now().Unix())
	}
	return grant, err
}

// admit uses a token up and adds its node to the roster, in one transaction.
func (m *Members) admit(ctx context.Context, p *parts, d *draft, req *joinRequest) error {
	if req.admitted(d.Roster) {
		return nil
	}
	grant, err := p.grantOf(req, d.Origin)
	if err != nil {
		return err
	}
	if level := m.r.Status().FeatureLevel; req.Level < level {
		return fault.New(fault.Unsupported, "the region is at feature level %d, but this node's version supports only %d", level, req.Level).
			WithHint("install the version that the other nodes run")
	}
	if m.r.cfg.ID != [16]byte{} && !req.Identity {
		return fault.New(fault.Conflict, "the nodes of the region have identity files, but this node has none").
			WithHint("copy the files from another node and set identity.dir to their directory")
	}
	grant.Used, grant.Standby = true, grant.Standby || req.Standby
	if _, err := d.Admit(grant.Offer, req.Address, roster.Hash(req.Claim), m.reports(ctx, d.Current())); err != nil {
		return err
	}
	return m.commit(ctx, p, d, "node "+req.Node, req.Node+" joins", record.TxnOp{Type: record.TxnPut, Key: grantKey(req.Node), Value: encode(grant)})
}
